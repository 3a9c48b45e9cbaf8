// Command get builds or installs the named programs of package tools, and prints their paths. It serves scripts.
package main

import (
	"fmt"
	"os"

	"github.com/netsy-io/netsy/test/internal/tools"
)

func main() {
	for _, name := range os.Args[1:] {
		path, err := tools.Find(name)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		fmt.Println(path)
	}
}
