// Package linear checks recorded histories with Porcupine: first the operations against a model of
// the store, then each watch against the order that Porcupine found.
//
// It is independent of Tenet's own checkers and shares only the file format with them. Revisions
// narrow the search: they are part of the responses, so an order must contain the operations that
// created revisions in the order of these.
package linear

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"tenet.test/interop/lines"
)

// input is an operation, or the expiry of the lease ends.
type input struct {
	op     *lines.Op
	writes bool
	ends   int64
}

// history is what is known before the search.
type history struct {
	ops []*lines.Op
	// maker holds the revisions that an acknowledged operation created. standing counts the operations
	// that report a revision without creating one.
	maker    map[int64]bool
	standing map[int64]int
	// shown holds the time at which each revision, or a later one, was first reported.
	shown  []int64
	newest int64
	// The last time in the history.
	newestTime      int64
	seen            sightings
	lostGrants      map[int64]*lines.Op
	lostRevokes     map[int64][]int64
	lostCompactions []*lines.Op
	compactions     []*lines.Op
	// The revisions of the acknowledged compactions, in ascending order.
	doneCompactions []int64
}

// Result is the result of a check.
type Result struct {
	Operations, Watches, Events int
	// Wrong lists the violations.
	Wrong []string
}

// Check checks a history. A search that exceeds the time limit counts as a violation.
func Check(all []lines.Line, limit time.Duration) Result {
	h := gather(all)
	result := Result{Operations: len(h.ops)}
	if wrong := h.form(); wrong != "" {
		result.Wrong = append(result.Wrong, wrong)
		return result
	}
	verdict, info := porcupine.CheckOperationsVerbose(h.model(), h.operations(), limit)
	if verdict != porcupine.Ok {
		result.Wrong = append(result.Wrong, fmt.Sprintf("porcupine found no valid order of the operations: %v, after revision %d",
			verdict, h.replay(info).revision))
		return result
	}
	last := h.replay(info)
	for _, op := range h.ops {
		if wrong := oldRead(last, op); wrong != "" {
			result.Wrong = append(result.Wrong, wrong)
		}
	}
	watches := h.watches(all, last)
	result.Watches, result.Events = watches.count, watches.events
	result.Wrong = append(result.Wrong, watches.wrong...)
	return result
}

func gather(all []lines.Line) *history {
	h := &history{
		maker: map[int64]bool{}, standing: map[int64]int{}, seen: gatherSightings(all),
		lostGrants: map[int64]*lines.Op{}, lostRevokes: map[int64][]int64{}, newest: 1,
	}
	for _, line := range all {
		if line.Op != nil {
			h.add(line.Op)
		}
	}
	slices.Sort(h.doneCompactions)
	first := map[int64]int64{}
	show := func(revision, at int64) {
		h.newest = max(h.newest, revision)
		h.newestTime = max(h.newestTime, at)
		if before, ok := first[revision]; !ok || at < before {
			first[revision] = at
		}
	}
	for _, line := range all {
		switch {
		case line.Op != nil && line.Op.Answer != nil:
			show(line.Op.Revision, line.Op.Return)
		case line.Told != nil:
			show(line.Told.Revision, line.Told.At)
			for _, event := range line.Told.Events {
				show(event.KV.Mod, line.Told.At)
			}
		}
	}
	h.shown = make([]int64, h.newest+2)
	earliest := int64(math.MaxInt64)
	for revision := h.newest + 1; revision >= 0; revision-- {
		if at, ok := first[revision]; ok {
			earliest = min(earliest, at)
		}
		h.shown[revision] = earliest
	}
	return h
}

func (h *history) add(op *lines.Op) {
	h.ops = append(h.ops, op)
	request := op.Request
	if request.Compact != nil {
		h.compactions = append(h.compactions, op)
		if op.Answer != nil && op.Answer.Done {
			h.doneCompactions = append(h.doneCompactions, request.Compact.Revision)
		}
	}
	switch {
	case op.Answer == nil && request.Grant != nil:
		h.lostGrants[request.Grant.Lease] = op
	case op.Answer == nil && request.Revoke != nil:
		h.lostRevokes[request.Revoke.Lease] = append(h.lostRevokes[request.Revoke.Lease], op.Call)
	case op.Answer == nil && request.Compact != nil:
		h.lostCompactions = append(h.lostCompactions, op)
		slices.SortFunc(h.lostCompactions, func(a, b *lines.Op) int {
			return int(a.Request.Compact.Revision - b.Request.Compact.Revision)
		})
	case op.Answer != nil && wrote(*op.Answer):
		h.maker[op.Revision] = true
	case op.Answer != nil && stands(op):
		h.standing[op.Revision]++
	}
}

func (h *history) shownAt(revision int64) int64 {
	if revision >= int64(len(h.shown)) {
		return math.MaxInt64
	}
	return h.shown[revision]
}

