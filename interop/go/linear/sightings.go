package linear

import (
	"cmp"
	"slices"

	"tenet.test/interop/lines"
)

// sightings holds the key-values that responses and events have shown. They rule out most writes
// without a response as the maker of a revision. The search would find that only at the next read,
// after it has tried all combinations of such writes.
type sightings struct {
	// The versions of each key, in the order of their revisions.
	versions map[string][]*lines.KV
	// The newest revision at which each version of a key was seen to be current.
	current map[version]int64
	// The number of puts of each value, and the revision at which it was seen.
	puts map[pair]int
	mod  map[pair]int64
	// What each revision has written, deleted and created.
	written map[int64][]lines.KV
	deleted map[int64][]string
	created map[int64][]string
	// The number of events of each revision that a watch of all keys has reported.
	whole map[int64]int
}

type pair struct{ key, value string }

type version struct {
	key string
	mod int64
}

func gatherSightings(all []lines.Line) sightings {
	s := sightings{
		versions: map[string][]*lines.KV{}, current: map[version]int64{},
		puts: map[pair]int{}, mod: map[pair]int64{},
		written: map[int64][]lines.KV{}, deleted: map[int64][]string{}, created: map[int64][]string{},
		whole: wholeRevisions(all),
	}
	for _, line := range all {
		switch {
		case line.Op != nil:
			s.seeOperation(line.Op)
		case line.Told != nil:
			for _, event := range line.Told.Events {
				s.seeEvent(event)
			}
		}
	}
	return s
}

// wholeRevisions counts the events of each revision that was reported to a watch of all keys ever
// written.
func wholeRevisions(all []lines.Line) map[int64]int {
	var written []string
	for _, line := range all {
		if line.Op != nil {
			eachPut(line.Op.Request, func(put *lines.Put) { written = append(written, put.Key) })
		}
	}
	if len(written) == 0 {
		return nil
	}
	first, last := slices.Min(written), slices.Max(written)
	everything := map[int64]map[int64]int{}
	for _, line := range all {
		if w := line.Watch; w != nil && !w.NoPut && !w.NoDelete && w.Key <= first && (w.End == "\x00" || w.End > last) {
			everything[w.ID] = map[int64]int{}
		}
	}
	whole := map[int64]int{}
	for _, line := range all {
		if line.Told == nil || line.Told.Watch == nil || everything[*line.Told.Watch] == nil {
			continue
		}
		told := everything[*line.Told.Watch]
		for _, event := range line.Told.Events {
			told[event.KV.Mod]++
			whole[event.KV.Mod] = max(whole[event.KV.Mod], told[event.KV.Mod])
		}
	}
	return whole
}

func (s sightings) seeOperation(op *lines.Op) {
	eachPut(op.Request, func(put *lines.Put) { s.puts[pair{put.Key, put.Value}]++ })
	if op.Answer == nil {
		return
	}
	at := op.Revision
	if wrote(*op.Answer) {
		at--
	}
	if readsThePast(op.Request) {
		at = 0
	}
	eachKV(op.Answer, func(kv *lines.KV) { s.seeCurrent(kv, at) })
}

func readsThePast(request lines.Request) bool {
	if request.Txn != nil {
		return slices.ContainsFunc(request.Txn.Success, readsThePast) || slices.ContainsFunc(request.Txn.Failure, readsThePast)
	}
	return request.Range != nil && request.Range.Revision > 0
}

func (s sightings) seeEvent(event lines.Event) {
	if event.Deleted {
		addOnce(s.deleted, event.KV.Mod, event.KV.Key)
	} else {
		s.see(&event.KV)
	}
	if event.Prev != nil {
		s.seeCurrent(event.Prev, event.KV.Mod-1)
	}
}

// seeCurrent records a key-value that had not been replaced at a revision.
func (s sightings) seeCurrent(kv *lines.KV, revision int64) {
	s.see(kv)
	seen := version{kv.Key, kv.Mod}
	s.current[seen] = max(s.current[seen], revision)
}

func (s sightings) see(kv *lines.KV) {
	s.mod[pair{kv.Key, kv.Value}] = kv.Mod
	if at, found := slices.BinarySearchFunc(s.versions[kv.Key], kv.Mod, byMod); !found {
		s.versions[kv.Key] = slices.Insert(s.versions[kv.Key], at, kv)
	}
	addOnce(s.written, kv.Mod, *kv)
	addOnce(s.created, kv.Create, kv.Key)
}

func byMod(kv *lines.KV, mod int64) int { return cmp.Compare(kv.Mod, mod) }

func addOnce[T comparable](to map[int64][]T, revision int64, item T) {
	if !slices.Contains(to[revision], item) {
		to[revision] = append(to[revision], item)
	}
}

// fit reports whether a revision can consist of these events.
func (s sightings) fit(revision int64, events []lines.Event) bool {
	if count, ok := s.whole[revision]; ok && len(events) != count {
		return false
	}
	writes := func(event lines.Event, kv lines.KV) bool { return !event.Deleted && event.KV == kv }
	deletes := func(event lines.Event, key string) bool { return event.Deleted && event.KV.Key == key }
	creates := func(event lines.Event, key string) bool { return event.KV.Key == key && event.KV.Create == revision }
	return cover(events, s.written[revision], writes) &&
		cover(events, s.deleted[revision], deletes) &&
		cover(events, s.created[revision], creates) &&
		!slices.ContainsFunc(events, func(event lines.Event) bool { return !s.allow(event) })
}

// cover reports whether each of the items has an event that matches it.
func cover[T any](events []lines.Event, items []T, matches func(lines.Event, T) bool) bool {
	for _, item := range items {
		if !slices.ContainsFunc(events, func(event lines.Event) bool { return matches(event, item) }) {
			return false
		}
	}
	return true
}

// allow reports whether an event can have happened.
func (s sightings) allow(event lines.Event) bool {
	kv := event.KV
	if event.Prev != nil && s.current[version{kv.Key, event.Prev.Mod}] >= kv.Mod {
		return false
	}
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
