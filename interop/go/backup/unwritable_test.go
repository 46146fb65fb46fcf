package backup

import (
	"fmt"
	"strings"
	"testing"

	"tenet.test/interop/server"
)

// The database has more values than may wait in memory, so the takeover ends while it is read.
func TestATakeoverThatCannotWriteItsValuesNamesDirectoryAndRemedy(t *testing.T) {
	binary, err := server.Binary()
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	etcd, err := server.Start(server.Options{Binary: server.Etcd(t), Folder: folder})
	if err != nil {
		t.Fatal(err)
	}
	defer etcd.Close()
	client, value := server.ClientOf(t, etcd), strings.Repeat("v", 1<<20)
	for i := range 300 {
		if _, err := client.Put(t.Context(), fmt.Sprint(i), value); err != nil {
			t.Fatal(err)
		}
	}
	if err := etcd.Stop(); err != nil {
		t.Fatal(err)
	}

	smallFiles := []string{"sh", "-c", `trap "" XFSZ; ulimit -f 1024; exec "$@"`, "sh"}
	limited, err := server.Start(server.Options{Binary: binary, Folder: folder, Wrap: smallFiles})
	if limited == nil {
		t.Fatal(err)
	}
	defer limited.Close()
	log := limited.Log()
	if err == nil || strings.Contains(log, "writing the store") {
		t.Fatalf("the whole database was read: %s", limited.LogTail())
	}
	for _, part := range []string{
		"cannot take over the data directory " + limited.DataFolder() + ": ",
		"; check its disk. It is still etcd's",
	} {
		if !strings.Contains(log, part) {
			t.Errorf("the log lacks %q: %s", part, limited.LogTail())
		}
	}
	if err := etcd.Again(); err != nil {
		t.Fatal(err)
	}
}