// form finds violations that need no search: duplicate numbers, and revisions that were reported
// before their operation began.
func (h *history) form() string {
	ids, made, leases := map[int64]bool{}, map[int64]bool{}, map[int64]bool{}
	for _, op := range h.ops {
		if ids[op.ID] || op.Return < op.Call {
			return fmt.Sprintf("operation %d has a duplicate ID or returns before it begins", op.ID)
		}
		ids[op.ID] = true
		if op.Answer == nil {
			continue
		}
		if op.Answer.Grant != nil {
			if leases[op.Answer.Grant.Lease] {
				return fmt.Sprintf("operation %d grants a lease that exists already", op.ID)
			}
			leases[op.Answer.Grant.Lease] = true
		}
		if !wrote(*op.Answer) {
			continue
		}
		if op.Revision < 2 || made[op.Revision] {
			return fmt.Sprintf("operation %d creates revision %d, which exists already", op.ID, op.Revision)
		}
		made[op.Revision] = true
		if op.Call > h.shownAt(op.Revision) {
			return fmt.Sprintf("operation %d creates revision %d, which was reported before", op.ID, op.Revision)
		}
	}
	return ""
}

func wrote(answer lines.Answer) bool {
	switch {
	case answer.Put != nil:
		return true
	case answer.Delete != nil:
		return answer.Delete.Deleted > 0
	case answer.Txn != nil:
		return slices.ContainsFunc(answer.Txn.Results, wrote)
	}
	return false
}

// stands reports whether the revision in the response, of an operation that created none, is the
// one at which it took effect.
func stands(op *lines.Op) bool {
	request := op.Request
	aside := request.Range != nil && request.Range.Serializable
	return op.Answer.Refused == "" && op.Answer.Lease == nil && request.Compact == nil && !aside
}

func changes(request lines.Request) bool {
	if request.Txn != nil {
		return slices.ContainsFunc(request.Txn.Success, changes) || slices.ContainsFunc(request.Txn.Failure, changes)
	}
	return request.Put != nil || request.Delete != nil || request.Revoke != nil
}

// operations returns what Porcupine has to order: all operations with a response, those without one
// that may have created a revision, and the expiries of leases.
func (h *history) operations() (all []porcupine.Operation) {
	for _, op := range h.ops {
		in := &input{op: op}
		until := op.Return
		switch {
		case op.Request.Range != nil && op.Request.Range.Serializable:
			continue
		case op.Answer == nil && !changes(op.Request):
		case op.Answer == nil:
			until = math.MaxInt64
		default:
			in.writes = wrote(*op.Answer)
		}
		if op.Answer != nil || until == math.MaxInt64 {
			all = append(all, porcupine.Operation{ClientId: op.Client + 1, Input: in, Call: op.Call, Return: until})
		}
		id := int64(0)
		if op.Request.Grant != nil {
			id = op.Request.Grant.Lease
			if op.Answer != nil && op.Answer.Grant != nil {
				id = op.Answer.Grant.Lease
			}
		}
		if id != 0 && (op.Answer == nil || op.Answer.Grant != nil) {
			all = append(all, porcupine.Operation{Input: &input{ends: id}, Call: op.Call, Return: math.MaxInt64})
		}
	}
	return all
}

func (h *history) model() porcupine.Model {
	return porcupine.Model{
		Init: func() any {
			return &state{revision: 1, compacted: -1, keys: map[string]*lines.KV{}, leases: map[int64]lease{}}
		},
		Step: func(s, in, _ any) (bool, any) {
			ok, next := h.step(s.(*state), in.(*input))
			return ok, next
		},
		Equal: func(a, b any) bool { return same(a.(*state), b.(*state)) },
		Hash:  func(s any) uint64 { return s.(*state).hash() },
	}
}

// replay applies the operations in the order that Porcupine found.
func (h *history) replay(info porcupine.LinearizationInfo) *state {
	var order []porcupine.Operation
	for _, found := range info.PartialLinearizationsOperations()[0] {
		if len(found) > len(order) {
			order = found
		}
	}
	s := h.model().Init().(*state)
	for _, op := range order {
		ok, next := h.step(s, op.Input.(*input))
		if !ok {
			panic("the order that porcupine found does not fit the model")
		}
		s = next
	}
	return s
}

// oldRead checks a serializable read, which may be of any age, against the revision in its
// response.
func oldRead(last *state, op *lines.Op) string {
	if op.Request.Range == nil || !op.Request.Range.Serializable || op.Answer == nil || op.Answer.Range == nil {
		return ""
	}
	revision := op.Request.Range.Revision
	if revision <= 0 {
		revision = op.Revision
	}
	if !reflect.DeepEqual(find(last.at(revision), op.Request.Range), op.Answer.Range) {
		return fmt.Sprintf("operation %d does not return the state at revision %d", op.ID, revision)
	}
	return ""
}

func eachKV(answer *lines.Answer, visit func(*lines.KV)) {
	switch {
	case answer.Range != nil:
		for i := range answer.Range.KVs {
			visit(&answer.Range.KVs[i])
		}
	case answer.Put != nil && answer.Put.Prev != nil:
		visit(answer.Put.Prev)
	case answer.Delete != nil:
		for i := range answer.Delete.Prevs {
			visit(&answer.Delete.Prevs[i])
		}
	case answer.Txn != nil:
		for i := range answer.Txn.Results {
			eachKV(&answer.Txn.Results[i], visit)
		}
	}
}

func leaseOf(request lines.Request) int64 {
	if request.KeepAlive != nil {
		return request.KeepAlive.Lease
	}
	return request.TimeToLive.Lease
}
