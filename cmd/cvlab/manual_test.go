//go:build full

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm/spec"
)

// manual is the directory that contains the manual's pages and a README.
const manual = "../../ui/docs"

// TestManual runs the examples in the manual. The words after the language of a fenced block
// specify how to test it; neither GitHub nor the web UI displays them:
//
//	```sh run              run it with bash, and expect exit code 0, or 3 for "run=3"
//	```text output         the expected output of the previous block: these lines in order,
//	                       possibly with others in between; … matches any text
//	```python file=a.py    write it to that file, for use by later blocks
//	```sh node=gpu2        a command that creates or joins a cluster: start a node with that name
//	                       and options, as a process instead of a service
//	```sh run on=gpu2      run it on that machine instead of the first
//	```sh run as=admin     run it as the administrator
//	```sh needs=docker     do not run it, because it needs what the test's lab does not have
//	```yaml settings       a settings file
//	```yaml other          YAML that cvlab does not read
//
// Each page gets its own lab: an empty directory ~/vision, in which its blocks run in order, and a
// node "gpu1" with two simulated GPUs, unless the page starts that node itself. Its first
// experiment therefore has ID 1. Configs run on the built-in example. http://127.0.0.1:8000 refers
// to that node. Pages that use Python are skipped if it is not installed. The tutorial runs on two
// machines with python3 but no python.
//
// All pages but the administrators' run as the member ana, and each of their shell blocks either
// runs or says what it needs.
//
// In all other blocks and in the text, commands and their flags must exist, and cvlab must accept
// the configs.
func TestManual(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	files, err := filepath.Glob(manual + "/en/*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("no pages: %v", err)
	}
	for _, file := range append(files, "../../README.md") {
		topic := strings.TrimSuffix(filepath.Base(file), ".md")
		t.Run(topic, func(t *testing.T) {
			t.Parallel()
			forMembers := topic != "README" && !slices.Contains(adminTopics(t), topic)
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			page := string(text)
			checkSpans(t, page)
			all := blocks(page)
			for _, b := range all {
				b.check(t)
				accountedFor := b.has("run") || b.has("node") || b.has("file") || b.has("needs")
				if forMembers && b.language() == "sh" && !accountedFor {
					t.Errorf("line %d: mark the example with run, or with what it needs", b.line)
				}
			}
			if slices.ContainsFunc(all, func(b block) bool { return b.has("run") }) {
				runPage(t, all, forMembers, topic == "tutorial")
			}
		})
	}
}

// adminTopics returns the pages that the table of contents lists for administrators.
func adminTopics(t *testing.T) []string {
	t.Helper()
	data, err := os.ReadFile(manual + "/contents.json")
	if err != nil {
		t.Fatal(err)
	}
	var groups []struct {
		Title  string   `json:"en"`
		Topics []string `json:"topics"`
	}
	if err := json.Unmarshal(data, &groups); err != nil {
		t.Fatal(err)
	}
	for _, group := range groups {
		if group.Title == "For administrators" {
			return group.Topics
		}
	}
	t.Fatal("the table of contents has no pages for administrators")
	return nil
}

// A Korean page shows the same examples as the English one, apart from their comments, and the
// commands in its text exist.
func TestManualInKorean(t *testing.T) {
	files, err := filepath.Glob(manual + "/ko/*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("no pages: %v", err)
	}
	for _, file := range files {
		korean, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		english, err := os.ReadFile(filepath.Join(manual, "en", filepath.Base(file)))
		if err != nil {
			t.Error(err)
			continue
		}
		t.Run(filepath.Base(file), func(t *testing.T) { checkSpans(t, string(korean)) })
		want, got := blocks(string(english)), blocks(string(korean))
		if len(want) != len(got) {
			t.Errorf("%s has %d blocks, the English page %d", file, len(got), len(want))
			continue
		}
		for i := range want {
			if want[i].info != got[i].info || want[i].withoutComments() != got[i].withoutComments() {
				t.Errorf("%s:%d: not the example of the English page, line %d", file, got[i].line, want[i].line)
			}
		}
	}
}

// block is a fenced block of a page: its line number, info string and text.
type block struct {
	line       int
	info, text string
}

func blocks(page string) []block {
	var all []block
	open := false
	for i, line := range strings.SplitAfter(page, "\n") {
		info, fence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case fence && !open:
			all = append(all, block{line: i + 1, info: info})
			open = true
		case fence:
			open = false
		case open:
			all[len(all)-1].text += line
		}
	}
	return all
}

