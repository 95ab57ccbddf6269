package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// A signal's code is given only when the signal is what ended the command.
func TestStoppedBy(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	if got := stoppedBy(ctx, context.Canceled); got != 0 {
		t.Errorf("without a signal: %d", got)
	}
	cancel(signalled("interrupt signal received"))
	if got := stoppedBy(ctx, fmt.Errorf("wait: %w", context.Cause(ctx))); got != 130 {
		t.Errorf("after an interrupt: %d, want 130", got)
	}
	if got := stoppedBy(ctx, errors.New("disk full")); got != 0 {
		t.Errorf("an error of its own after an interrupt: %d, want 0", got)
	}
}

// signalled is as os/signal says which signal ended a context.
type signalled string

func (s signalled) Error() string { return string(s) }

func (s signalled) Is(target error) bool { return target == context.Canceled }

func TestCompletion(t *testing.T) {
	for shell, want := range map[string]string{"bash": "__start_cvlab", "zsh": "#compdef cvlab", "fish": "complete -c cvlab"} {
		var out, errs bytes.Buffer
		if code := run([]string{"completion", shell}, nil, &out, &errs); code != 0 || !strings.Contains(out.String(), want) {
			t.Errorf("completion %s: exit code %d, %d bytes without %q, %s", shell, code, out.Len(), want, errs.String())
		}
	}
	var out, errs bytes.Buffer
	if code := run([]string{"__complete", "que"}, nil, &out, &errs); code != 0 || !strings.Contains(out.String(), "queue") {
		t.Errorf("completing que gives %q", out.String())
	}
}

// Wrong usage ends with 2 and says what would be right, before any server is asked.
func TestWrongUsage(t *testing.T) {
	clitest.AtHome(t)
	t.Setenv("CVLAB_DATA_DIR", t.TempDir()) // "up" makes it before it looks at its addresses
	t.Setenv("CVLAB_SERVER_URL", "http://127.0.0.1:1")
	for args, want := range map[string]string{
		"nonsense":                          "Unknown command",
		"list --all":                        "cvlab queue --all",
		"continue 3":                        "cvlab rerun ID --continue --set epochs=N",
		"extend 3 --epochs 9":               "cvlab rerun ID --continue --set epochs=N",
		"machine resume 3 --epochs 9":       "cvlab rerun 3 --continue --set epochs=N",
		"rerun 3 --max_iters 9":             "cvlab rerun 3 --continue --set max_iters=N",
		"rerun --sweep 3":                   "cvlab retry --sweep",
		"clean":                             "cvlab delete --mine --checkpoints",
		"project readers p bo":              "--add USER",
		"tensorboard 3":                     "tensorboard --logdir",
		"report 8-11 13":                    "cvlab table 17-20 -o report.md",
		"report create --runs 8":            "cvlab report save report.md",
		"diff 8-11":                         "cvlab table",
		"diff 8 9 10":                       "cvlab table",
		"note 3 good":                       "cvlab tag ID TAG",
		"get":                               "Missing run ID",
		"get 1 a b":                         `Unexpected argument "b"`,
		"get 1-2 a b":                       `Unexpected argument "b"`,
		"queu":                              "Did you mean queue?",
		"completion":                        "bash, zsh",
		"completion tcsh":                   "bash, zsh",
		"queue --server nonsense://":        "http://host:8000",
		"run --priority x -- true":          "low, normal",
		"priority 3 x":                      "low, normal",
		"run train.py":                      "cvlab run -- python train.py",
		"queue --nonsense":                  "--help",
		"queue 9-3":                         "range",
		"queue --status done":               "pending",
		"show":                              "Missing run ID. Usage: cvlab show ID",
		"show 1-2":                          "cvlab queue",
		"show 1 2":                          `Unexpected argument "2". Usage: cvlab show ID`,
		"why 0":                             "cvlab queue",
		"logs":                              "Missing run ID. Usage: cvlab logs ID",
		"ckpt":                              "done PATH",
		"ckpt rm":                           "Unknown command",
		"ckpt ls":                           "Unknown command",
		"ckpt done":                         "CVLAB_RUN_DIR",
		"run":                               "FILE.yaml",
		"run a.yaml b.yaml":                 "FILE.yaml",
		"run /nonexistent.yaml":             "no such file",
		"run --":                            "FILE.yaml",
		"run --env X -- true":               "KEY=VALUE",
		"run --after 0 -- true":             "Invalid run ID",
		"run --gpus two -- true":            "--help",
		"run --time-limit soon -- true":     "--help",
		"cancel":                            "Missing run IDs",
		"cancel --mine --user ana":          "cannot be combined",
		"cancel --all":                      "use --mine",
		"cancel --mine --text=":             "--text is empty",
		"tag 3 a b":                         "separated by commas",
		"tag 3 4":                           "Missing --add",
		"cancel 9-3":                        "range",
		"priority 3":                        "low, normal",
		"machine drain":                     "machine",
		"token create --uses 2":             "requires --join",
		"token create --join --user x":      "cannot be combined",
		"token create --user x --role king": "viewer",
		"token revoke":                      "cvlab token list",
		"dev --machines 0":                  "1 to 9",
		"join":                              "PEER",
		"install extra":                     "Unexpected argument",
		"login":                             "URL",
		"login ftp://x":                     "https://host:8000",
		"example --nonsense":                "usage",
		"logs 3 --attempt x":                "--help",
		"logs 3 --tail -3":                  "tail",
		"queue --limit 0":                   "limit",
		"run --gpus -1 -- true":             "gpus",
		"doctor a b":                        "PEER",
		"project show a b":                  "Usage: cvlab project show [NAME]",
		"priority high":                     "run IDs",
		"up --http nonsense":                "HOST:PORT",
		"run --retries -1 -- true":          "retries",
	} {
		t.Run(args, func(t *testing.T) {
			var out, errs bytes.Buffer
			code := run(strings.Fields(args), strings.NewReader(""), &out, &errs)
			if code != exitUsage || !strings.Contains(errs.String(), want) {
				t.Errorf("exit code %d, said %q; want %d and %q", code, errs.String(), exitUsage, want)
			}
			if out.Len() > 0 {
				t.Errorf("printed %q to stdout", out.String())
			}
		})
	}
}

