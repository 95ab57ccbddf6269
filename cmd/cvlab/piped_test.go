package main

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aymanbagabas/go-udiff"
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/root"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

var recordPiped = flag.String("record-piped", "",
	"rewrite the output in testdata/piped with that of the release at this `commit`")

// A transcriptStep is a line of bash and its standard output. A transcript in testdata/piped is a
// series of steps that run against one new node. Each begins with a prompt:
//
//	$ COMMAND   runs once
//	? COMMAND   is safe to repeat, and runs until the node has caught up with the earlier steps
type transcriptStep struct{ prompt, command, output string }

// transcripts returns the steps of each transcript, by its path.
func transcripts(t *testing.T) map[string][]transcriptStep {
	t.Helper()
	paths, err := filepath.Glob("testdata/piped/*.txt")
	if len(paths) == 0 {
		t.Fatalf("found no transcripts: %v", err)
	}
	all := map[string][]transcriptStep{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var steps []transcriptStep
		for line := range strings.Lines(string(text)) {
			switch prompt, command, _ := strings.Cut(line, " "); {
			case prompt == "$" || prompt == "?":
				steps = append(steps, transcriptStep{prompt: prompt, command: strings.TrimSpace(command)})
			case len(steps) == 0:
				t.Fatalf("%s does not begin with a command", path)
			default:
				steps[len(steps)-1].output += line
			}
		}
		all[path] = steps
	}
	return all
}

// varying lists what differs between two runs of a transcript. A value that cannot be recognized by
// its form is masked by its own step.
var varying = []struct {
	pattern *regexp.Regexp
	mask    string
}{
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "<address>"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`), "<timestamp>"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d`), "<date>"},
	{regexp.MustCompile(`\b\d{4}-\d\d\b`), "<month>"},
	{regexp.MustCompile(`\d\d:\d\d:\d\d`), "<time>"},
	{regexp.MustCompile(`(tomorrow |[A-Z][a-z]{2} [A-Z][a-z]{2} \d+ |<date> )?\d\d:\d\d`), "<clock>"},
	{regexp.MustCompile(`\b(\d+h\d\dm|(\d+m)?[\d.]+s)\b`), "<duration>"},
	{regexp.MustCompile(`(?m)(  |recorded )now(  |$)`), "$1<duration> ago$2"},
	{regexp.MustCompile(`[\d.]+ GPU hours`), "<number> GPU hours"},
	{regexp.MustCompile(`\b(cvu|cvl|cvj1)_\w+`), "${1}_<secret>"},
	{regexp.MustCompile(`\b[a-z2-7]{26}\b`), "<id>"},
	{regexp.MustCompile(`(GPU-sim|node)-[a-z2-7]{8,}`), "$1-<id>"},
	{regexp.MustCompile(`\b[0-9a-f]{12}\b`), "<digest>"},
	// Only the answer is stable, not the explanation.
	{regexp.MustCompile(`(?m)^(resumable  +(yes|no))\b.*`), "$1"},
}

var (
	maskedValue = regexp.MustCompile(`<[a-z]+>`)
	columnGap   = regexp.MustCompile(`  +`)
)