func (b block) language() string { return strings.Split(b.info, " ")[0] }

func (b block) has(mark string) bool { _, has := b.mark(mark); return has }

// mark looks for a word in the info string after the language, and returns the value after "=".
func (b block) mark(name string) (value string, has bool) {
	for _, w := range strings.Fields(b.info)[min(1, len(strings.Fields(b.info))):] {
		if key, value, _ := strings.Cut(w, "="); key == name {
			return value, true
		}
	}
	return "", false
}

var comment = regexp.MustCompile(`(?m)(^|\s+)#.*$`)

func (b block) withoutComments() string {
	if b.language() == "" || b.language() == "text" {
		return b.text
	}
	return comment.ReplaceAllString(b.text, "")
}

// check validates a block that is not run.
func (b block) check(t *testing.T) {
	t.Helper()
	var err error
	switch {
	case b.language() == "sh":
		for line := range strings.Lines(strings.ReplaceAll(b.withoutComments(), "\\\n", " ")) {
			if e := checkCommand(line); e != nil {
				err = e
			}
		}
	case b.language() == "yaml" && b.has("settings"):
		d := yaml.NewDecoder(strings.NewReader(b.text))
		d.KnownFields(true)
		err = d.Decode(new(config.Settings))
	case b.language() == "yaml" && !b.has("other"):
		_, err = spec.Make(spec.Request{Config: b.text}, nil)
	}
	if err != nil {
		t.Errorf("line %d: %v", b.line, err)
	}
}

var inline = regexp.MustCompile("`([^`\n]+)`")

// checkSpans validates the commands and cvlab: blocks in inline code.
func checkSpans(t *testing.T, page string) {
	t.Helper()
	fenced := false
	for i, line := range strings.Split(page, "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			fenced = !fenced
			continue
		}
		if fenced {
			continue
		}
		for _, s := range inline.FindAllStringSubmatch(line, -1) {
			err := checkCommand(s[1])
			if options, is := strings.CutPrefix(s[1], "cvlab: {"); is {
				// Some options require a custom command.
				if _, err = spec.Make(spec.Request{Config: s[1]}, nil); err != nil {
					_, err = spec.Make(spec.Request{Config: "cvlab: {command: x, " + options}, nil)
				}
			}
			if err != nil {
				t.Errorf("line %d: %v", i+1, err)
			}
		}
	}
}

// python3Only returns a directory with the system's programs, but no command "python", as on a new
// Debian or Ubuntu machine.
func (l *lab) python3Only() string {
	python, err := exec.LookPath(needs.Python(l.t, "json"))
	l.must(err)
	bin := filepath.Join(l.dir, "bin")
	l.must(os.Mkdir(bin, 0o755))
	l.must(os.Symlink(python, filepath.Join(bin, "python3")))
	for _, dir := range []string{"/usr/bin", "/bin"} {
		programs, _ := os.ReadDir(dir) // one of them may be missing
		for _, p := range programs {
			if !strings.HasPrefix(p.Name(), "python") {
				_ = os.Symlink(filepath.Join(dir, p.Name()), filepath.Join(bin, p.Name())) // both may have it
			}
		}
	}
	return bin
}

