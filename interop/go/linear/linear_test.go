package linear

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tenet.test/interop/lines"
)

// good is a history that contains every kind of line.
const good = `{"op":{"id":1,"client":0,"call":10,"return":20,"request":{"put":{"key":"a","value":"1"}},"revision":2,"answer":{"put":{}}}}
{"op":{"id":2,"client":1,"call":12,"return":25,"request":{"range":{"key":"a"}},"revision":1,"answer":{"range":{"count":0}}}}
{"op":{"id":3,"client":1,"call":30,"return":40,"request":{"range":{"key":"a"}},"revision":2,"answer":{"range":{"kvs":[{"key":"a","value":"1","create":2,"mod":2,"version":1}],"count":1}}}}
{"op":{"id":4,"client":2,"call":31,"return":41,"request":{"put":{"key":"b","value":"2"}}}}
{"op":{"id":5,"client":1,"call":50,"return":60,"request":{"txn":{"compare":[{"key":"a","result":"equal","with":{"version":1}}],"success":[{"delete":{"key":"a"}}]}},"revision":4,"answer":{"txn":{"succeeded":true,"results":[{"delete":{"deleted":1}}]}}}}
{"op":{"id":6,"client":1,"call":70,"return":80,"request":{"grant":{"ttl":1}},"revision":4,"answer":{"grant":{"lease":7,"ttl":1}}}}
{"op":{"id":7,"client":1,"call":90,"return":95,"request":{"put":{"key":"c","value":"3","lease":7}},"revision":5,"answer":{"put":{}}}}
{"op":{"id":8,"client":1,"call":2000000000,"return":2000000100,"request":{"keep_alive":{"lease":7}},"revision":6,"answer":{"lease":{"ttl":0}}}}
{"op":{"id":9,"client":1,"call":2000000200,"return":2000000300,"request":{"compact":{"revision":4}},"revision":6,"answer":"done"}}
{"op":{"id":10,"client":1,"call":2000000400,"return":2000000500,"request":{"range":{"key":"a","revision":2}},"answer":{"refused":"compacted"}}}
{"watch":{"id":1,"stream":1,"client":3,"call":5,"key":"a","end":"c","start":2,"prev_kv":true}}
{"told":{"stream":1,"watch":1,"at":6,"revision":1,"created":true}}
{"told":{"stream":1,"watch":1,"at":26,"revision":2,"events":[{"kv":{"key":"a","value":"1","create":2,"mod":2,"version":1}}]}}
{"told":{"stream":1,"watch":1,"at":70,"revision":4,"events":[{"kv":{"key":"b","value":"2","create":3,"mod":3,"version":1}},{"deleted":true,"kv":{"key":"a","mod":4},"prev":{"key":"a","value":"1","create":2,"mod":2,"version":1}}]}}
{"told":{"stream":1,"at":2000000600,"revision":6}}
`

func check(t *testing.T, text string) []string {
	t.Helper()
	all, err := lines.Read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return Check(all, 10*time.Second).Wrong
}

func TestAGoodHistoryIsAccepted(t *testing.T) {
	if wrong := check(t, good); len(wrong) != 0 {
		t.Error(wrong)
	}
}

func TestALeaseMayExistWithoutAResponseToItsGrant(t *testing.T) {
	used := `{"op":{"id":1,"client":0,"call":10,"return":900,"request":{"grant":{"lease":7,"ttl":1}}}}
{"op":{"id":2,"client":1,"call":20,"return":30,"request":{"put":{"key":"a","value":"1","lease":7}},"revision":2,"answer":{"put":{}}}}
`
	if wrong := check(t, used); len(wrong) != 0 {
		t.Error(wrong)
	}
	if wrong := check(t, strings.Replace(used, `"call":10`, `"call":40`, 1)); len(wrong) == 0 {
		t.Error("the use of a lease before its grant is not found")
	}
}

func TestTheOtherBranchOfATransactionUsesNoLease(t *testing.T) {
	refused := `{"op":{"id":1,"client":0,"call":10,"return":20,"request":{"grant":{"lease":7,"ttl":1}}}}
{"op":{"id":2,"client":1,"call":30,"return":40,"request":{"txn":{"success":[{"put":{"key":"a","value":"1"}}],"failure":[{"put":{"key":"a","value":"2","lease":7}}]}},"revision":2,"answer":{"txn":{"succeeded":true,"results":[{"put":{}}]}}}}
{"op":{"id":3,"client":1,"call":50,"return":60,"request":{"put":{"key":"a","value":"3","lease":7}},"answer":{"refused":"lease_not_found"}}}
`
	if wrong := check(t, refused); len(wrong) != 0 {
		t.Error(wrong)
	}
}

