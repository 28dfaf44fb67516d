package main

import (
	"fmt"
	"log"
	"maps"
	"strings"
	"sync"
)

// observed is what happened during one run.
type observed struct {
	// Faults lists every fault that could have been injected, in the order of the requests.
	Faults []string `json:"faults"`
	// Reached is whether the run's own fault took effect.
	Reached bool `json:"reached"`
	// Requests counts the requests by component, method and path.
	Requests map[string]int `json:"requests"`
	// Errors counts the API server's own errors by request and kind.
	Errors map[string]int `json:"errors"`
	// Losses maps COMPONENT/KIND/FIELD to a request that removed the metadata of otherController.
	Losses map[string]string `json:"losses"`
	// Expired is whether the fault has ended a watch that the component has not started again.
	Expired bool `json:"expired"`
}

// runs holds the fault of the current run, and counts the run's requests.
type runs struct {
	mutex    sync.Mutex
	fault    string
	counts   map[string]int
	observed observed
}

// start begins a run, and returns what the previous one observed. fault may be empty.
func (r *runs) start(fault string) observed {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	previous := r.observed
	r.fault, r.counts = fault, map[string]int{}
	r.observed = observed{Faults: []string{}, Requests: map[string]int{}, Errors: map[string]int{}, Losses: map[string]string{}}
	return previous
}

// current returns what the run has observed so far.
func (r *runs) current() observed {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	result := r.observed
	result.Requests = maps.Clone(result.Requests)
	result.Errors = maps.Clone(result.Errors)
	result.Losses = maps.Clone(result.Losses)
	return result
}

func (r *runs) request(name string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.observed.Requests[name]++
}

func (r *runs) reject(name string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.observed.Errors[name]++
}

func (r *runs) lose(subject, request string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.observed.Losses[subject] = request
}

func (r *runs) currentFault() string {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.fault
}

// offer counts a write or a deletion, and returns which of the kinds to inject into it, or "".
func (r *runs) offer(target string, kinds []string) string {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.counts[target]++
	selected := ""
	for _, kind := range kinds {
		name := fmt.Sprintf("%s:%d:%s", target, r.counts[target], kind)
		r.observed.Faults = append(r.observed.Faults, name)
		if name == r.fault {
			selected = kind
		}
	}
	return selected
}

// watchEvent notes that a watch has an event, and returns whether to delay it.
func (r *runs) watchEvent(target string) bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	name := target + ":1:" + delayedWatch
	if r.counts[name]++; r.counts[name] == 1 {
		r.observed.Faults = append(r.observed.Faults, name)
	}
	if name == r.fault {
		log.Printf("%s: %s", delayedWatch, target)
		r.observed.Reached = true
	}
	return name == r.fault
}

// deletion notes that a watch reports a deletion, and returns whether to end the watch instead.
func (r *runs) deletion(target string) bool {
	if r.offer(target, []string{missedDeletion}) == "" {
		return false
	}
	log.Printf("%s: %s", missedDeletion, target)
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.observed.Reached, r.observed.Expired = true, true
	return true
}

func (r *runs) watchStarted(target string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if strings.HasPrefix(r.fault, target+":") {
		r.observed.Expired = false
	}
}

func (r *runs) markReached() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.observed.Reached = true
}