// maskVarying masks the values that vary. Their widths vary too, so in a paragraph that has any,
// the gaps between columns are reduced to their minimum of two spaces.
func maskVarying(output string) string {
	for _, v := range varying {
		output = v.pattern.ReplaceAllString(output, v.mask)
	}
	paragraphs := strings.Split(output, "\n\n")
	for i, p := range paragraphs {
		if maskedValue.MatchString(p) {
			paragraphs[i] = columnGap.ReplaceAllString(p, "  ")
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

// stepPrelude defines the filters with which a step masks what depends on the machine or the build.
// A short run may end before its first measurement, so "unmeasured" drops the measurements. They
// also count toward the size of a run.
const stepPrelude = `set -o pipefail; mkdir -p ~/work; cd ~/work
unset $(compgen -e | grep -vxE 'CVLAB_.*|HOME|PATH|PWD|TZ|LC_ALL|PROVIDER') # a submission would record some
mask() { sed -E "s#$2#<$1>#g"; }
sizes() { mask size '[0-9.]+ ([KMGT]i)?B\b'; }
build() {
	version=$(cvlab version | cut -d' ' -f2)
	sed "s#$version#<version>#g" | mask platform 'linux/\w+' | mask go 'go1[^,]*'
}
unmeasured() { sed -E '/^(cpu|memory|I.O|system.jsonl) /d; s/, [0-9.]+ idle$//'; }
`

// piped returns the masked output of a step, followed by its exit code unless that is 0.
func (m *machine) piped(s transcriptStep) (stdout, stderr string) {
	l := m.lab
	home := filepath.Join(l.dir, "home")
	script := stepPrelude + "(" + s.command + "\n" + `) || echo "[exit $?]"`
	stdout, stderr = m.terminal(l.t, script, append([]string{"HOME=" + home}, l.env...)...)
	return maskVarying(strings.ReplaceAll(stdout, l.dir, "<dir>")), stderr
}

// serveDiscovery stands in for an identity provider.
func serveDiscovery(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"issuer": "%[1]s", "authorization_endpoint": "%[1]s/auth",
		"token_endpoint": "%[1]s/token", "jwks_uri": "%[1]s/keys"}`, "http://"+r.Host)
}

func TestPipedOutputStays(t *testing.T) {
	needs.Slow(t)
	needs.Root(t) // the output names the local user
	t.Parallel()
	for path, steps := range transcripts(t) {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			t.Parallel()
			provider := httptest.NewServer(http.HandlerFunc(serveDiscovery))
			t.Cleanup(provider.Close)
			env := []string{"TZ=UTC", "LC_ALL=C.UTF-8", "PROVIDER=" + provider.URL}
			if *recordPiped != "" {
				env = append(env, programVariable+releasedProgram(t, *recordPiped))
			}
			l := newLabWith(t, env, 1, "--cluster-name", "lab", "--sim-gpus", "2", "--cpu-slots", "4")
			m := l.machines[0]
			l.eventually(time.Minute, "the state to list root as an administrator", func() bool {
				return strings.Contains(m.must("token", "list"), "node-")
			})
			if *recordPiped != "" {
				l.must(os.WriteFile(path, m.recordTranscript(steps), 0o644))
			} else {
				m.replayTranscript(steps)
			}
		})
	}
}

func (m *machine) replayTranscript(steps []transcriptStep) {
	t := m.lab.t
	for _, s := range steps {
		var got, stderr string
		start := time.Now()
		m.lab.eventually(2*time.Minute, s.command, func() bool {
			got, stderr = m.piped(s)
			return got == s.output || s.prompt == "$" || t.Failed() || time.Since(start) > time.Minute
		})
		if got != s.output {
			t.Errorf("%s\n%s%s", s.command, udiff.Unified("released", "current", s.output, got), stderr)
		}
	}
}

func (m *machine) recordTranscript(steps []transcriptStep) (text []byte) {
	// There is no output to wait for yet, so readers wait out the node's slowest background work.
	const settle = 15 * time.Second
	changed := time.Now()
	for _, s := range steps {
		if s.prompt == "?" {
			time.Sleep(settle - time.Since(changed))
		}
		got, stderr := m.piped(s)
		if s.prompt == "$" {
			changed = time.Now()
		}
		if strings.Contains(got, "[exit ") {
			m.lab.t.Logf("%s\n%s", s.command, stderr)
		}
		text = fmt.Appendf(text, "%s %s\n%s", s.prompt, s.command, got)
	}
	return text
}

// withoutTranscript lists the commands that no transcript runs, by the reason.
var withoutTranscript = map[string][]string{
	"only prints help": {
		"admin", "ckpt", "dataset", "runs", "gpu", "machine", "notify", "project", "report",
		"secret", "token", "user", "view",
	},
	"is interactive or keeps running": {"dev", "forward", "join", "mcp", "shell", "top", "up"},
	"prints a document or a diagnosis": {
		"completion", "completion bash", "completion fish", "completion powershell",
		"completion zsh", "doctor", "example", "openapi", "stack",
	},
	"prints nothing":                      {"ckpt done"},
	"needs a receiver on another machine": {"notify test"},
	"sets up or repairs a machine": {
		"admin recover", "admin restore", "cluster raise", "install", "login", "machine kill-orphan",
		"machine leave", "machine remove", "machine reset-identity", "ssh-config", "uninstall",
		"user account",
	},
	"confirms with a sentence that has no value to parse": {"project use", "rename", "resumable clear", "user unblock"},
}

func TestEveryCommandHasATranscript(t *testing.T) {
	t.Parallel()
	top := root.New(&cli.Env{IO: &term.IO{Stdout: io.Discard, Stderr: io.Discard}})
	covered := []string{"cvlab"}
	for _, names := range withoutTranscript {
		for _, name := range names {
			covered = append(covered, "cvlab "+name)
		}
	}
	call := regexp.MustCompile(`\bcvlab((?: [a-z][a-z-]*)+)`)
	for _, steps := range transcripts(t) {
		for _, s := range steps {
			for _, match := range call.FindAllStringSubmatch(s.command, -1) {
				if c, _, err := top.Find(strings.Fields(match[1])); err == nil {
					covered = append(covered, help.Canonical(c))
				}
			}
		}
	}
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		if !c.Hidden && !slices.Contains(covered, help.Canonical(c)) {
			t.Errorf("add %s to a transcript in testdata/piped, or to withoutTranscript", c.CommandPath())
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(top)
}
