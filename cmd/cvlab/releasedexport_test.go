//go:build full

package main

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// releasedRecord is the content of run.json.
type releasedRecord struct {
	Run     map[string]any `json:"run"`
	Project map[string]any `json:"project"`
	Parts   []struct {
		Dir string `json:"dir"`
	} `json:"parts"`
}

// The names in an export are spelled out here, so that a change to their constants fails the test.
func TestReleasedExportsImport(t *testing.T) {
	needs.Slow(t)
	forEachReleaseWith(t, "export.tar.*", func(t *testing.T, r release) {
		l := newLab(t, 1)
		m := l.machines[0]
		r.extract(t, "export", l.dir)
		dir := filepath.Join(l.dir, "export")
		records, err := fs.Glob(os.DirFS(dir), "*/*/run.json")
		if len(records) == 0 {
			t.Fatalf("the export has no runs: %v", err)
		}

		output := m.must("project", "import", dir, "--json")
		lines := decodeJSON[struct{ Runs []api.Imported }](t, []byte(output)).Runs
		if len(lines) != len(records) {
			t.Fatalf("the export has %d runs, and the import reports %s", len(records), output)
		}
		for _, line := range lines {
			// Release 18 recorded nothing about secrets. Other warnings would come first.
			restricted := strings.HasPrefix(line.Warning, "its export does not say where secrets are")
			complete := line.State == api.ImportNew && (line.Warning == "" || restricted)
			if !complete || !slices.Contains(records, line.Run+"/run.json") {
				t.Fatalf("the import reports %+v", line)
			}
			m.wantImported(line, os.DirFS(filepath.Join(dir, line.Run)))
		}

		// Another export shows what the cluster has stored of each run's code and environment.
		again := filepath.Join(l.dir, "again")
		m.must("project", "export", "--all", "-o", again)
		for _, line := range lines {
			want := l.sources(os.DirFS(filepath.Join(dir, line.Run)))
			got := l.sources(os.DirFS(filepath.Join(again, line.Run)))
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("the sources of %s differ (-want +got):\n%s", line.Run, diff)
			}
		}
	})
}

// wantImported compares an imported experiment with the directory of its run.
func (m *machine) wantImported(line api.Imported, dir fs.FS) {
	l := m.lab
	l.t.Helper()
	text, err := fs.ReadFile(dir, "run.json")
	l.must(err)
	record := decodeJSON[releasedRecord](l.t, text)
	dropUnimported(record.Run)
	m.holds(line.Run, record.Run, m.ask(api.QueuePath(line.Experiment, "")))
	m.holds("the project of "+line.Run, record.Project, m.projectSettings(line.Project))
	m.wantFiles(attemptFiles{line.Experiment, 1, l.importedFiles(record, dir)})
	if curves := l.readOptional(dir, "metrics.csv"); curves != "" {
		m.wantCurves(line.Experiment, curves)
	}
}

// notImported lists the fields of a run that an import leaves out or replaces, by the reason.
var notImported = map[string][]string{
	"describes its place in the former cluster": {
		"id", "index", "order", "priority", "sweep", "rerun_of", "created_at", "waited_seconds",
		"secrets", "resumable", "files_deleted", "disk_bytes", "continues",
	},
	"describes its machines": {
		"node", "node_id", "nodes", "gpus", "gpu_seconds", "idle_gpu_seconds", "work_dir",
	},
	"describes its attempts, which become one": {
		"attempt", "attempts", "restart", "timeline", "conditions", "requeued",
	},
	"is shown only for a generated name":       {"label"},
	"is replaced by the run's own config.yaml": {"config", "params"},
	"is imported as English text":              {"codes"},
}

// specNotImported lists the options of a submission that an import leaves out.
var specNotImported = []string{
	"after", "chosen_files", "env", "files", "gpu_memory", "inputs", "max_parallel", "options",
	"retries", "time_limit_s",
}

