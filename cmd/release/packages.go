package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"debug/buildinfo"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// nfpm builds packages without the distributions' tools. It runs as a separate program to keep its
// many dependencies out of this module.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1"

//go:embed package
var packageFiles embed.FS

// packages builds a package for each distribution family from each Linux binary that is present.
func (b builder) packages(ctx context.Context) error {
	out, err := filepath.Abs(b.out)
	if err != nil {
		return fmt.Errorf("find the directory: %w", err)
	}
	dir, err := os.MkdirTemp("", "cvlab-packages")
	if err != nil {
		return fmt.Errorf("create a directory for the package files: %w", err)
	}
	defer os.RemoveAll(dir)
	if err := prepare(dir); err != nil {
		return err
	}
	if err := b.command(ctx, "", nil, "go", "run", "-trimpath", "-tags", "packaging", programPath, "package-files", dir); err != nil {
		return err
	}
	if err := compress(filepath.Join(dir, "man")); err != nil {
		return fmt.Errorf("compress the manual pages: %w", err)
	}
	made := 0
	for _, arch := range []string{"amd64", "arm64"} {
		program := filepath.Join(out, filepath.Base(b.program("linux", arch)))
		info, err := buildinfo.ReadFile(program)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read the version of %s: %w", program, err)
		}
		version, err := packageVersion(info.Main.Version)
		if err != nil {
			return fmt.Errorf("%s: %w", program, err)
		}
		for _, family := range []string{"deb", "rpm"} {
			env := []string{"ARCH=" + arch, "PROGRAM=" + program, "VERSION=" + version}
			if err := b.command(ctx, dir, env, "go", "run", nfpm, "package", "--config", "nfpm.yaml", "--packager", family, "--target", out); err != nil {
				return err
			}
			made++
		}
	}
	if made == 0 {
		return fmt.Errorf("no Linux binary in %s; build linux/amd64 or linux/arm64 first", b.out)
	}
	return nil
}

// packageVersion returns the package version for a module version. An untagged commit sorts by its
// time, and before any tag.
func packageVersion(module string) (string, error) {
	if untagged, is := strings.CutPrefix(module, "v0.0.0-"); is {
		return "0.0." + strings.NewReplacer("-", "+", "+", ".").Replace(untagged), nil
	}
	if tag, is := strings.CutPrefix(module, "v"); is {
		return tag, nil
	}
	return "", errors.New("it names no commit; build it in a Git clone")
}

// prepare writes the files that are the same in all packages.
func prepare(dir string) error {
	below, err := fs.Sub(packageFiles, "package")
	if err == nil {
		err = os.CopyFS(dir, below)
	}
	if err != nil {
		return fmt.Errorf("write the package files: %w", err)
	}
	return nil
}

// compress replaces each file in dir with a gzipped copy.
func compress(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		name := filepath.Join(dir, f.Name())
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		if _, err := w.Write(text); err != nil {
			return err
		}
		if err := w.Close(); err != nil {
			return err
		}
		if err := os.WriteFile(name+".gz", packed.Bytes(), 0o644); err != nil {
			return err
		}
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	return nil
}
