package main

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// scope hides the objects of other workloads from a workload's sidecars. That lets each workload
// have its own snapshot-controller, and keeps one workload's objects from triggering another's fault.
//
// An object belongs to the environment whose name it contains, for example in its namespace, its
// driver's name or its node's name.
type scope struct {
	components   []string
	environment  string
	environments *regexp.Regexp
}

func (s scope) hides(component string, object []byte) bool {
	if !slices.Contains(s.components, component) {
		return false
	}
	owner := s.environments.Find(object)
	return owner != nil && string(owner) != s.environment
}

func (s scope) owns(object []byte) bool {
	return string(s.environments.Find(object)) == s.environment
}

// filterList removes the hidden items if the response is a list.
func (s scope) filterList(component string, response *http.Response) error {
	body, err := readBody(response)
	if err != nil {
		return err
	}
	var list map[string]json.RawMessage
	var items []json.RawMessage
	if json.Unmarshal(body, &list) == nil && json.Unmarshal(list["items"], &items) == nil {
		items = slices.DeleteFunc(items, func(item json.RawMessage) bool { return s.hides(component, item) })
		list["items"] = must(json.Marshal(items))
		body = must(json.Marshal(list))
	}
	setBody(response, body)
	return nil
}

// acceptJSON asks for a response that the proxy can read. client-go decodes either format.
func acceptJSON(header http.Header) {
	header.Set("Accept", strings.ReplaceAll(header.Get("Accept"), "vnd.kubernetes.protobuf", "json"))
	header.Del("Accept-Encoding")
}
