package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"path"
)

// adminClient sends the proxy's own requests to the API server.
type adminClient struct {
	server    *url.URL
	transport http.RoundTripper
	token     string
}

// send makes a request. metadataPatch is a merge patch of the object's metadata, or nil.
func (c adminClient) send(method, pathAndQuery string, metadataPatch map[string]any) (*http.Response, error) {
	var body []byte
	if metadataPatch != nil {
		body = must(json.Marshal(map[string]any{"metadata": metadataPatch}))
	}
	r, err := http.NewRequest(method, c.server.String()+pathAndQuery, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+c.token)
	r.Header.Set("Content-Type", "application/merge-patch+json")
	return c.transport.RoundTrip(r)
}

// object reads or patches an object. It returns the result, or nil on failure, and the status code.
func (c adminClient) object(method, objectPath string, metadataPatch map[string]any) (*object, int) {
	response, err := c.send(method, objectPath, metadataPatch)
	if err != nil {
		log.Print(err)
		return nil, 0
	}
	defer response.Body.Close()
	result, err := readObject(response)
	if err != nil {
		log.Print(err)
	}
	return result, response.StatusCode
}

// watchUntilDeleted calls onChange with each version of an object after the given one.
func (c adminClient) watchUntilDeleted(watched *object, onChange func(metadata)) error {
	query := fmt.Sprintf("?watch=true&resourceVersion=%d&fieldSelector=metadata.name=%s", watched.Metadata.ResourceVersion, watched.Metadata.Name)
	response, err := c.send(http.MethodGet, path.Dir(watched.path())+query, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for events := json.NewDecoder(response.Body); ; {
		var next objectEvent
		if err := events.Decode(&next); err != nil || next.Type == "DELETED" {
			return err
		}
		onChange(next.Object.Metadata)
	}
}
