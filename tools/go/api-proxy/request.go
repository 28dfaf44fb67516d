package main

import (
	"net/http"
	"strings"
)

// request is the meaning of a request to the API server.
type request struct {
	// verb is watch, create, update, patch or delete. It is empty for any other request.
	verb string
	// resource includes the subresource, as in persistentvolumeclaims/status.
	resource string
	// object is the path of the object, without the subresource.
	object string
}

var writeVerbs = map[string]string{
	http.MethodPost:   "create",
	http.MethodPut:    "update",
	http.MethodPatch:  "patch",
	http.MethodDelete: "delete",
}

// parse reads /api/VERSION or /apis/GROUP/VERSION, then [namespaces/NAME/]RESOURCE[/NAME[/SUBRESOURCE]].
func parse(r *http.Request) request {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	first := 3
	if parts[0] == "api" {
		first = 2
	}
	if len(parts) > first+2 && parts[first] == "namespaces" {
		first += 2
	}
	// Components may lose Events, and they write Events and Leases at unpredictable times.
	if len(parts) <= first || parts[first] == "events" || parts[first] == "leases" {
		return request{}
	}
	parsed := request{
		verb:     writeVerbs[r.Method],
		resource: parts[first],
		object:   "/" + strings.Join(parts[:min(first+2, len(parts))], "/"),
	}
	if len(parts) > first+2 {
		parsed.resource += "/" + parts[first+2]
	}
	if watch := r.URL.Query().Get("watch"); watch == "true" || watch == "1" {
		parsed.verb = "watch"
	}
	return parsed
}