// runPage runs the blocks of a page. A newcomer has no Python environment.
func runPage(t *testing.T, page []block, asMember, newcomer bool) {
	l := &lab{t: t, dir: t.TempDir()}
	t.Cleanup(l.end)
	home := filepath.Join(l.dir, "home")
	dir := filepath.Join(home, "vision")
	l.must(os.MkdirAll(dir, 0o700))
	env := append(processes.Environment(), "HOME="+home, "XDG_CONFIG_HOME="+home+"/.config", "XDG_DATA_HOME="+home+"/.local/share", "XDG_CACHE_HOME="+home+"/.cache")
	path := filepath.Dir(testProgram.path) + ":" + os.Getenv("PATH")
	if newcomer {
		path = filepath.Dir(testProgram.path) + ":" + l.python3Only()
	} else if slices.ContainsFunc(page, func(b block) bool {
		return (b.has("run") || b.has("file")) && strings.Contains(b.info+b.text, "python")
	}) {
		venv := filepath.Join(l.dir, "venv") // provides the usual command name, python
		modules := "json"
		if slices.ContainsFunc(page, func(b block) bool { return b.has("file") && strings.Contains(b.text, "import requests") }) {
			modules = "requests"
		}
		if out, err := exec.Command(needs.Python(t, modules), "-m", "venv", "--without-pip", "--system-site-packages", venv).CombinedOutput(); err != nil {
			t.Fatalf("make a Python environment: %v %s", err, out)
		}
		env = append(env, "VIRTUAL_ENV="+venv)
		path = venv + "/bin:" + path
	}
	env = append(env, "PATH="+path)
	l.env = env
	if !slices.ContainsFunc(page, func(b block) bool { return b.has("node") }) {
		l.startNode("gpu1", "cvlab up")
	}
	if newcomer {
		l.startNode("gpu2", "cvlab join")
	}
	var printed, memberToken string
	for _, b := range page {
		if name, is := b.mark("node"); is {
			l.startNode(name, b.withoutComments())
		}
		if name, is := b.mark("file"); is {
			l.must(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
			l.must(os.WriteFile(filepath.Join(dir, name), []byte(b.text), 0o644))
		}
		if code, is := b.mark("run"); is {
			want, _ := strconv.Atoi(code)
			on, _ := b.mark("on")
			if asMember && memberToken == "" {
				memberToken = l.machines[0].token("ana", "member")
			}
			token := memberToken
			if role, _ := b.mark("as"); role == "admin" {
				token = ""
			}
			var got int
			if printed, got = l.runBlock(dir, on, token, b.text); got != want {
				t.Fatalf("line %d: exit code %d, want %d\n%s%s", b.line, got, want, b.text, printed)
			}
		}
		if b.has("output") && !l.t.Failed() {
			if missing := missingLine(b.text, printed); missing != "" {
				t.Errorf("line %d: %q is not in the output, or not in this order:\n%s", b.line, missing, printed)
			}
		}
	}
}

// startNode starts a node with the command in a block of the manual.
func (l *lab) startNode(name, text string) {
	l.t.Helper()
	args := []string{"--sim-gpus", "2", "--cpu-slots", "4", "--kit-command", "cvlab example"}
	// The options follow the last word of the command, which may be the line that "install" prints.
	_, options, _ := strings.Cut(text, "| ")
	words := strings.Fields(cmp.Or(options, text))
	if i := slices.IndexFunc(words, func(w string) bool { return len(w) > 2 && strings.HasPrefix(w, "--") }); i >= 0 {
		args = append(args, words[i:]...)
	}
	m := l.machine(name, args...)
	if !strings.Contains(text, "join") {
		m.start("up")
		m.waitLed()
		return
	}
	m.join(l.machines[0], l.joinToken(1, time.Hour))
	if len(l.machines) == 3 {
		l.waitVoters(3)
		const want = "the cluster tolerates the failure of any one machine"
		if got := l.machines[0].must("cluster"); !strings.Contains(got, want) {
			l.t.Errorf("cvlab cluster does not say %q:\n%s", want, got)
		}
	}
}

// runBlock runs a block with a token, or as the administrator if that is empty.
func (l *lab) runBlock(dir, on, token, text string) (printed string, code int) {
	l.t.Helper()
	i := max(0, slices.IndexFunc(l.machines, func(m *machine) bool { return m.Name == on }))
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", strings.ReplaceAll(text, "127.0.0.1:8000", l.machines[i].HTTP))
	cmd.Dir = dir
	cmd.Env = append(slices.Clone(l.env), "CVLAB_DATA_DIR="+l.machines[i].Dir)
	if token != "" {
		cmd.Env = append(cmd.Env, "CVLAB_TOKEN="+token)
	}
	cmd.WaitDelay = time.Second
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		l.t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// missingLine returns the first line of want that was not printed after the preceding ones.
func missingLine(want, printed string) string {
	lines := strings.Split(printed, "\n")
	for line := range strings.Lines(want) {
		words := strings.Fields(line)
		for i, w := range words {
			words[i] = strings.ReplaceAll(regexp.QuoteMeta(w), "…", ".*")
		}
		match := regexp.MustCompile(`^\s*` + strings.Join(words, `\s+`) + `\s*$`)
		at := slices.IndexFunc(lines, match.MatchString)
		if at < 0 {
			return strings.TrimSpace(line)
		}
		lines = lines[at+1:]
	}
	return ""
}
