package ship

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// maxConverted is the size of the largest script that is converted.
const maxConverted = 4 << 20

// scriptConverter replaces scripts that were saved on Windows with copies that Linux can run.
type scriptConverter struct {
	s *Snapshot
	// sourced and executed hold the base names of the files that a shell reads, and of those that
	// are started as programs.
	sourced, executed map[string]bool
	// sources and executes find such files in shell commands.
	sources, executes, shebang *regexp.Regexp
	shell                      map[string]bool // by path
}

// convertScripts ships converted copies of scripts with CRLF line endings or a byte order mark, and
// marks scripts that are run as programs as executable. The user's files are not changed.
func (s *Snapshot) convertScripts(ctx context.Context, mentioned []string) error {
	c := scriptConverter{
		s: s, sourced: map[string]bool{}, executed: map[string]bool{}, shell: map[string]bool{},
		sources:  regexp.MustCompile(`(?:^|[\s;&|(])(?:source|\.|(?:ba|da|z|k)?sh(?: +-\w+)*) +((?:\$\([^)\n]*\)|[^\s;&|)])+)`),
		executes: regexp.MustCompile(`[\w.})"]/[^\s;&|)"']+`),
		shebang:  regexp.MustCompile(`^(\x{feff})?#![^\n]*\b(ba|da|z|k)?sh\b`),
	}
	c.scan(strings.Join(mentioned, " "))
	// The first pass finds the files that scripts name, which may be scripts of any name.
	for _, f := range s.Files {
		if text := c.read(f); c.shell[f.Path] {
			c.scan(string(text))
		}
	}
	var converted, marked []string
	for i := range s.Files {
		f := &s.Files[i]
		saved := c.read(*f)
		if saved == nil {
			continue
		}
		text := c.convert(f.Path, saved)
		changed := !bytes.Equal(text, saved)
		if changed {
			if err := s.replace(ctx, f, text); err != nil {
				return fmt.Errorf("convert the line endings of %s: %w", f.Path, err)
			}
			converted = append(converted, f.Path)
		}
		if !f.Executable && bytes.HasPrefix(text, []byte("#!")) && (changed || c.executed[path.Base(f.Path)]) {
			f.Executable = true
			marked = append(marked, f.Path)
		}
	}
	if len(converted) > 0 {
		s.note("converted Windows line endings or byte order marks in the uploaded copy of %s; your files are unchanged", List(converted))
	}
	if len(marked) > 0 {
		s.note("marked the uploaded copy of %s as executable", List(marked))
	}
	return ctx.Err()
}

func (c *scriptConverter) scan(commands string) {
	for _, m := range c.sources.FindAllStringSubmatch(commands, -1) {
		c.sourced[path.Base(strings.Trim(m[1], `"'`))] = true
	}
	for _, name := range c.executes.FindAllString(commands, -1) {
		c.executed[path.Base(name)] = true
	}
}

// read returns the content of a script and records whether a shell reads it. It returns nil for
// other files.
func (c *scriptConverter) read(f api.CodeFile) []byte {
	name := path.Base(f.Path)
	ext := path.Ext(f.Path)
	shell := (c.sourced[name] && ext != ".py") || slices.Contains([]string{".sh", ".bash", ".zsh", ".sbatch", ".slurm", ".mk"}, ext) || strings.EqualFold(name, "Makefile")
	mayBeScript := shell || ext == "" || ext == ".py" || f.Executable || c.executed[name]
	if f.Link != "" || f.Size == 0 || f.Size > maxConverted || strings.HasPrefix(f.Path, codepath.GitDir+"/") || !mayBeScript {
		return nil
	}
	file, err := c.s.Open(f)
	if err != nil {
		return nil // the upload reports it
	}
	defer file.Close()
	start := make([]byte, 5)
	n, _ := io.ReadFull(file, start) // the file may be shorter
	if !shell && !bytes.HasPrefix(bytes.TrimPrefix(start[:n], []byte("\ufeff")), []byte("#!")) {
		return nil
	}
	text, err := io.ReadAll(io.MultiReader(bytes.NewReader(start[:n]), file))
	if err != nil {
		return nil
	}
	c.shell[f.Path] = shell || c.shebang.Match(text)
	return text
}

// convert returns a script as Linux needs it. Interpreters other than shells accept CRLF, so only
// their #! line changes.
func (c *scriptConverter) convert(name string, saved []byte) []byte {
	saved = []byte(spec.Decode(saved))
	end := bytes.IndexByte(saved, '\n') + 1
	if c.shell[name] && bytes.IndexByte(saved, 0) < 0 { // an installer may have a binary payload
		end = len(saved)
	}
	return append([]byte(spec.UnixText(string(saved[:end]))), saved[end:]...)
}

// replace ships text in place of a file's content.
func (s *Snapshot) replace(ctx context.Context, f *api.CodeFile, text []byte) error {
	at := filepath.Join(s.made, filepath.FromSlash(f.Path))
	if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o700), os.WriteFile(at, text, 0o600)); err != nil {
		return err
	}
	if s.replaced == nil {
		s.replaced = map[string]bool{}
	}
	s.replaced[f.Path] = true
	return sumFile(ctx, s.made, f)
}
