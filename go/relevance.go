package mockdriver

import (
	"slices"
	"strings"
	"unicode"
)

// maxRelevant is how many volumes, and how many nodes, relevantSubjects selects.
const maxRelevant = 3

// The ranks of a volume or node, in ascending order of relevance.
const (
	rankUsed = iota
	rankFailed
	rankViolated
	rankNamed
)

// subject is a volume or a node that has a timeline.
type subject struct {
	field string // "volume_id" or "node_id"
	id    string
	rank  int
}

// relevantSubjects returns the volumes and nodes that are most likely to explain a failure, as
// relevant_timelines in mockdriver/client/timeline.py does.
//
// Those that the failure message names come first, then those with a violation, a warning, an error
// or a fault. If none qualifies, the most recently used are selected.
func relevantSubjects(events []Event, failure string) []subject {
	named := words(failure)
	var volumes, nodes []subject
	for index := len(events) - 1; index >= 0; index-- {
		event := events[index]
		volume := subject{"volume_id", event.VolumeID, event.severity()}
		node := subject{"node_id", event.NodeID, rankUsed}
		// An event that involves a volume already appears in the volume's timeline. It counts for
		// the node too only if the node is the problem, because it has no free slot.
		if event.VolumeID == "" || event.Call != nil && event.Call.Code == "RESOURCE_EXHAUSTED" {
			node.rank = event.severity()
		}
		if named[volume.id] {
			volume.rank = rankNamed
		}
		if named[node.id] {
			node.rank = rankNamed
		}
		volumes, nodes = append(volumes, volume), append(nodes, node)
	}
	volumes, nodes = highestRanked(volumes), highestRanked(nodes)

	suspects := slices.DeleteFunc(append(slices.Clone(volumes), nodes...), func(found subject) bool {
		return found.rank == rankUsed
	})
	switch {
	case len(suspects) > 0:
		return suspects
	case len(volumes) > 0:
		return volumes
	default:
		return nodes
	}
}

// highestRanked returns up to maxRelevant distinct subjects. Ties keep their order.
func highestRanked(subjects []subject) []subject {
	slices.SortStableFunc(subjects, func(a, b subject) int { return b.rank - a.rank })
	var chosen []subject
	seen := map[string]bool{"": true}
	for _, candidate := range subjects {
		if !seen[candidate.id] && len(chosen) < maxRelevant {
			seen[candidate.id] = true
			chosen = append(chosen, candidate)
		}
	}
	return chosen
}

func (event Event) severity() int {
	switch call := event.Call; {
	case call == nil:
		return rankUsed
	case len(call.Violations) > 0 || len(call.Warnings) > 0:
		return rankViolated
	case call.Code != "OK" || len(call.Faults) > 0:
		return rankFailed
	default:
		return rankUsed
	}
}

// words returns the set of IDs that a message may contain.
func words(message string) map[string]bool {
	isSeparator := func(character rune) bool {
		return unicode.IsSpace(character) || strings.ContainsRune(`'",:;()[]{}<>=`, character)
	}
	found := map[string]bool{}
	for _, word := range strings.FieldsFunc(message, isSeparator) {
		found[strings.TrimRight(word, ".")] = true
	}
	return found
}