func TestNoServer(t *testing.T) {
	needs.Slow(t)
	clitest.AtHome(t)
	t.Setenv("CVLAB_SERVER_URL", "http://127.0.0.1:1")
	var out, errs bytes.Buffer
	code := run([]string{"queue"}, strings.NewReader(""), &out, &errs)
	want := "cvlab: cannot reach a cvlab server at http://127.0.0.1:1: connection refused\n" +
		"On a GPU machine, start it with: cvlab up\nOn any other computer, sign in to your cluster: cvlab login https://MACHINE:8000\n" +
		"Learn more: cvlab help troubleshooting#cannot-reach-a-cvlab-server\n"
	if code != exitUnreachable || errs.String() != want {
		t.Errorf("exit code %d, said\n%swant %d and\n%s", code, errs.String(), exitUnreachable, want)
	}
}

// Somebody else's words in a message must not act on the terminal of who reads it.
func TestMessagesAreHarmless(t *testing.T) {
	clitest.AtHome(t)
	var out, errs bytes.Buffer
	if code := run([]string{"queue", "--\x1b]52;c;eA==\x07"}, nil, &out, &errs); code != exitUsage || strings.ContainsAny(errs.String(), "\x1b\x07") {
		t.Errorf("exit code %d, said %q", code, errs.String())
	}
}

// Every command and supervisor pays for what package variables compute, such as an error text that
// needs the message catalog.
func TestPackagesInitializeCheaply(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), testProgram.path, "version")
	cmd.Env = []string{"GODEBUG=inittrace=1"}
	out, err := cmd.CombinedOutput()
	packages := regexp.MustCompile(`init (\S+) .* (\d+) allocs`).FindAllStringSubmatch(string(out), -1)
	if err != nil || len(packages) == 0 {
		t.Fatalf("%v: %s", err, out)
	}
	for _, p := range packages {
		if n, _ := strconv.Atoi(p[2]); n > 5000 {
			t.Errorf("initializing %s takes %d allocations: use sync.OnceValue", p[1], n)
		}
	}
}
