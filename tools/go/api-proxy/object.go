package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
)

// foreignPrefix starts the finalizers, labels and annotations of otherController.
const foreignPrefix = "other-controller.example.com/"

// object is the part of an API object that all kinds share.
type object struct {
	APIVersion, Kind string
	Metadata         metadata
	// text is the whole object as JSON.
	text []byte
}

type metadata struct {
	Name, Namespace, UID, DeletionTimestamp string
	// With one etcd, a later version has a higher number.
	ResourceVersion     int64 `json:",string"`
	Finalizers          []string
	Labels, Annotations map[string]string
}

// objectEvent is a line of a watch.
type objectEvent struct {
	Type   string
	Object object
}

// readObject returns the object in a response, or nil for an error status.
func readObject(response *http.Response) (*object, error) {
	if response.StatusCode >= http.StatusMultipleChoices {
		return nil, nil
	}
	text, err := readBody(response)
	if err != nil {
		return nil, err
	}
	result := &object{text: text}
	if err := json.Unmarshal(text, result); err != nil {
		return nil, err
	}
	return result, nil
}

// readBody returns the body of a response, and keeps it readable.
func readBody(response *http.Response) ([]byte, error) {
	body, err := io.ReadAll(response.Body)
	response.Body.Close()
	setBody(response, body)
	return body, err
}

func setBody(response *http.Response, body []byte) {
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	response.Header.Del("Content-Length")
}

// path returns the URL path of an object whose kind has a plural in "s" or "ies".
func (o *object) path() string {
	root := "/apis/" + o.APIVersion
	if o.APIVersion == "v1" {
		root = "/api/v1"
	}
	if o.Metadata.Namespace != "" {
		root += "/namespaces/" + o.Metadata.Namespace
	}
	resource := strings.ToLower(o.Kind) + "s"
	if stem, found := strings.CutSuffix(resource, "ys"); found {
		resource = stem + "ies"
	}
	return path.Join(root, resource, o.Metadata.Name)
}

// foreignAdditions returns a patch that adds a new finalizer, label and annotation.
func (m metadata) foreignAdditions() map[string]any {
	version := fmt.Sprint(m.ResourceVersion)
	entry := map[string]string{foreignPrefix + version: "keep"}
	patch := map[string]any{"resourceVersion": version, "labels": entry, "annotations": entry}
	if m.DeletionTimestamp == "" { // A deleted object accepts no new finalizer.
		patch["finalizers"] = append(m.Finalizers, foreignPrefix+version)
	}
	return patch
}

func (m metadata) foreignKeysByField() map[string][]string {
	return map[string][]string{
		"finalizer":  foreignKeys(slices.Values(m.Finalizers)),
		"label":      foreignKeys(maps.Keys(m.Labels)),
		"annotation": foreignKeys(maps.Keys(m.Annotations)),
	}
}

func foreignKeys(keys iter.Seq[string]) []string {
	return slices.DeleteFunc(slices.Collect(keys), func(key string) bool { return !strings.HasPrefix(key, foreignPrefix) })
}

// lostFields returns which of "finalizer", "label" and "annotation" have lost a foreign key.
func lostFields(before, after metadata) []string {
	var fields []string
	kept := after.foreignKeysByField()
	for field, keys := range before.foreignKeysByField() {
		if slices.ContainsFunc(keys, func(key string) bool { return !slices.Contains(kept[field], key) }) {
			fields = append(fields, field)
		}
	}
	return fields
}
