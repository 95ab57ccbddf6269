package main

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/root"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

//go:generate go test -run TestReference . -update-reference

var updateReference = flag.Bool("update-reference", false, "write the reference pages of the manual")

// The manual's reference pages are generated from the tables of options, settings and commands.
func TestReference(t *testing.T) {
	for page, text := range map[string]string{
		"en/options.md": optionsPage(message.English), "ko/options.md": optionsPage(message.Korean),
		"en/settings.md": settingsPage(message.English), "ko/settings.md": settingsPage(message.Korean),
		"en/commands.md": commandsPage(),
	} {
		file := filepath.Join("../../ui/docs", page)
		if *updateReference {
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		have, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(string(have), text); diff != "" {
			t.Errorf("%s is stale; run: go generate ./cmd/cvlab\n%s", file, diff)
		}
	}
}

// markdownTable writes a Markdown table.
func markdownTable(b *strings.Builder, head []string, rows [][]string) {
	rule := make([]string, len(head))
	for i := range rule {
		rule[i] = "---"
	}
	for _, row := range append([][]string{head, rule}, rows...) {
		for _, cell := range row {
			b.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		b.WriteString("|\n")
	}
}

func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

func optionsPage(l message.Language) string {
	var b strings.Builder
	head := []string{"Option", "Config key", "Flag", "Description", "Values"}
	if l == message.Korean {
		head = []string{"옵션", "Config", "플래그", "하는 일", "값"}
		b.WriteString("# 제출 옵션\n\n`cvlab run`과 `cvlab rerun`의 플래그, Config의 키, REST의 `POST /api/queue/add`와 `POST /api/queue/ID/rerun` 본문 필드입니다. REST 필드의 이름은 옵션 이름과 같습니다.\n" +
			"플래그와 REST 필드가 Config보다 우선합니다. Config에는 `cvlab: {priority: high, retries: 2}`처럼 씁니다.\n\n")
	} else {
		b.WriteString("# Submission options\n\nEach option is a flag of `cvlab run` and `cvlab rerun`, a config key, and a field in the request body of `POST /api/queue/add` and `POST /api/queue/ID/rerun`. The field has the same name as the option.\n" +
			"Flags and REST fields override the config. In a config, options go in the `cvlab` block: `cvlab: {priority: high, retries: 2}`.\n\n")
	}
	var rows [][]string
	for _, o := range spec.Options() {
		dashes := ""
		if o.Flag != "" {
			dashes = "--" + o.Flag
		}
		rows = append(rows, []string{code(o.Key), code(o.Config), code(dashes), o.Meaning().In(l), o.Values.In(l)})
	}
	markdownTable(&b, head, rows)
	return b.String()
}

func TestEachSettingHasAText(t *testing.T) {
	en, err := message.Source(message.English)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range (&config.Settings{}).Table() {
		if en[s.Meaning().Code()] == "" {
			t.Errorf("add %s to fsm/message/en/setting.json and ko/setting.json", s.Meaning().Code())
		}
	}
}

func settingsPage(l message.Language) string {
	var b strings.Builder
	head := []string{"Key in cvlab.yaml", "Flag", "Environment variable", "Description"}
	if l == message.Korean {
		head = []string{"cvlab.yaml의 키", "플래그", "환경 변수", "하는 일"}
		b.WriteString("# 머신 설정\n\n`cvlab up`, `cvlab join`, `cvlab install`의 플래그이자 `/etc/cvlab/cvlab.yaml`과 `~/.config/cvlab/cvlab.yaml`의 키입니다. 플래그가 환경 변수보다, 환경 변수가 파일보다 우선하며, 사용자의 파일이 `/etc`의 파일보다 우선합니다.\n" +
			"`cvlab install`은 받은 플래그를 systemd 유닛에 적어 둡니다. 파일을 바꾸면 cvlab을 다시 시작해야 적용됩니다.\n\n")
	} else {
		b.WriteString("# Machine settings\n\nSettings are flags of `cvlab up`, `cvlab join` and `cvlab install`, and keys in `/etc/cvlab/cvlab.yaml` and `~/.config/cvlab/cvlab.yaml`. Flags override environment variables, variables override the files, and the user's file overrides the one in `/etc`.\n" +
			"`cvlab install` writes its flags into the systemd unit. Changes to a file take effect when cvlab restarts.\n\n")
	}
	var rows [][]string
	for _, s := range (&config.Settings{}).Table() {
		dashes := ""
		if s.Flag != "" {
			dashes = "--" + s.Flag
		}
		rows = append(rows, []string{code(s.Key), code(dashes), code(s.Variable), s.Meaning().In(l)})
	}
	markdownTable(&b, head, rows)
	if l == message.Korean {
		b.WriteString("\n점이 있는 키는 중첩해서 쓰고, 여러 개인 값은 이름과 함께 씁니다.\n")
	} else {
		b.WriteString("\nKeys with a dot are nested, and settings with several values are written as maps:\n")
	}
	b.WriteString("\n```yaml settings\nhttp: \":8000\"\narchive_size: 500GiB\nlabels: {room: b12, rack: 3}\nkit: {dir: /srv/cvlab-kit}\n```\n")
	return b.String()
}

func commandsPage() string {
	var b strings.Builder
	b.WriteString("# Commands\n\nEvery command also accepts `--json`, `--server`, and `--data DIR`, which selects the cvlab service on that data directory. `cvlab COMMAND -h` prints the everyday flags, and `--help` all of them, with examples. `cvlab --version` prints the version.\n\n" +
		"A run's `ID` may also be its name; see [Selecting runs](selecting.md#ids-and-names). `cvlab ls` is short for `cvlab queue`.\n")
	tree := root.New(&cli.Env{IO: &term.IO{}})
	for _, c := range allCommands(tree) {
		if !c.HasParent() || c.Parent().Name() == "completion" {
			continue
		}
		own, shared := splitFlags(c)
		if c.Parent().HasParent() && len(c.Aliases) > 0 {
			shared += " Its short name is " + code(c.Aliases[0]) + "."
		}
		b.WriteString("\n## " + c.CommandPath() + "\n\n" + c.Short + "." + shared + "\n\n```text\n" + help.Reference(c, own, 100) + "```\n")
	}
	return b.String()
}

// splitFlags returns the flags that the reference describes under c, and a sentence that names
// those that it describes under run or up.
func splitFlags(c *cobra.Command) (own *pflag.FlagSet, shared string) {
	name := map[string]string{
		"rerun": "run", "retry": "run", "shell": "run", "ssh-config": "run", "join": "up", "install": "up",
	}[c.Name()]
	if name == "" {
		return c.NonInheritedFlags(), ""
	}
	base, _, _ := c.Root().Find([]string{name})
	own = pflag.NewFlagSet("", pflag.ContinueOnError)
	var same, missing []string
	c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		// rerun's descriptions omit the defaults.
		if other := base.Flag(f.Name); other == nil || !strings.HasPrefix(other.Usage, f.Usage) {
			own.AddFlag(f)
		} else if !f.Hidden {
			same = append(same, code("--"+f.Name))
		}
	})
	base.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		if mine := c.Flag(f.Name); !f.Hidden && (mine == nil || mine.Hidden) {
			missing = append(missing, code("--"+f.Name))
		}
	})
	link := "[`cvlab " + name + "`](#cvlab-" + name + ")"
	switch {
	case len(missing) == 0:
		return own, " It also has the flags of " + link + "."
	case len(missing) < len(same):
		return own, " It also has the flags of " + link + ", except " + strings.Join(missing, ", ") + "."
	}
	return own, " It also has these flags of " + link + ": " + strings.Join(same, ", ") + "."
}

// allCommands returns c and all visible commands below it.
func allCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		if !sub.Hidden {
			all = append(all, allCommands(sub)...)
		}
	}
	return all
}
