package submit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/sshconfig"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm/spec"
)

type sshConfigFlags struct {
	request       spec.Request
	hasOptions    bool // whether a flag has set a field of request
	host, file    string
	print, remove bool
}

func sshConfigCommand(env *cli.Env) *cobra.Command {
	f := &sshConfigFlags{}
	c := &cobra.Command{
		Use:   "ssh-config [flags]",
		Short: "Set up ssh, scp, rsync and editors to reach runs",
		Long: `Add a section to ~/.ssh/config that makes these hosts reachable through any machine, with your cvlab
login instead of an SSH key:

  17.cvlab         active run 17
  17-rank1.cvlab   the second machine of multi-machine run 17
  dev.cvlab        your interactive run, which is queued if you have none

Options such as --gpus describe the run that dev.cvlab queues, and replace those that you set
earlier. The rest of the file is left unchanged.`,
		Example: `  cvlab ssh-config --gpus 1 --time-limit 8h   # then: ssh dev.cvlab
  cvlab ssh-config --host big --gpus 4        # add big.cvlab
  cvlab ssh-config --remove                   # remove the section`,
		Args: cli.NoArgs,
	}
	flags := c.Flags()
	options := pflag.NewFlagSet("", pflag.ContinueOnError)
	optionFlags(env, options, &f.request)
	// The other options describe batch runs, or uploads from the current directory.
	offered := []string{
		"gpus", "gpu-memory", "cpus", "memory", "device", "where", "time-limit", "idle-limit", "project", "priority",
		"python", "image", "env", "dataset", "local-data",
	}
	options.VisitAll(func(option *pflag.Flag) {
		if slices.Contains(offered, option.Name) {
			flags.AddFlag(option)
		}
	})
	flags.StringVar(&f.host, "host", "", "name of the host that queues a run (default dev)")
	flags.StringVar(&f.file, "ssh-file", "", "SSH configuration to update (default ~/.ssh/config)")
	flags.BoolVar(&f.print, "print", false, "print the section instead of writing it to the SSH configuration")
	flags.BoolVar(&f.remove, "remove", false, "remove the section, or with --host only that host")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		f.hasOptions = slices.ContainsFunc(offered, flags.Changed)
		if f.remove && f.hasOptions {
			return cli.UsageError(cmd, "--remove cannot be combined with options of a run")
		}
		return configureSSH(cmd.Context(), env, f)
	}
	return c
}

func configureSSH(ctx context.Context, env *cli.Env, f *sshConfigFlags) error {
	host, ok := sshconfig.Name(cmp.Or(f.host, sshconfig.DefaultHost))
	if !ok {
		return exitcode.Usagef("Invalid --host %q: expected a letter followed by up to 39 letters, digits, - or _", f.host)
	}
	path, err := sshHostsPath()
	if err != nil {
		return err
	}
	hosts := sshconfig.Hosts{}
	section := ""
	if !f.remove || f.host != "" {
		if hosts, err = sshconfig.LoadHosts(path); err != nil {
			return err
		}
		if err := changeHost(ctx, env, f, hosts, host); err != nil {
			return err
		}
		proxy, err := proxyCommand(env)
		if err != nil {
			return err
		}
		if section, err = sshconfig.Section(runtime.GOOS, proxy, slices.Sorted(maps.Keys(hosts))); err != nil {
			return err
		}
	}
	if err := hosts.Save(path); err != nil {
		return err
	}
	if f.print {
		_, err := fmt.Fprint(env.Stdout, section)
		return err
	}
	return writeSSHConfig(env, f, section, host, hosts)
}

// changeHost applies the flags to one named host.
func changeHost(ctx context.Context, env *cli.Env, f *sshConfigFlags, hosts sshconfig.Hosts, host string) error {
	_, exists := hosts[host]
	switch {
	case f.remove && !exists:
		return exitcode.Usagef("There is no host %s. List the hosts with: cvlab ssh-config --print", host)
	case f.remove:
		delete(hosts, host)
		return nil
	case f.hasOptions || !exists:
		if err := f.request.Check(); err != nil {
			return exitcode.Usagef("%w", err)
		}
		hosts[host] = f.request
	}
	// Check the login and the options now, because editors hide the proxy's errors.
	c, err := env.Connect()
	if err != nil {
		return err
	}
	preview, err := c.Preview(ctx, hostRequest(host, hosts[host]))
	if err != nil {
		return err
	}
	display.PrintWarnings(env.IO, preview.Warnings)
	for _, name := range []string{"CVLAB_SERVER_URL", "CVLAB_TOKEN", "CVLAB_TOKEN_FILE", "CVLAB_DATA_DIR"} {
		if os.Getenv(name) != "" {
			_, _ = fmt.Fprintf(env.Stderr, "Note: an editor may not inherit %s. To save a login that it can use, run: cvlab login URL\n", name)
			break
		}
	}
	return nil
}

func writeSSHConfig(env *cli.Env, f *sshConfigFlags, section, host string, hosts sshconfig.Hosts) error {
	file := f.file
	if file == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return fmt.Errorf("%w\nName the SSH configuration with --ssh-file", err)
		}
		file = filepath.Join(home, ".ssh", "config")
	}
	changed, err := sshconfig.Update(file, section)
	if err != nil {
		return fmt.Errorf("update the SSH configuration: %w\nTo edit it yourself, print the section with: cvlab ssh-config --print", err)
	}
	text := file + " is up to date"
	if changed {
		text = "Updated " + file
	}
	if !f.remove {
		text += "\nQueue an interactive run, or return to it: ssh " + host
		text += "\nEnter an active run, such as 17: ssh 17" + sshconfig.Suffix
	}
	return env.DoneLines(struct {
		File    string   `json:"file"`
		Changed bool     `json:"changed"`
		Hosts   []string `json:"hosts"`
	}{file, changed, append([]string{}, slices.Sorted(maps.Keys(hosts))...)}, text)
}

// proxyCommand returns the command that ssh runs, without the host name. Its paths are absolute,
// because editors start ssh with their own PATH and directory.
func proxyCommand(env *cli.Env) ([]string, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the cvlab binary: %w", err)
	}
	// Prefer a link on the PATH, which a package manager keeps valid across upgrades.
	if link, err := exec.LookPath("cvlab"); err == nil && fsutil.SameFile(link, program) {
		program = link
	}
	argv := []string{program, "ssh-proxy"}
	if env.Server != "" {
		argv = append(argv, "--server", env.Server)
	}
	if env.Data != "" {
		dir, err := filepath.Abs(env.Data)
		if err != nil {
			return nil, fmt.Errorf("find the data directory: %w", err)
		}
		argv = append(argv, "--data", dir)
	}
	return argv, nil
}

// sshHostsPath returns the file of the named hosts, which is next to the login.
func sshHostsPath() (string, error) {
	login, err := config.LoginPath()
	return filepath.Join(filepath.Dir(login), "ssh-hosts.json"), err
}
