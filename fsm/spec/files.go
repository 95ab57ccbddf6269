package spec

import (
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// maxFiles is the maximum number of files from earlier runs that one experiment may name.
const maxFiles = 100

// readFiles parses a map such as {init.pt: 17/checkpoints/latest.pt}. An entry replaces an earlier
// one with the same destination.
func readFiles(b *block, v *value) error {
	said, err := texts(v)
	if err != nil {
		return err
	}
	if len(v.pairs) > maxFiles {
		return message.Err("config.too_many_files", "count", len(v.pairs), "limit", maxFiles)
	}
	files := slices.Clone(b.spec.Files)
	for _, p := range v.pairs {
		f, err := earlierFile(p.key.Value, said[p.key.Value])
		if err != nil {
			return err
		}
		files = slices.DeleteFunc(files, func(o fsm.EarlierFile) bool { return o.Name == f.Name })
		files = append(files, f)
	}
	b.spec.Files = files
	return nil
}

func earlierFile(name, from string) (fsm.EarlierFile, error) {
	name = strings.TrimSuffix(strings.TrimPrefix(name, "./"), "/")
	if !fs.ValidPath(name) || name == "." || hasControl(name) || slices.Contains([]string{ConfigFile, JSONFile}, name) {
		return fsm.EarlierFile{}, message.Err("config.invalid_file_name", "value", quote(name))
	}
	number, path, _ := strings.Cut(from, "/")
	run, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimSpace(number), "#"), 10, 63)
	path = strings.TrimSuffix(path, "/")
	if err != nil || run == 0 || !fs.ValidPath(path) || path == "." || hasControl(path) {
		return fsm.EarlierFile{}, message.Err("config.not_earlier_file", "value", quote(from))
	}
	return fsm.EarlierFile{Name: name, Experiment: run, Path: path}, nil
}

// FilesOf maps the destination of each file from an earlier run to its RUN/PATH.
func FilesOf(s *fsm.Spec) map[string]string {
	files := map[string]string{}
	for _, f := range s.Files {
		files[f.Name] = fmt.Sprintf("%d/%s", f.Experiment, f.Path)
	}
	return files
}
