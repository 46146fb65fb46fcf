package linear

import (
	"cmp"
	"slices"

	"tenet.test/interop/lines"
)

// sightings holds the key-values that responses and events have shown. They rule out most writes
// without a response as the maker of a revision that no watch has reported. The search would find that
// only at the next read, after it has tried all combinations of such writes.
type sightings struct {
	// The versions of each key, in the order of their revisions.
	versions map[string][]*lines.KV
	// The number of puts of each value, and the revision at which it was seen.
	puts map[pair]int
	mod  map[pair]int64
	// The keys that each revision has created.
	created map[int64][]string
}

type pair struct{ key, value string }

func newSightings() sightings {
	return sightings{map[string][]*lines.KV{}, map[pair]int{}, map[pair]int64{}, map[int64][]string{}}
}

func byMod(kv *lines.KV, mod int64) int { return cmp.Compare(kv.Mod, mod) }

func (s sightings) requested(put *lines.Put) { s.puts[pair{put.Key, put.Value}]++ }

func (s sightings) see(kv *lines.KV) {
	s.mod[pair{kv.Key, kv.Value}] = kv.Mod
	if at, found := slices.BinarySearchFunc(s.versions[kv.Key], kv.Mod, byMod); !found {
		s.versions[kv.Key] = slices.Insert(s.versions[kv.Key], at, kv)
	}
	if !slices.Contains(s.created[kv.Create], kv.Key) {
		s.created[kv.Create] = append(s.created[kv.Create], kv.Key)
	}
}

// fit reports whether a revision can consist of these events.
func (s sightings) fit(revision int64, events []lines.Event) bool {
	for _, key := range s.created[revision] {
		creates := func(event lines.Event) bool { return event.KV.Key == key && event.KV.Create == revision }
		if !slices.ContainsFunc(events, creates) {
			return false
		}
	}
	return !slices.ContainsFunc(events, func(event lines.Event) bool { return !s.allow(event) })
}

// allow reports whether an event can have happened.
func (s sightings) allow(event lines.Event) bool {
	kv := event.KV
	// A value that only one request puts has one revision.
	written := pair{kv.Key, kv.Value}
	if mod, ok := s.mod[written]; ok && !event.Deleted && s.puts[written] == 1 && mod != kv.Mod {
		return false
	}
	// A later version that was created before the event has lived through it.
	versions := s.versions[kv.Key]
	at, _ := slices.BinarySearchFunc(versions, kv.Mod+1, byMod)
	if at == len(versions) || versions[at].Create >= kv.Mod {
		return true
	}
	return !event.Deleted && kv.Create == versions[at].Create && kv.Version < versions[at].Version
}
