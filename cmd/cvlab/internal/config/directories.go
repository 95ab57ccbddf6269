package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// DefaultProject is the project of runs that name none.
const DefaultProject = "default"

// DirectoryProjects maps directories to the projects that "cvlab project use" chose for them. It is
// stored next to the login. A file in the directory itself would change the shipped code, and
// whoever may write to a shared parent could redirect other users' runs with it.
type DirectoryProjects map[string]string

func directoryProjectsPath() (string, error) {
	path, err := LoginPath()
	return filepath.Join(filepath.Dir(path), "projects.yaml"), err
}

// LoadDirectoryProjects reads the user's choices. An unreadable file is an error, because ignoring
// it could send the runs of a private project to the public one.
func LoadDirectoryProjects() (DirectoryProjects, error) {
	var all DirectoryProjects
	path, err := directoryProjectsPath()
	if err != nil {
		return DirectoryProjects{}, nil //nolint:nilerr // a user without a home has chosen nothing
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || isOthersHome(err) {
		return DirectoryProjects{}, nil
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = yaml.Unmarshal(text, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("read the projects of your directories: %w; correct or delete %s", err, path)
	}
	if all == nil {
		all = DirectoryProjects{}
	}
	return all, nil
}

// isOthersHome reports whether an error of os.Stat means that $HOME is not this user's, as after
// su.
func isOthersHome(err error) bool { return errors.Is(err, fs.ErrPermission) }

// Of returns the project of an absolute path, and the nearest directory at or above it that chose
// one. Both are empty if the project is the default.
func (d DirectoryProjects) Of(dir string) (project, chosenIn string) {
	for d[dir] == "" && filepath.Dir(dir) != dir {
		dir = filepath.Dir(dir)
	}
	if d[dir] == "" || d[dir] == DefaultProject {
		return "", ""
	}
	return d[dir], dir
}

// Use chooses the project of a directory. The default is recorded only to override a parent's.
func (d DirectoryProjects) Use(dir, project string) {
	delete(d, dir)
	if inherited, _ := d.Of(dir); project != DefaultProject || inherited != "" {
		d[dir] = project
	}
}

// Save writes the choices.
func (d DirectoryProjects) Save() error {
	path, err := directoryProjectsPath()
	if err != nil {
		return err
	}
	if err := saveYAML(path, d); err != nil {
		return fmt.Errorf("save the project of this directory: %w; pass --project to each command instead", err)
	}
	return nil
}

// WorkingDirectory returns the current directory without symbolic links, so that all paths to it
// have the same project.
func WorkingDirectory() (string, error) {
	dir, err := os.Getwd()
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return "", fmt.Errorf("get the working directory: %w; change to a directory that exists", err)
	}
	return dir, nil
}

// CurrentProject returns DirectoryProjects.Of for the current directory.
func CurrentProject() (project, chosenIn string, err error) {
	all, err := LoadDirectoryProjects()
	if err != nil || len(all) == 0 {
		return "", "", err
	}
	dir, err := WorkingDirectory()
	if err != nil {
		return "", "", err
	}
	project, chosenIn = all.Of(dir)
	return project, chosenIn, nil
}
