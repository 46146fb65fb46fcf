package linear

import (
	"fmt"
	"reflect"
	"slices"

	"tenet.test/interop/lines"
)

// followed is a watch with the events that it must report.
type followed struct {
	ask *lines.Watch
	// begun and over mark its life. After a violation (wrong) the watch is ignored.
	begun, over, wrong bool
	start              int64
	// due are all events that the watch must report, in order. told is the number of reported events.
	due  []lines.Event
	told int
	// whole is set if the last response ended with a complete revision.
	whole bool
	// complete is the highest revision that a progress notification has confirmed.
	complete int64
}

type watches struct {
	count, events int
	wrong         []string
	log           []lines.Event
	newest        int64
	compactions   []*lines.Op
	byID          map[int64]*followed
	byStream      map[int64][]*followed
}

// watches checks every watch along the revisions of the order that was found. There is one rule:
// the next reported event is the next one that matches the watch.
func (h *history) watches(all []lines.Line, last *state) *watches {
	w := &watches{compactions: h.compactions, newest: last.revision, byID: map[int64]*followed{}, byStream: map[int64][]*followed{}}
	for s := last; s.before != nil; s = s.before {
		if s.revision != s.before.revision {
			w.log = append(w.log, reversed(s.events)...)
		}
		for s.before.before != nil && s.before.revision == s.revision {
			s = s.before
		}
	}
	w.log = reversed(w.log)
	for _, line := range all {
		switch {
		case line.Watch != nil:
			w.count++
			f := &followed{ask: line.Watch}
			w.byID[f.ask.ID] = f
			w.byStream[f.ask.Stream] = append(w.byStream[f.ask.Stream], f)
		case line.Told != nil:
			w.take(line.Told)
		}
	}
	return w
}

func reversed(events []lines.Event) []lines.Event {
	back := make([]lines.Event, 0, len(events))
	for _, event := range slices.Backward(events) {
		back = append(back, event)
	}
	return back
}

func (w *watches) fail(f *followed, format string, args ...any) {
	w.wrong = append(w.wrong, fmt.Sprintf("watch %d: ", f.ask.ID)+fmt.Sprintf(format, args...))
	f.wrong = true
}

func (w *watches) take(told *lines.Told) {
	if told.Watch == nil {
		for _, f := range w.byStream[told.Stream] {
			if f.begun && !f.over && !f.wrong {
				w.completeUpTo(f, told.Revision)
			}
		}
		return
	}
	f := w.byID[*told.Watch]
	if f == nil {
		w.wrong = append(w.wrong, fmt.Sprintf("a response for watch %d, which was not requested", *told.Watch))
		return
	}
	switch {
	case f.wrong:
	case f.over:
		w.fail(f, "got a response after its end")
	case told.Created && f.begun, !told.Created && !f.begun:
		w.fail(f, "must get one Created response, before all others")
	case told.Created:
		w.begin(f, told.Revision)
	case told.Canceled:
		w.cancel(f, told)
	case len(told.Events) == 0:
		w.completeUpTo(f, told.Revision)
	default:
		w.tell(f, told)
	}
}

func (w *watches) begin(f *followed, revision int64) {
	f.begun, f.start = true, f.ask.Start
	if f.start == 0 {
		f.start = revision + 1
	}
	for _, event := range w.log {
		kind := !f.ask.NoPut
		if event.Deleted {
			kind = !f.ask.NoDelete
		}
		if kind && event.KV.Mod >= f.start && lines.Contains(f.ask.Key, f.ask.End, event.KV.Key) {
			f.due = append(f.due, event)
		}
	}
}

func (w *watches) cancel(f *followed, told *lines.Told) {
	if told.Compacted != 0 {
		asked := false
		for _, op := range w.compactions {
			asked = asked || op.Request.Compact.Revision == told.Compacted && op.Call <= told.At
		}
		if !asked || f.start >= told.Compacted {
			w.fail(f, "was canceled by a compaction at %d that does not affect it", told.Compacted)
		}
	}
	f.over = true
}

func (w *watches) completeUpTo(f *followed, revision int64) {
	if revision < f.start {
		return
	}
	if f.told < len(f.due) && f.due[f.told].KV.Mod <= revision {
		w.fail(f, "got a progress notification for revision %d before the event of %s at %d", revision, f.due[f.told].KV.Key, f.due[f.told].KV.Mod)
	}
	f.complete = max(f.complete, revision)
}

func (w *watches) tell(f *followed, told *lines.Told) {
	if f.whole && f.told > 0 && f.due[f.told-1].KV.Mod == told.Events[0].KV.Mod {
		w.fail(f, "got revision %d in two responses", told.Events[0].KV.Mod)
		return
	}
	for _, event := range told.Events {
		w.events++
		if f.told == len(f.due) {
			w.fail(f, "got an event of revision %d after its last one", event.KV.Mod)
			return
		}
		due := f.due[f.told]
		if event.KV.Mod > told.Revision || event.Deleted != due.Deleted || event.KV != due.KV {
			w.fail(f, "got an event of %s at %d, but the next one is %s at %d", event.KV.Key, event.KV.Mod, due.KV.Key, due.KV.Mod)
			return
		}
		if !w.previous(f, event, due, told) {
			w.fail(f, "got a wrong previous value at revision %d", event.KV.Mod)
			return
		}
		f.told++
	}
	f.whole = !told.Fragment
	if told.Fragment && !f.ask.Fragment {
		w.fail(f, "got a fragmented response without asking for it")
	}
}

// previous reports whether the previous value of an event is right. It may be missing after a
// compaction.
func (w *watches) previous(f *followed, event, due lines.Event, told *lines.Told) bool {
	if !f.ask.PrevKV {
		return event.Prev == nil
	}
	if event.Prev == nil && due.Prev != nil {
		for _, op := range w.compactions {
			if op.Request.Compact.Revision >= event.KV.Mod && op.Call <= told.At {
				return true
			}
		}
	}
	return reflect.DeepEqual(event.Prev, due.Prev)
}
