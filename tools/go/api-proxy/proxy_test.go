package main

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"testing"
)

const (
	watchPath = "/csi-attacher/api/v1/pods?watch=true"
	bookmark  = `{"type":"BOOKMARK","object":{}}` + "\n"
	added     = `{"type":"ADDED","object":{"namespace":"mock-1"}}` + "\n"
	deleted   = `{"type":"DELETED","object":{"namespace":"mock-1"}}` + "\n"
	foreign   = `{"type":"DELETED","object":{"namespace":"mock-12"}}` + "\n"
)

func proxyOf(t *testing.T, response string) *proxy {
	return proxyFor(t, func(w http.ResponseWriter, _ *http.Request) {
		must(io.WriteString(w, response))
	})
}

func proxyFor(t *testing.T, handler http.HandlerFunc) *proxy {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	p := newProxy(must(url.Parse(server.URL)), server.Client().Transport, "")
	p.scope = scope{[]string{"csi-attacher"}, "mock-1", regexp.MustCompile(`mock-\d+`)}
	return p
}

func expectBody(t *testing.T, p *proxy, path, want string) {
	t.Helper()
	recorder := httptest.NewRecorder()
	p.ServeHTTP(recorder, httptest.NewRequest(http.MethodGet, path, nil))
	if got := recorder.Body.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBookmarksAndOtherWorkloadsOfferNoFault(t *testing.T) {
	p := proxyOf(t, bookmark+foreign)
	expectBody(t, p, watchPath, bookmark)
	if faults := p.runs.start("").Faults; len(faults) != 0 {
		t.Errorf("offered %v", faults)
	}
}

func TestMissedDeletionExpiresTheWatchOnce(t *testing.T) {
	const fault = "csi-attacher/watch/pods:1:missed-deletion"
	p := proxyOf(t, foreign+added+deleted)
	p.runs.start(fault)
	expectBody(t, p, watchPath, added+expiredEvent)
	if !p.runs.current().Expired {
		t.Error("the watch has not expired")
	}
	expectBody(t, p, watchPath, added+deleted)
	if got := p.runs.current(); got.Expired || !got.Reached || !slices.Contains(got.Faults, fault) {
		t.Errorf("observed %+v", got)
	}
}

func TestOnlySidecarsGetFilteredLists(t *testing.T) {
	const all = `{"items":["mock-1","mock-12","shared"]}`
	p := proxyOf(t, all)
	expectBody(t, p, "/csi-attacher/api/v1/pods", `{"items":["mock-1","shared"]}`)
	expectBody(t, p, "/kubelet/api/v1/pods", all)
}

func TestErrorsAreCountedByCauseUnlessInjected(t *testing.T) {
	const cause = `{"reason":"FieldValueForbidden","field":"spec"}`
	const failure = `{"details":{"causes":[` + cause + "," + cause + `]}}`
	p := proxyFor(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnprocessableEntity)
		must(io.WriteString(w, failure))
	})
	p.runs.start("csi-attacher/patch/persistentvolumes:1:failed-write")
	sendWrite(p, http.MethodPatch, "{}")
	if got := sendWrite(p, http.MethodPatch, "{}").Body.String(); got != failure {
		t.Errorf("the client got %q", got)
	}
	want := map[string]int{"csi-attacher PATCH /api/v1/persistentvolumes/mock-1 rejected with 422 FieldValueForbidden at spec": 1}
	if got := p.runs.current().Errors; !maps.Equal(got, want) {
		t.Errorf("counted %v", got)
	}
}
