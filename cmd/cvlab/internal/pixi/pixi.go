// Package pixi translates "pixi run" into commands that need only the project's installed
// environment. It asks pixi itself, which installs nothing in doing so.
package pixi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// Project is a pixi project with one of its environments. Empty fields are pixi's defaults, until a
// translated command sets them.
type Project struct {
	Manifest, Environment string
}

// ask runs a pixi command, decodes its output into out unless that is nil, and returns its
// messages. env is as in exec.Cmd.
func (p *Project) ask(ctx context.Context, env []string, out any, command string, args ...string) (string, error) {
	argv := append(strings.Fields(command), "--color=never")
	if p.Manifest != "" {
		argv = append(argv, "--manifest-path", p.Manifest)
	}
	var messages bytes.Buffer
	c := exec.CommandContext(ctx, cmp.Or(os.Getenv("PIXI_EXE"), "pixi"), append(argv, args...)...)
	c.Env = env
	c.Stderr = &messages
	data, err := c.Output()
	if err == nil && out != nil {
		err = json.Unmarshal(data, out)
	}
	if err != nil {
		return "", fmt.Errorf("pixi %s: %w: %s", command, err, strings.Join(strings.Fields(messages.String()), " "))
	}
	return messages.String(), nil
}

// Activation returns the variables that pixi sets for the environment. PATH has only what it adds.
func (p *Project) Activation(ctx context.Context) (map[string]string, error) {
	env := os.Environ()
	path := os.Getenv("PATH")
	if os.Getenv("PIXI_IN_SHELL") != "" { // pixi omits what is already set
		path = "/usr/bin:/bin"
		env = []string{"PATH=" + path, "HOME=" + os.Getenv("HOME"), "USER=" + os.Getenv("USER")}
	}
	var hook struct {
		Variables map[string]string `json:"environment_variables"`
	}
	hook.Variables = map[string]string{}
	_, err := p.ask(ctx, env, &hook, "shell-hook --json --as-is", "--environment", cmp.Or(p.Environment, "default"))
	hook.Variables["PATH"] = strings.Replace(hook.Variables["PATH"], ":"+path, "", 1)
	return hook.Variables, err
}

// task is an entry of pixi's list of tasks.
type task struct {
	Name, Description, Cwd string
	Env                    map[string]string
	Args                   []any
}

// tasks returns the tasks by environment and name. The environment "" has those of all.
func (p *Project) tasks(ctx context.Context) (map[[2]string]task, error) {
	var list []struct {
		Environment string
		Features    []struct{ Tasks []task }
	}
	_, err := p.ask(ctx, nil, &list, "task list --json")
	all := map[[2]string]task{}
	for _, e := range list {
		for _, feature := range slices.Backward(e.Features) { // the first takes precedence
			for _, t := range feature.Tasks {
				all[[2]string{e.Environment, t.Name}], all[[2]string{"", t.Name}] = t, t
			}
		}
	}
	return all, err
}

// use records the environment of a command.
func (p *Project) use(environment string) error {
	environment = cmp.Or(environment, os.Getenv("PIXI_ENVIRONMENT_NAME"), "default")
	if p.Environment != "" && p.Environment != environment {
		return fmt.Errorf("it uses the environments %s and %s; submit a run for each", p.Environment, environment)
	}
	p.Environment = environment
	return nil
}

// options reads the options of "pixi run", and returns the selected environment and the command.
func (p *Project) options(args []string) (environment string, skipDeps bool, command []string, err error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetInterspersed(false)
	flags.SetOutput(io.Discard)
	flags.StringVarP(&environment, "environment", "e", "", "")
	flags.StringVarP(&p.Manifest, "manifest-path", "m", p.Manifest, "")
	flags.BoolVar(&skipDeps, "skip-deps", false, "")
	flags.CountP("quiet", "q", "")
	flags.CountP("verbose", "v", "")
	for _, name := range []string{"frozen", "locked", "as-is", "no-install", "no-progress", "clean-env"} {
		flags.Bool(name, false, "")
	}
	err = flags.Parse(args)
	if err == nil && flags.NArg() == 0 {
		err = errors.New("pixi run has no command")
	}
	return environment, skipDeps, flags.Args(), err
}

