package main

import (
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	// foreignMetadata is the fault that adds the metadata before any sidecar sees an object.
	foreignMetadata = "objects:1:foreign-metadata"
	// lateMetadata follows a sidecar's name. That fault adds more metadata before each of the
	// sidecar's writes, too late for its watch to deliver.
	lateMetadata = ":1:late-metadata"

	// maxLateAdditions ends the loop with a sidecar that responds to each change with a write.
	maxLateAdditions = 12
)

var volumeObjects = regexp.MustCompile(`/(persistentvolume(claim)?s|volumeattachments|volume(group)?snapshot(content)?s|csistoragecapacities)(/|$)`)

// otherController puts its own finalizer, label and annotation on objects, as a backup tool would,
// and notices when a sidecar's write removes them.
type otherController struct {
	api  adminClient
	runs *runs

	// mutex keeps other changes out of the comparison around a write. It also guards objects.
	mutex   sync.Mutex
	objects map[string]*tracked // by UID
}

// tracked is what the controller remembers about an object.
type tracked struct {
	firstVersion int64
	additions    int
	// rejected has the kinds of write that have failed. Their retries must be able to succeed.
	rejected map[string]bool
}

// hidesEvent returns whether a watch event is older than the metadata, which it adds if necessary.
func (c *otherController) hidesEvent(event []byte) bool {
	var parsed objectEvent
	if json.Unmarshal(event, &parsed) != nil {
		return false
	}
	if parsed.Type == "DELETED" || !volumeObjects.MatchString(parsed.Object.path()) {
		return false
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	metadata := parsed.Object.Metadata
	if c.objects[metadata.UID] == nil {
		c.addMetadata(parsed.Object.path())
	}
	state := c.objects[metadata.UID]
	return state != nil && metadata.ResourceVersion < state.firstVersion
}

// write sends a sidecar's write, and applies the run's fault if it is one of this controller's.
func (c *otherController) write(r *http.Request, component string, parsed request, canConflict bool) (*http.Response, error) {
	fault := c.runs.currentFault()
	// The writes of all sidecars are compared, or one could be blamed for another's concurrent write.
	isEarly, isLate := fault == foreignMetadata, strings.HasSuffix(fault, lateMetadata)
	if volumeObjects.MatchString(parsed.object) {
		switch {
		case parsed.verb == "create" && isEarly:
			return c.create(r)
		case (parsed.verb == "update" || parsed.verb == "patch") && (isEarly || isLate):
			return c.change(r, component, parsed, canConflict)
		}
	}
	return c.api.transport.RoundTrip(r)
}

// create responds with a version that has the metadata, because a sidecar may cache the response.
func (c *otherController) create(r *http.Request) (*http.Response, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	response, created, err := c.forward(r)
	if created == nil {
		return response, err
	}
	if changed := c.addMetadata(created.path()); changed != nil {
		setBody(response, changed.text)
	}
	return response, nil
}

// change compares an object before and after a write.
func (c *otherController) change(r *http.Request, component string, parsed request, canConflict bool) (*http.Response, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	kind := fmt.Sprintln(parsed.verb, parsed.resource, canConflict)
	before, _ := c.api.object(http.MethodGet, parsed.object, nil)
	if before != nil && c.runs.currentFault() == component+lateMetadata {
		state := c.objects[before.Metadata.UID]
		if state == nil || (state.additions < maxLateAdditions && !state.rejected[kind]) {
			before = c.addMetadata(parsed.object)
		}
	}
	response, after, err := c.forward(r)
	if before == nil {
		return response, err
	}
	if after != nil {
		for _, field := range lostFields(before.Metadata, after.Metadata) {
			log.Printf("%s removed a foreign %s\nbefore: %+v\nafter:  %+v", component, field, before.Metadata, after.Metadata)
			c.runs.lose(path.Join(component, before.Kind, field), r.Method+" "+r.URL.Path)
		}
	} else if state := c.objects[before.Metadata.UID]; state != nil {
		state.rejected[kind] = true
	}
	return response, err
}

// forward sends a write, and also returns the resulting object, or nil if the write failed.
func (c *otherController) forward(r *http.Request) (*http.Response, *object, error) {
	response, err := c.api.transport.RoundTrip(r)
	if err != nil {
		return nil, nil, err
	}
	result, err := readObject(response)
	return response, result, err
}

// addMetadata returns the object with one more finalizer, label and annotation, or nil if it is gone.
func (c *otherController) addMetadata(objectPath string) *object {
	for {
		current, _ := c.api.object(http.MethodGet, objectPath, nil)
		if current == nil {
			return nil
		}
		changed, code := c.api.object(http.MethodPatch, objectPath, current.Metadata.foreignAdditions())
		if changed != nil {
			c.track(changed)
		}
		if code != http.StatusConflict {
			return changed
		}
	}
}

func (c *otherController) track(changed *object) {
	uid := changed.Metadata.UID
	if c.objects[uid] == nil {
		c.objects[uid] = &tracked{firstVersion: changed.Metadata.ResourceVersion, rejected: map[string]bool{}}
		go c.finalize(changed)
	}
	c.objects[uid].additions++
	c.runs.markReached()
}

// finalize removes the controller's finalizers from a deleted object, once they are the last ones.
func (c *otherController) finalize(watched *object) {
	err := c.api.watchUntilDeleted(watched, func(current metadata) {
		if current.DeletionTimestamp != "" && len(foreignKeys(slices.Values(current.Finalizers))) == len(current.Finalizers) {
			c.mutex.Lock()
			defer c.mutex.Unlock()
			c.api.object(http.MethodPatch, watched.path(), map[string]any{"finalizers": nil, "uid": current.UID})
		}
	})
	if err != nil {
		log.Printf("watching %s: %v", watched.path(), err)
	}
}
