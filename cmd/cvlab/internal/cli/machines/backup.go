package machines

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api/client"
)

// BackupCommand returns "cvlab admin backup".
func BackupCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up the cluster's state to a file",
		Long: `Write the replicated state to FILE, or to standard output if FILE is "-": runs with their
configs and results, projects, users, tokens and machines. The files of runs are not included;
they stay on the machines. Mail passwords and the credentials that cvlab recognizes in runs are left
out. Protect the backup all the same, because it has private projects and webhook addresses.`,
		Args: cli.ExactArgs(1, "file name, or - for standard output"),
		RunE: env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
			if args[0] == "-" {
				_, err := copyBackup(ctx, env.IO, c, env.Stdout)
				return err
			}
			v, err := saveBackup(ctx, env.IO, c, args[0])
			if err != nil {
				return err
			}
			_, name, _ := v.Cluster()
			count := 0
			for _, n := range v.Counts() {
				count += n
			}
			if err := env.Done(map[string]any{"file": args[0], "cluster": name, "experiments": count, "index": v.Index(), "time": v.Time()},
				"Wrote and verified %s (%s, cluster %s)", args[0], term.Count(count, "run"), name); err != nil {
				return err
			}
			env.Hint("If all machines are lost, restore it on a new one: cvlab admin restore %s", term.Plain(filepath.Base(args[0])))
			return nil
		}),
	}
}

// saveBackup lets the file appear when it is whole.
func saveBackup(ctx context.Context, ios *term.IO, c *client.Client, file string) (_ fsm.View, err error) {
	part, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".*") // only its owner may read it
	if err != nil {
		if path, ok := errors.AsType[*fs.PathError](err); ok {
			err = path.Err // the temporary name says nothing to anybody
		}
		return fsm.View{}, fmt.Errorf("write to %s: %w", filepath.Dir(file), err)
	}
	defer os.Remove(part.Name())
	v, err := copyBackup(ctx, ios, c, part)
	if err = errors.Join(err, part.Sync(), part.Close()); err != nil {
		return v, err
	}
	return v, atomicfile.Rename(part.Name(), file)
}

// copyBackup writes a backup and reads it as restore would.
func copyBackup(ctx context.Context, ios *term.IO, c *client.Client, to io.Writer) (fsm.View, error) {
	from, err := c.Backup(ctx)
	if err != nil {
		return fsm.View{}, err
	}
	defer from.Close()
	bar := term.NewTransfer(ios.Stderr, "Downloading the backup", 0)
	defer bar.Clear()
	state := fsm.New()
	if err := state.Restore(io.TeeReader(from, io.MultiWriter(to, bar))); err != nil {
		return fsm.View{}, fmt.Errorf("the backup is incomplete: %w", err)
	}
	return state.View(), nil
}
