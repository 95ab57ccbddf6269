package results

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"
	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec"
)

// usedProject is the JSON output of "project use".
type usedProject struct {
	Project string `json:"project"`
	// Directory is where the project was chosen. It is empty for the default.
	Directory string `json:"directory"`
}

func projectUseCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "use [NAME]",
		Short: "Set or show the project of the current directory",
		Long: `Make the current directory and its subdirectories remember a project.

New runs then go to that project, unless --project or the config names another one. "project show",
"project set" and "table" use it if you name no project. Commands such as queue, cancel and delete
are not affected. The choice applies only to you.`,
		Example: `  cvlab project use paper     # submit to the project paper from here
  cvlab project use           # show the project of this directory
  cvlab project use default   # forget it`,
		Args: cli.MaxArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return showUsedProject(env.IO)
			}
			return useProject(env.IO, norm.NFC.String(args[0]))
		},
	}
}

func showUsedProject(ios *term.IO) error {
	project, dir, err := config.CurrentProject()
	if err != nil {
		return err
	}
	used := usedProject{Project: cmp.Or(project, config.DefaultProject), Directory: dir}
	if err := ios.Done(used, "%s", used.Project); err != nil {
		return err
	}
	if project == "" {
		ios.Hint("Choose a project for this directory: cvlab project use NAME")
	} else {
		ios.Hint("Set for %s. Forget it: cvlab project use default", term.Plain(dir))
	}
	return nil
}

func useProject(ios *term.IO, project string) error {
	if project == "" {
		return exitcode.Usagef("The project's name is empty. To forget this directory's project: cvlab project use default")
	}
	request := spec.Request{Project: project}
	if err := request.Check(); err != nil {
		return exitcode.Usagef("%w", err)
	}
	dir, err := config.WorkingDirectory()
	if err != nil {
		return err
	}
	all, err := config.LoadDirectoryProjects()
	if err != nil {
		return err
	}
	all.Use(dir, project)
	if err := all.Save(); err != nil {
		return err
	}
	used := usedProject{Project: project}
	_, used.Directory = all.Of(dir)
	return ios.Done(used, "New runs from %s and its subdirectories go to project %s", dir, project)
}

// directoryProject returns the project of the current directory, or "". It tells the user, who has
// not named it.
func directoryProject(ios *term.IO) (string, error) {
	project, dir, err := config.CurrentProject()
	if project != "" && !ios.JSON {
		fmt.Fprintf(ios.Stderr, "Using project %s (set for %s)\n", term.Plain(project), term.Plain(dir))
	}
	return project, err
}

// withDirectoryProject returns args, or else the project of the current directory if it has one.
func withDirectoryProject(ios *term.IO, args []string) ([]string, error) {
	if len(args) > 0 {
		return args, nil
	}
	project, err := directoryProject(ios)
	if err != nil || project == "" {
		return nil, err
	}
	return []string{project}, nil
}
