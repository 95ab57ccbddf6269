package submit

import (
	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// useDirectoryProject submits to the project of the current directory, unless the request names
// one.
func (p *report) useDirectoryProject(r *api.AddRequest) error {
	if r.Project != "" {
		return nil
	}
	project, dir, err := config.CurrentProject()
	if err != nil || project == "" || configNamesProject(*r) {
		return err
	}
	r.Project = project
	p.use("project %s (set for %s)", project, dir)
	return nil
}

// configNamesProject reports whether a request's config, or one of its --set flags, has a project.
func configNamesProject(r api.AddRequest) bool {
	text := r.Config
	if made, err := spec.Make(spec.Request(r), nil); err == nil {
		if made.Spec.ProjectName() != config.DefaultProject {
			return true
		}
		text = made.Spec.Config
	}
	var keys struct{ Project any }
	_ = yaml.Unmarshal([]byte(text), &keys) // the server reports an invalid config
	return keys.Project != nil
}

// inProject returns the end of the line that announces a new run.
func (p *report) inProject(e api.Experiment) string {
	if e.Project == config.DefaultProject {
		return ""
	}
	return ", in project " + term.Plain(e.Project)
}