func TestAWatchOfAllKeysReportsAllEventsOfARevision(t *testing.T) {
	// The delete without a response would explain revision 4 as well, but would delete another key,
	// too.
	revoked := `{"op":{"id":1,"client":0,"call":10,"return":20,"request":{"grant":{"lease":7,"ttl":9}},"revision":1,"answer":{"grant":{"lease":7,"ttl":9}}}}
{"op":{"id":2,"client":0,"call":30,"return":40,"request":{"put":{"key":"a","value":"1","lease":7}},"revision":2,"answer":{"put":{}}}}
{"op":{"id":3,"client":0,"call":50,"return":60,"request":{"put":{"key":"b","value":"2"}},"revision":3,"answer":{"put":{}}}}
{"op":{"id":4,"client":1,"call":61,"return":62,"request":{"delete":{"key":"a","end":"c"}}}}
{"op":{"id":5,"client":0,"call":70,"return":80,"request":{"revoke":{"lease":7}},"revision":4,"answer":"done"}}
{"watch":{"id":1,"stream":1,"client":3,"call":5,"key":"a","end":"c","start":2}}
{"told":{"stream":1,"watch":1,"at":6,"revision":1,"created":true}}
{"told":{"stream":1,"watch":1,"at":41,"revision":2,"events":[{"kv":{"key":"a","value":"1","create":2,"mod":2,"version":1,"lease":7}}]}}
{"told":{"stream":1,"watch":1,"at":61,"revision":3,"events":[{"kv":{"key":"b","value":"2","create":3,"mod":3,"version":1}}]}}
{"told":{"stream":1,"watch":1,"at":81,"revision":4,"events":[{"deleted":true,"kv":{"key":"a","mod":4}}]}}
{"told":{"stream":1,"at":90,"revision":4}}
`
	if wrong := check(t, revoked); len(wrong) != 0 {
		t.Error(wrong)
	}
}

// Each wrong guess multiplies the search until a later response contradicts it.
func TestNoGuessChangesAKeyThatIsLaterSeenUnchanged(t *testing.T) {
	const unseen = `{"op":{"id":1,"client":0,"call":10,"return":20,"request":{"put":{"key":"a","value":"1"}},"revision":2,"answer":{"put":{}}}}
{"op":{"id":2,"client":1,"call":30,"return":40,"request":{"put":{"key":"a","value":"2"}}}}
{"op":{"id":3,"client":2,"call":30,"return":40,"request":{"put":{"key":"b","value":"3"}}}}
{"op":{"id":4,"client":0,"call":50,"return":60,"request":{"range":{"key":"a"%s}},"revision":3,"answer":{"range":{"kvs":[{"key":"a","value":"1","create":2,"mod":2,"version":1}],"count":1}}}}
`
	for options, guessed := range map[string]bool{``: false, `,"revision":2`: true} {
		all, err := lines.Read(strings.NewReader(fmt.Sprintf(unseen, options)))
		if err != nil {
			t.Fatal(err)
		}
		h := gather(all)
		_, before := h.writes(h.model().Init().(*state), h.ops[0])
		same, _ := h.lost(before, &input{op: h.ops[1]})
		other, _ := h.lost(before, &input{op: h.ops[2]})
		if same != guessed || !other {
			t.Errorf("with a read of %q, a lost put of its key fits: %v, one of another key: %v", options, same, other)
		}
	}
}

func TestAGuessMustFitTheVersionsThatAreSeenLater(t *testing.T) {
	// Revision 2 was not seen, but it has created b.
	const unseen = `{"op":{"id":1,"client":0,"call":10,"return":20,"request":{"put":{"key":"a","value":"1"}}}}
{"op":{"id":2,"client":1,"call":10,"return":20,"request":{"put":{"key":"b","value":"2"}}}}
{"op":{"id":3,"client":2,"call":10,"return":20,"request":{"put":{"key":"b","value":"3"}}}}
{"op":{"id":4,"client":3,"call":50,"return":60,"request":{"range":{"key":"b"}},"revision":3,"answer":{"range":{"kvs":[{"key":"b","value":"3","create":2,"mod":3,"version":2}],"count":1}}}}
`
	all, err := lines.Read(strings.NewReader(unseen))
	if err != nil {
		t.Fatal(err)
	}
	h := gather(all)
	for at, expected := range []bool{false, true, false} {
		if fits, _ := h.lost(h.model().Init().(*state), &input{op: h.ops[at]}); fits != expected {
			t.Errorf("operation %d fits revision 2: %v", at+1, fits)
		}
	}
	if wrong := check(t, unseen); len(wrong) != 0 {
		t.Error(wrong)
	}
}

func TestViolationsAreFound(t *testing.T) {
	for _, change := range []struct{ name, old, new string }{
		{"a stale read", `"call":12,"return":25`, `"call":21,"return":25`},
		{"another value", `{"kvs":[{"key":"a","value":"1"`, `{"kvs":[{"key":"a","value":"2"`},
		{"a revision without an operation", `{"op":{"id":4,`, `{"op":{"id":4,"answer":{"refused":"lease_not_found"},`},
		{"a compare that does not hold", `"result":"equal"`, `"result":"less"`},
		{"a lease that ends early", `{"grant":{"lease":7,"ttl":1}}`, `{"grant":{"lease":7,"ttl":3}}`},
		{"an unfounded rejection", `{"compact":{"revision":4}}`, `{"compact":{"revision":2}}`},
		{"an additional event", `"start":2`, `"start":3`},
		{"a missing event", `{"kv":{"key":"b","value":"2","create":3,"mod":3,"version":1}},`, ``},
		{"a progress notification too early", `"at":6,"revision":1,"created":true}}`, `"at":6,"revision":1,"created":true}}` + "\n" + `{"told":{"stream":1,"at":26,"revision":2}}`},
		{"a wrong previous value", `,"prev":{"key":"a","value":"1"`, `,"prev":{"key":"a","value":"0"`},
	} {
		changed := strings.Replace(good, change.old, change.new, 1)
		if changed == good {
			t.Fatalf("%s: the history has no text to replace", change.name)
		}
		if wrong := check(t, changed); len(wrong) == 0 {
			t.Errorf("%s is not found", change.name)
		}
	}
}
