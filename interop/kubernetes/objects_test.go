// Package main compares how Tenet shows stored objects of Kubernetes with what the public API makes
// of them.
package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"sigs.k8s.io/randfill"

	apiextensions "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	"tenet.test/kubernetes/types"
)

// Random objects of each type.
const objects = 30

// filler makes random objects. Parts that are JSON themselves must be valid.
func filler(random *rand.Rand) *randfill.Filler {
	inner := []byte(`{"kind":"Thing","a":[1,"x",null,{"b":true}]}`)
	return randfill.New().RandSource(random).NilChance(0.5).NumElements(0, 3).MaxDepth(12).Funcs(
		func(to *meta.TypeMeta, _ randfill.Continue) { *to = meta.TypeMeta{} },
		func(to *runtime.RawExtension, _ randfill.Continue) { to.Raw = inner },
		func(to *meta.FieldsV1, _ randfill.Continue) { to.SetRawBytes(inner) },
		func(to *apiextensions.JSON, _ randfill.Continue) { to.Raw = inner },
		func(to *resource.Quantity, c randfill.Continue) {
			*to = *resource.NewMilliQuantity(c.Int63n(100_000), resource.DecimalSI)
		},
		func(to *meta.Time, c randfill.Continue) {
			if c.Bool() {
				to.Time = time.Unix(c.Int63n(4e9), 0)
			}
		},
		func(to *meta.MicroTime, c randfill.Continue) {
			if c.Bool() {
				to.Time = time.UnixMicro(c.Int63n(4e15))
			}
		},
		func(to *apiextensions.JSONSchemaPropsOrArray, c randfill.Continue) {
			to.Schema = &apiextensions.JSONSchemaProps{ID: c.String(5)}
		},
		func(to *apiextensions.JSONSchemaPropsOrBool, c randfill.Continue) {
			if to.Allows = c.Bool(); to.Allows {
				to.Schema = &apiextensions.JSONSchemaProps{Title: c.String(5)}
			}
		},
		func(to *apiextensions.JSONSchemaPropsOrStringArray, c randfill.Continue) {
			to.Property = []string{c.String(5)}
		},
	)
}

// TestObjects puts random objects of each type into a snapshot, as a kube-apiserver stores them.
func TestObjects(t *testing.T) {
	tenet := os.Getenv("SERVER")
	if tenet == "" {
		t.Fatal("SERVER is not set: set it to the path of tenet")
	}
	seed := time.Now().UnixNano()
	if text := os.Getenv("SEED"); text != "" {
		seed, _ = strconv.ParseInt(text, 10, 64)
	}
	t.Logf("SEED=%d", seed)
	source := rand.New(rand.NewSource(seed))
	fill := filler(source)
	coder := protobuf.NewSerializer(types.Scheme, types.Scheme)
	stored, expected := map[string][]byte{}, map[string]string{}
	for _, kind := range types.Kinds() {
		for i := range objects {
			value, object := random(t, fill, coder, kind)
			key := "/registry/" + kind.String() + "/" + strconv.Itoa(i)
			stored[key], expected[key] = value, object
			stored["/damaged"+key] = damaged(source, value)
		}
	}
	path := snapshot(t, stored)
	shown := show(t, tenet, path, "/registry/")
	for key, object := range expected {
		if got := canonical(t, shown[key]); got != canonical(t, []byte(object)) {
			t.Fatalf("%s (SEED=%d) is shown as\n%s\nnot as\n%s", key, seed, got, canonical(t, []byte(object)))
		}
	}
	if shown := show(t, tenet, path, "/damaged/"); len(shown) != len(expected) {
		t.Errorf("%d damaged objects are shown, not %d", len(shown), len(expected))
	}
	t.Logf("%d objects of %d types are equal", len(expected), len(types.Kinds()))
}

