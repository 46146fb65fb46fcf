package requests

import (
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
)

func TestEveryDifferenceIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, meant := range differences {
		if !strings.Contains(string(text), meant.words) {
			t.Errorf("docs/reference/compatibility.md does not have %q", meant.words)
		}
	}
}

// TestEverythingIsDrawn checks that every method is drawn, and every field of its requests with at
// least two values.
func TestEverythingIsDrawn(t *testing.T) {
	at := &moment{revision: 20, compacted: 3, urls: []string{"http://nobody.0:1"}}
	d := drawer{rand.New(rand.NewPCG(1, 1)), at}
	seen := map[protoreflect.FullName]map[string]bool{}
	var see func(m protoreflect.Message)
	see = func(m protoreflect.Message) {
		fields := m.Descriptor().Fields()
		for i := range fields.Len() {
			field := fields.Get(i)
			if seen[field.FullName()] == nil {
				seen[field.FullName()] = map[string]bool{}
			}
			seen[field.FullName()][m.Get(field).String()] = true
			if field.Kind() != protoreflect.MessageKind || !m.Has(field) {
				continue
			}
			if !field.IsList() {
				see(m.Get(field).Message())
				continue
			}
			for k := range m.Get(field).List().Len() {
				see(m.Get(field).List().Get(k).Message())
			}
		}
	}
	asked := map[string]bool{}
	for range 20_000 {
		s := d.step()
		if s.method == nil {
			continue
		}
		asked[s.method.name] = true
		for _, ask := range s.asks {
			see(ask.ProtoReflect())
		}
	}
	for _, m := range methods {
		if !asked[m.name] {
			t.Errorf("%s is never called", m.name)
		}
	}
	// A second voter that does not run would cost the quorum, so members are always added as learners.
	delete(seen, "etcdserverpb.MemberAddRequest.isLearner")
	for field, values := range seen {
		if len(values) < 2 {
			t.Errorf("%s is drawn with only one value", field)
		}
	}
}
