//go:build full

// Command build makes ui/dist from ui/src and ui/third_party. It needs only Go: esbuild is a library, and what the pages use
// lies in the repository. "go generate ./ui" runs it.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	thirdParty := flag.String("third-party", "", "instead of the web UI, build the modules of this directory from its node_modules")
	flag.Parse()
	if err := run(*thirdParty); err != nil {
		fmt.Fprintln(os.Stderr, "build the web UI:", err)
		os.Exit(1)
	}
}

func run(thirdParty string) error {
	if thirdParty != "" {
		return bundleThirdParty(thirdParty)
	}
	if _, err := os.Stat("src"); err != nil {
		return errors.New("run this in ui, or go generate ./ui")
	}
	types, err := apiTypes()
	if err != nil {
		return err
	}
	if err := os.WriteFile("src/api.gen.ts", types, 0o644); err != nil {
		return fmt.Errorf("write the API's types: %w", err)
	}
	files, err := bundle(".")
	if err != nil {
		return err
	}
	if err := os.RemoveAll("dist"); err != nil {
		return fmt.Errorf("remove the old web UI: %w", err)
	}
	for name, data := range files {
		at := filepath.Join("dist", name)
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			return fmt.Errorf("write the web UI: %w", err)
		}
		if err := os.WriteFile(at, data, 0o644); err != nil {
			return fmt.Errorf("write the web UI: %w", err)
		}
	}
	return nil
}