// random returns the stored form of a random object, and its JSON.
func random(t *testing.T, fill *randfill.Filler, coder runtime.Serializer, kind schema.GroupVersionKind) ([]byte, string) {
	t.Helper()
	object, err := types.Scheme.New(kind)
	if err != nil {
		t.Fatal(err)
	}
	fill.Fill(object)
	object.GetObjectKind().SetGroupVersionKind(kind)
	var value bytes.Buffer
	if err := coder.Encode(object, &value); err != nil {
		t.Fatal(kind, err)
	}
	// What protobuf does not carry is no part of the object.
	read, _, err := coder.Decode(value.Bytes(), nil, reflect.New(reflect.TypeOf(object).Elem()).Interface().(runtime.Object))
	if err != nil {
		t.Fatal(kind, err)
	}
	read.GetObjectKind().SetGroupVersionKind(kind)
	text, err := json.Marshal(read)
	if err != nil {
		t.Fatal(kind, err)
	}
	return value.Bytes(), string(text)
}

// damaged changes some bytes behind the type's name.
func damaged(random *rand.Rand, value []byte) []byte {
	value = bytes.Clone(value)
	// The first bytes say that it is an object.
	first := 4 + len(value)/8
	for range 1 + random.Intn(4) {
		value[first+random.Intn(len(value)-first)] = byte(random.Intn(256))
	}
	return value
}

// snapshot writes a database of etcd with these keys, and returns its path.
func snapshot(t *testing.T, keys map[string][]byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "snapshot.db")
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("key"))
		revision := int64(1)
		for key, value := range keys {
			revision++
			kv, failed := proto.Marshal(&mvccpb.KeyValue{
				Key: []byte(key), Value: value, CreateRevision: revision, ModRevision: revision, Version: 1,
			})
			name := binary.BigEndian.AppendUint64(nil, uint64(revision))
			name = append(append(name, '_'), make([]byte, 8)...)
			if failed != nil || err != nil {
				return failed
			}
			err = bucket.Put(name, kv)
		}
		return err
	})
	if closed := db.Close(); err != nil || closed != nil {
		t.Fatal(err, closed)
	}
	return path
}

// show returns the objects by key, as `tenet util snapshot get` prints them, or the reasons why they
// cannot be shown.
func show(t *testing.T, tenet, path, prefix string) map[string]json.RawMessage {
	t.Helper()
	command := exec.Command(tenet, "util", "snapshot", "get", path, prefix, "--prefix", "-w", "json")
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		t.Fatal(err)
	}
	shown := map[string]json.RawMessage{}
	for line := range bytes.SplitSeq(bytes.TrimSpace(out), []byte("\n")) {
		var record struct {
			Key    string          `json:"key"`
			Object json.RawMessage `json:"object"`
			Note   json.RawMessage `json:"note"`
		}
		err := json.Unmarshal(line, &record)
		if record.Object == nil {
			record.Object = record.Note
		}
		if err != nil || record.Object == nil {
			t.Fatalf("%v: %s", err, line)
		}
		shown[record.Key] = record.Object
	}
	return shown
}

// canonical sorts the fields of a JSON text.
func canonical(t *testing.T, text []byte) string {
	t.Helper()
	var value any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		t.Fatal(err)
	}
	sorted, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return string(sorted)
}

// TestTypesAreCurrent fails if the crate's table differs from what this module makes.
func TestTypesAreCurrent(t *testing.T) {
	table, err := os.ReadFile(tablePath)
	if err != nil {
		t.Fatal(err)
	}
	if string(table) != types.KeepRetired(types.Text(), string(table)) {
		t.Fatal("crates/tools/kubernetes/src/types.txt is stale: run `go run .` here")
	}
}

func TestRetiredKindsAndFieldsAreKeptWithTheirTypes(t *testing.T) {
	const (
		earlier = "kind v1 Old Old\nkind v1 Pod Pod\ntype Old\ntype Unused\n" +
			"type Pod\n1 name Unused\n2 gone []Gone?\ntype Gone\n1 inner *Inner\ntype Inner\n1 n int\n"
		now  = "kind v1 Pod Pod\ntype Pod\n1 name string\n21 added bool\n"
		want = "kind v1 Pod Pod\nkind v1 Old Old\ntype Pod\n1 name string\n21 added bool\n2 gone []Gone?\n" +
			"type Old\ntype Gone\n1 inner *Inner\ntype Inner\n1 n int\n"
	)
	if got := types.KeepRetired(now, earlier); got != want {
		t.Fatalf("got\n%s\nwant\n%s", got, want)
	}
}