// dropUnimported reduces a run to the fields that an import must keep.
func dropUnimported(run map[string]any) {
	for _, names := range notImported {
		for _, name := range names {
			delete(run, name)
		}
	}
	deleteFields(run["spec"], specNotImported...)
	deleteFields(run["result"], "guessed") // a trial's goal was that of its search
}

// projectSettings returns a project with the fields that an export has for it.
func (m *machine) projectSettings(name string) map[string]any {
	project := m.ask("/api/projects/" + url.PathEscape(name)).(map[string]any)
	for _, p := range decodeJSON[api.ReadersAnswer](m.lab.t, m.fetch("/api/readers")).Projects {
		if p.Project == name {
			var readers []any
			for _, reader := range p.Readers {
				readers = append(readers, reader)
			}
			project["private"] = p.Private
			project["readers"] = readers
		}
	}
	return project
}

// importedFiles returns the attemptFiles.Files of an imported run. The run has one attempt, with
// the logs of all attempts, and with the files of earlier ones in .attempts.
func (l *lab) importedFiles(record releasedRecord, dir fs.FS) map[string]string {
	l.t.Helper()
	files := map[string]string{}
	logs := []string{}
	if config := l.readOptional(dir, "config.yaml"); config != "" {
		files["config.yaml"] = sha256Hex(config)
	}
	for _, part := range record.Parts {
		if log, err := fs.ReadFile(dir, path.Join(part.Dir, "log.txt")); err == nil {
			logs = append(logs, string(log))
		}
		target := "."
		if part.Dir != "." {
			target = "." + part.Dir
		}
		source := path.Join(part.Dir, "files")
		for name, content := range l.readTree(dir, source) {
			files[path.Join(target, strings.TrimPrefix(name, source))] = sha256Hex(content)
		}
		for name, to := range l.exportedLinks(dir, part.Dir) {
			link := path.Join(target, strings.TrimPrefix(name, "files/"))
			files[link] = "link to " + path.Join(path.Dir(link), to)
		}
	}
	if len(logs) > 0 {
		files[".cvlab/out.log"] = sha256Hex(strings.Join(logs, ""))
	}
	return files
}

// exportedLinks returns the targets of the links that a part's files.json lists, by path. Exports
// have that file from state version 19 on.
func (l *lab) exportedLinks(dir fs.FS, part string) map[string]string {
	l.t.Helper()
	text := l.readOptional(dir, path.Join(part, "files.json"))
	if text == "" {
		return nil
	}
	links := map[string]string{}
	for name, file := range decodeJSON[map[string]struct{ Link string }](l.t, []byte(text)) {
		if file.Link != "" {
			links[name] = file.Link
		}
	}
	return links
}

// commandHeading matches the comments in command.sh, which name the run's ID and variables.
var commandHeading = regexp.MustCompile(`^(#.*\n)+`)

// sources returns the files of an exported run that show what it ran, by path.
func (l *lab) sources(dir fs.FS) map[string]string {
	l.t.Helper()
	files := l.readTree(dir, "code")
	for _, name := range []string{"command.sh", "config.yaml", "packages.txt", "script.sh"} {
		files[name] = l.readOptional(dir, name)
	}
	files["command.sh"] = commandHeading.ReplaceAllString(files["command.sh"], "")
	return files
}

// readTree returns the content of the regular files below root, if that exists, by path.
func (l *lab) readTree(dir fs.FS, root string) map[string]string {
	l.t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(dir, root, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files[name] = l.readOptional(dir, name)
		}
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		l.must(err)
	}
	return files
}

// readOptional returns the content of a file, or "" if it does not exist.
func (l *lab) readOptional(dir fs.FS, name string) string {
	l.t.Helper()
	content, err := fs.ReadFile(dir, name)
	if !errors.Is(err, fs.ErrNotExist) {
		l.must(err)
	}
	return string(content)
}
