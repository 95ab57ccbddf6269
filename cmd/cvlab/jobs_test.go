//go:build full

package main

import (
	"fmt"
	"os"
)

// runAsJob does not return if a test has submitted the test binary as a job.
func runAsJob() {
	if len(os.Args) == 3 && os.Args[1] == gangJob {
		if err := trainTogether(os.Args[2]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	if len(os.Args) == 3 && os.Args[1] == savingJob {
		fmt.Fprintln(os.Stderr, saveOften(os.Args[2]))
		os.Exit(1)
	}
	if len(os.Args) == 3 && os.Args[1] == servingJob {
		fmt.Fprintln(os.Stderr, servePages(os.Args[2]))
		os.Exit(1)
	}
}
