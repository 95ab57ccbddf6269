// Command release builds all release artifacts:
//
//	go run ./cmd/release            all of it, into the directory release
//	go run ./cmd/release --help     parts of it, and other directories
//
// For nodes it builds one binary per Linux architecture, which runs with glibc 2.28 or newer, and
// packages for the Debian and Red Hat families. It also builds the clients for macOS and Windows.
// It requires Debian or Ubuntu with gcc and a cross compiler (apt install gcc
// gcc-aarch64-linux-gnu).
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

const programPath = "github.com/deveronica/cvlab/cmd/cvlab"

func main() {
	os.Exit(run(os.Args[1:], os.Stderr))
}

func run(args []string, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	b := builder{log: stderr}
	flags := flag.NewFlagSet("release", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.StringVar(&b.out, "out", "release", "output directory")
	only := flags.String("only", "linux/amd64,linux/arm64,packages,clients", "comma-separated list of parts to build")
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return 0
		}
		return 2
	}
	if err := b.build(ctx, strings.Split(*only, ",")); err != nil {
		fmt.Fprintf(stderr, "release: %v\n", err)
		return 1
	}
	return 0
}

// builder builds artifacts into one output directory.
type builder struct {
	out string
	log io.Writer
}

func (b builder) build(ctx context.Context, parts []string) error {
	if err := os.MkdirAll(b.out, 0o755); err != nil {
		return fmt.Errorf("create the directory: %w", err)
	}
	for _, part := range parts {
		var err error
		switch part {
		case "linux/amd64", "linux/arm64":
			err = b.node(ctx, strings.TrimPrefix(part, "linux/"))
		case "clients":
			err = b.clients(ctx)
		case "packages":
			err = b.packages(ctx)
		default:
			err = errors.New("unknown part; see --help")
		}
		if err != nil {
			return fmt.Errorf("%s: %w", part, err)
		}
	}
	return nil
}

// program returns the path of the binary for a platform.
func (b builder) program(system, arch string) string {
	name := "cvlab-" + system + "-" + arch
	if system == "windows" {
		name += ".exe"
	}
	return filepath.Join(b.out, name)
}

// clients builds the client binaries for macOS and Windows.
func (b builder) clients(ctx context.Context) error {
	for _, to := range [][2]string{{"darwin", "arm64"}, {"darwin", "amd64"}, {"windows", "amd64"}, {"windows", "arm64"}} {
		env := []string{"GOOS=" + to[0], "GOARCH=" + to[1], "CGO_ENABLED=0"}
		if err := b.goBuild(ctx, env, b.program(to[0], to[1]), "-s -w"); err != nil {
			return err
		}
	}
	return nil
}

// goBuild builds the cvlab binary. It trims local paths, so that the build is reproducible, and
// records the commit even if GOFLAGS says otherwise.
func (b builder) goBuild(ctx context.Context, env []string, to, ldflags string) error {
	if err := b.command(ctx, "", env, "go", "build", "-trimpath", "-buildvcs=true", "-ldflags", ldflags, "-o", to, programPath); err != nil {
		return err
	}
	fmt.Fprintln(b.log, to)
	return nil
}

// command runs a command in dir, or in the current directory if dir is empty.
func (b builder) command(ctx context.Context, dir string, env []string, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = b.log, b.log
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
