package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"time"
)

// The kinds of fault.
const (
	delayedWatch     = "delayed-watch"
	missedDeletion   = "missed-deletion"
	failedWrite      = "failed-write"
	lostWrite        = "lost-write"
	conflictingWrite = "conflicting-write"
)

// proxy forwards requests to the API server, and injects the current run's fault.
type proxy struct {
	http.Handler
	runs      runs
	scope     scope
	transport http.RoundTripper
	admin     adminClient
	other     otherController
}

func newProxy(upstream *url.URL, transport http.RoundTripper, token string) *proxy {
	p := &proxy{transport: transport, admin: adminClient{upstream, transport, token}}
	p.other = otherController{api: p.admin, runs: &p.runs, objects: map[string]*tracked{}}
	p.runs.start("")
	p.Handler = &httputil.ReverseProxy{
		Rewrite:       func(r *httputil.ProxyRequest) { r.SetURL(upstream) },
		Transport:     p,
		FlushInterval: -1,
	}
	return p
}

// RoundTrip removes the component's name from the path, and sends the request.
func (p *proxy) RoundTrip(original *http.Request) (*http.Response, error) {
	r := original.Clone(original.Context())
	component, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	r.URL.Path, r.URL.RawPath = "/"+path, ""
	parsed := parse(r)
	if parsed.resource == "" {
		return p.transport.RoundTrip(r)
	}
	name := component + " " + r.Method + " " + r.URL.Path
	p.runs.request(name)
	acceptJSON(r.Header)
	response, err := p.send(r, component, parsed)
	// An injected error is not the response to any request.
	if err == nil && response.StatusCode >= http.StatusBadRequest && response.Request != nil {
		p.runs.reject(name + " rejected with " + errorKind(response))
	}
	return response, err
}

func (p *proxy) send(r *http.Request, component string, parsed request) (*http.Response, error) {
	target := component + "/" + parsed.verb + "/" + parsed.resource
	if parsed.verb != "" && parsed.verb != "watch" {
		return p.write(r, component, parsed, target)
	}
	response, err := p.transport.RoundTrip(r)
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}
	if parsed.verb == "watch" {
		response.Body, response.ContentLength = p.watch(response.Body, component, target), -1
		response.Header.Del("Content-Length")
		return response, nil
	}
	return response, p.scope.filterList(component, response)
}

func (p *proxy) write(r *http.Request, component string, parsed request, target string) (*http.Response, error) {
	kinds := []string{failedWrite, lostWrite}
	canConflict, err := hasPrecondition(r)
	if err != nil {
		return nil, err
	}
	if canConflict {
		kinds = append(kinds, conflictingWrite)
	}
	kind := p.runs.offer(target, kinds)
	if kind != "" {
		log.Printf("%s: %s %s", kind, target, parsed.object)
	}
	switch kind {
	case failedWrite:
		p.runs.markReached()
		return status(http.StatusInternalServerError, "InternalError"), nil
	case lostWrite:
		p.runs.markReached()
		response, err := p.transport.RoundTrip(r)
		if err != nil {
			return nil, err
		}
		response.Body.Close()
		return status(http.StatusGatewayTimeout, "Timeout"), nil
	case conflictingWrite:
		if err := p.annotate(parsed.object); err != nil {
			return nil, err
		}
		// There is no conflict if the object is gone, or the annotation was refused.
		response, err := p.transport.RoundTrip(r)
		if err == nil && response.StatusCode == http.StatusConflict {
			p.runs.markReached()
		}
		return response, err
	}
	return p.other.write(r, component, parsed, canConflict)
}

// hasPrecondition returns whether the write depends on the object's resourceVersion.
func hasPrecondition(r *http.Request) (bool, error) {
	if r.Method != http.MethodPatch || r.Body == nil {
		return r.Method == http.MethodPut, nil
	}
	body, err := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	return bytes.Contains(body, []byte("resourceVersion")), err
}

// annotate changes an object as another client would, so that the API server reports a conflict.
// A made-up conflict would be unfair to a component that waits for the newer version to arrive.
func (p *proxy) annotate(object string) error {
	annotations := map[string]string{"e2e.mockdriver.example.com/conflict": fmt.Sprint(time.Now().UnixNano())}
	response, err := p.admin.send(http.MethodPatch, object, map[string]any{"annotations": annotations})
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// errorKind describes an error response without its values, as in "422 FieldValueForbidden at spec".
func errorKind(response *http.Response) string {
	var failure struct {
		Details struct {
			Causes []struct{ Reason, Field string }
		}
	}
	kind := fmt.Sprint(response.StatusCode)
	if body, err := readBody(response); err == nil && json.Unmarshal(body, &failure) == nil {
		for _, cause := range slices.Compact(failure.Details.Causes) {
			kind += " " + cause.Reason + " at " + cause.Field
		}
	}
	return kind
}

// status returns an error response in the API server's format.
func status(code int, reason string) *http.Response {
	body := fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","status":"Failure","message":"injected fault","reason":%q,"code":%d}`, reason, code)
	return &http.Response{
		StatusCode:    code,
		Header:        http.Header{"Content-Type": {"application/json"}},
		Body:          io.NopCloser(strings.NewReader(body)),
		ContentLength: int64(len(body)),
	}
}
