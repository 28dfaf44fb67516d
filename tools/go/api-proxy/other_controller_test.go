package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

const volumePath = "/csi-attacher/api/v1/persistentvolumes/mock-1"

// volumeServer serves one PersistentVolume. A write replaces the metadata fields that it sets.
func volumeServer() http.HandlerFunc {
	version := 1
	stored := map[string]any{"name": "mock-1", "uid": "u", "resourceVersion": "1"}
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("watch") {
			respond(w, objectEvent{Type: "DELETED"})
			return
		}
		var write struct{ Metadata map[string]any }
		if json.NewDecoder(r.Body).Decode(&write) == nil {
			if expected, ok := write.Metadata["resourceVersion"]; ok && expected != stored["resourceVersion"] {
				w.WriteHeader(http.StatusConflict)
				return
			}
			maps.Copy(stored, write.Metadata)
			version++
			stored["resourceVersion"] = fmt.Sprint(version)
		}
		respond(w, map[string]any{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": stored})
	}
}

func sendWrite(p *proxy, method, metadata string) *httptest.ResponseRecorder {
	recorder := httptest.NewRecorder()
	p.ServeHTTP(recorder, httptest.NewRequest(method, volumePath, strings.NewReader(`{"metadata":`+metadata+`}`)))
	return recorder
}

func TestWriteThatRemovesForeignMetadataIsNoticed(t *testing.T) {
	for _, fault := range []string{foreignMetadata, "csi-attacher" + lateMetadata} {
		for patch, want := range map[string][]string{
			`{"generation":2}`:       nil,
			`{"finalizers":["own"]}`: {"csi-attacher/PersistentVolume/finalizer"},
			`{"labels":null}`:        {"csi-attacher/PersistentVolume/label"},
			`{"annotations":{}}`:     {"csi-attacher/PersistentVolume/annotation"},
		} {
			p := proxyFor(t, volumeServer())
			p.runs.start(fault)
			created := sendWrite(p, http.MethodPost, "{}").Body.String()
			if strings.Contains(created, foreignPrefix) != (fault == foreignMetadata) {
				t.Errorf("%s: created %s", fault, created)
			}
			sendWrite(p, http.MethodPatch, patch)
			if got := slices.Collect(maps.Keys(p.runs.current().Losses)); !slices.Equal(got, want) {
				t.Errorf("%s, %s: lost %v, want %v", fault, patch, got, want)
			}
		}
	}
}

func TestLateMetadataLetsTheRetryOfAConflictSucceed(t *testing.T) {
	p := proxyFor(t, volumeServer())
	p.runs.start("csi-attacher" + lateMetadata)
	first := sendWrite(p, http.MethodPatch, `{"resourceVersion":"1"}`).Code
	second := sendWrite(p, http.MethodPatch, `{"resourceVersion":"2"}`).Code
	if first != http.StatusConflict || second != http.StatusOK {
		t.Errorf("got %d and %d", first, second)
	}
}

func TestEventsBeforeTheForeignMetadataAreHidden(t *testing.T) {
	const event = `{"type":"MODIFIED","object":{"apiVersion":"v1","kind":"PersistentVolume","metadata":{"name":"mock-1","uid":"u","resourceVersion":"%d"}}}`
	first, second := fmt.Sprintf(event+"\n", 1), fmt.Sprintf(event+"\n", 2)
	volume := volumeServer()
	p := proxyFor(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(watchPath, r.RequestURI) {
			must(fmt.Fprint(w, first+second))
		} else {
			volume(w, r)
		}
	})
	expectBody(t, p, watchPath, first+second)
	p.runs.start(foreignMetadata)
	expectBody(t, p, watchPath, second)
}

func TestLossIsBlamedOnTheSidecarThatWrote(t *testing.T) {
	p := proxyFor(t, volumeServer())
	p.runs.start("csi-resizer" + lateMetadata)
	p.other.addMetadata(strings.TrimPrefix(volumePath, "/csi-attacher"))
	sendWrite(p, http.MethodPatch, `{"labels":null}`)
	if got := p.runs.current().Losses; got["csi-attacher/PersistentVolume/label"] == "" {
		t.Errorf("lost %v", got)
	}
}

func TestEachKindOfStorageObjectGetsForeignMetadata(t *testing.T) {
	for want, each := range map[string]object{
		"/api/v1/persistentvolumes/a":                                     {"v1", "PersistentVolume", metadata{Name: "a"}, nil},
		"/apis/storage.k8s.io/v1/volumeattachments/a":                     {"storage.k8s.io/v1", "VolumeAttachment", metadata{Name: "a"}, nil},
		"/apis/storage.k8s.io/v1/namespaces/n/csistoragecapacities/a":     {"storage.k8s.io/v1", "CSIStorageCapacity", metadata{Name: "a", Namespace: "n"}, nil},
		"/apis/snapshot.storage.k8s.io/v1/namespaces/n/volumesnapshots/a": {"snapshot.storage.k8s.io/v1", "VolumeSnapshot", metadata{Name: "a", Namespace: "n"}, nil},
	} {
		if got := each.path(); got != want || !volumeObjects.MatchString(got) {
			t.Errorf("%s: the path is %s, and matches: %t", each.Kind, got, volumeObjects.MatchString(got))
		}
	}
}
