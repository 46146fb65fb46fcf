// Command fulldisk fills the disk of the server in SERVER and tests the recovery. It needs a small
// file system mounted at FOLDER/data. It prints a report as JSON. The exit code is 0 only if
// nothing was lost and every step worked.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"time"

	"tenet.test/interop/fulldisk"
	"tenet.test/interop/server"
)

func main() {
	folder := flag.String("folder", "", "a folder with a small file system mounted at \"data\" in it")
	etcd := flag.String("take-over", "", "the real etcd: test a takeover of its directory instead")
	flag.Parse()
	if err := run(*folder, *etcd, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "fulldisk:", err)
		os.Exit(1)
	}
}

func run(folder, etcd string, flags []string) error {
	binary, err := server.Binary()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	var report any
	if etcd == "" {
		report, err = fulldisk.Run(ctx, binary, folder, flags)
	} else {
		report, err = fulldisk.TakeOver(ctx, binary, etcd, folder)
	}
	text, encodeErr := json.MarshalIndent(report, "", "  ")
	if encodeErr != nil {
		return encodeErr
	}
	fmt.Println(string(text))
	return err
}