// Translate returns the equivalent of "pixi run" with args: new words, followed by the last of
// args. Tasks need the variables of Activation.
func (p *Project) Translate(ctx context.Context, args []string) (words, rest []string, err error) {
	environment, skipDeps, command, err := p.options(args)
	if err != nil {
		return nil, nil, err
	}
	tasks, err := p.tasks(ctx)
	if err != nil {
		return nil, nil, err
	}
	main, isTask := tasks[[2]string{environment, command[0]}]
	if !isTask {
		if len(command) == 1 && strings.Contains(command[0], " ") {
			words = []string{"bash", "-c"}
		}
		return words, command, p.use(environment)
	}
	asked := command
	if len(main.Args) == 0 { // pixi would print them without quotes
		asked, rest = command[:1], command[1:]
	}
	if environment != "" {
		asked = append([]string{"--environment", environment}, asked...)
	}
	if skipDeps {
		asked = append([]string{"--skip-deps"}, asked...)
	}
	plan, err := p.ask(ctx, nil, nil, "run --dry-run --as-is", asked...)
	if err != nil {
		return nil, nil, err
	}
	heading := regexp.MustCompile(`(?m)^\S* ?Pixi task \((.+?)(?: in (\S+))?\): `)
	lines := heading.Split(plan, -1)[1:]
	if len(lines) == 0 {
		return nil, nil, fmt.Errorf("pixi does not show the commands of the task %s", main.Name)
	}
	script := ""
	for i, m := range heading.FindAllStringSubmatch(plan, -1) {
		if err := p.use(cmp.Or(m[2], environment)); err != nil {
			return nil, nil, err
		}
		if step := tasks[[2]string{p.Environment, m[1]}].script(lines[i]); i < len(lines)-1 {
			script += "(" + step + "\n) || exit; "
		} else {
			script += step
		}
	}
	if len(rest) > 0 {
		script += ` "$@"`
	}
	return []string{"bash", "-c", script, main.Name}, rest, nil
}

// script returns the shell commands of a task for which pixi has printed line.
func (t task) script(line string) string {
	script := `cd "$PIXI_PROJECT_ROOT" || exit; `
	if t.Cwd != "" {
		script += "cd " + cmdline.ShellWord(filepath.ToSlash(t.Cwd)) + " || exit; "
	}
	for _, name := range slices.Sorted(maps.Keys(t.Env)) {
		script += fmt.Sprintf(`export %s="%s"; `, name, t.Env[name]) // pixi expands the values too
	}
	return script + strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(line), ": ("+t.Description+")"))
}

// TranslateScript is Translate for each "pixi run" that begins a command of a shell script.
func (p *Project) TranslateScript(ctx context.Context, script string) (_ string, err error) {
	call := regexp.MustCompile(`(?m)((?:^|[;&|(])[ \t]*(?:(?:\w+=\S*|exec|time|do|then|srun(?: +[-\d]\S*)*) +)*)pixi +run +([^\n;&|<>()]*)`)
	script = call.ReplaceAllStringFunc(script, func(text string) string {
		m := call.FindStringSubmatch(text)
		args := strings.Fields(m[2])
		tail := m[2]
		words, rest, failed := p.Translate(ctx, args)
		replaced := args[:len(args)-len(rest)]
		for _, arg := range replaced {
			_, tail, _ = strings.Cut(tail, arg)
		}
		if len(words) == 0 && len(rest) > 0 { // the program may turn out to be a task
			replaced = args[:len(replaced)+1]
		}
		if text := strings.Join(replaced, " "); strings.ContainsAny(text, "$\"'`\\") {
			failed = cmp.Or(failed, fmt.Errorf("the meaning of %s depends on the shell; write it out", text))
		}
		err = cmp.Or(err, failed)
		return m[1] + strings.TrimLeft(cmdline.QuoteWords(words)+tail, " ")
	})
	return script, err
}
