// Brings the table of the types in the crate `kubernetes` up to date.
package main

import (
	"log"
	"os"

	"tenet.test/kubernetes/types"
)

const tablePath = "../../crates/tools/kubernetes/src/types.txt"

func main() {
	earlier, err := os.ReadFile(tablePath)
	if err != nil {
		log.Fatal(err)
	}
	table := types.KeepRetired(types.Text(), string(earlier))
	if err := os.WriteFile(tablePath, []byte(table), 0o644); err != nil {
		log.Fatal(err)
	}
}
