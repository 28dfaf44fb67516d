package main

import (
	"fmt"
	"log"
	"sync"
)

// observed is what happened during one run.
type observed struct {
	// Faults lists every fault that could have been injected, in the order of the requests.
	Faults []string `json:"faults"`
	// Reached is whether the run's own fault took effect.
	Reached bool `json:"reached"`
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
	r.fault, r.counts, r.observed = fault, map[string]int{}, observed{Faults: []string{}}
	return previous
}

// write counts a write, and returns which of the kinds to inject into it, or "".
func (r *runs) write(target string, kinds []string) string {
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

// watchEvent notes that a watch has data, and returns whether to delay it.
func (r *runs) watchEvent(target string) bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	name := target + ":1:" + delayedWatch
	if r.counts[target]++; r.counts[target] == 1 {
		r.observed.Faults = append(r.observed.Faults, name)
	}
	if name == r.fault {
		log.Printf("%s: %s", delayedWatch, target)
		r.observed.Reached = true
	}
	return name == r.fault
}

func (r *runs) markReached() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.observed.Reached = true
}
