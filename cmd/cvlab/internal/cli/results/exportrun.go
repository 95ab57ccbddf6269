package results

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// exporter writes runs into the directory of an export.
type exporter struct {
	client *client.Client
	root   *os.Root
	bar    *term.Transfer
	bytes  int64             // downloaded
	code   map[string]string // the directory of a run with each code, by digest
	// exposed is set if the file system did not let a directory become private.
	exposed bool
}

// stamp records what the last export of a run wrote, so that the next one need not ask again.
type stamp struct {
	Index uint64 `json:"index"` // of the run's last change
	// Attempt is the attempt up to which there is nothing more to get, or zero.
	Attempt fsm.Token `json:"attempt,omitzero"`
	// Sizes holds the files by their escaped paths.
	Sizes map[string]int64 `json:"sizes"`
	// Manifests is unset in the stamps of releases that exported no links and modes.
	Manifests bool `json:"manifests"`
	// Withheld is set if the run lacks private parts, which its owner may share later.
	Withheld bool `json:"withheld,omitempty"`
}

// exporting is the export of one run.
type exporting struct {
	*exporter
	record    api.ExportedRun
	dir       string
	sizes     map[string]int64
	missing   []string // the lines of api.ExportProblems
	names     *names
	manifests map[string]api.Manifest // by the directory of their part
	// seen holds the paths of the run's files so far: an attempt starts with the files of the one
	// before, which need not take space again.
	seen map[api.RunFile]string
}

// run brings the directory of a run up to date. If files are missing that a user has not been told
// about, or that may still come, it returns the path of their list.
func (x *exporter) run(ctx context.Context, e api.Experiment) (changed bool, missing string, err error) {
	name := fmt.Sprintf(".cvlab-export/%d/%d-%d.json", e.ID/1000, e.ID, e.CreatedAt.UnixNano())
	var last stamp
	if text, err := x.root.ReadFile(name); err != nil || json.Unmarshal(text, &last) != nil || !last.Manifests || !x.intact(last) {
		last = stamp{}
	}
	if last.Attempt != (fsm.Token{}) && last.Index == e.Index {
		return false, "", nil
	}
	r := &exporting{exporter: x, sizes: map[string]int64{}, manifests: map[string]api.Manifest{}}
	if err := r.fetch(ctx, e.ID, last); err != nil {
		return false, "", err
	}
	next := stamp{Index: r.record.Run.Index, Attempt: lastAttempt(r.record), Sizes: r.sizes, Manifests: true}
	for _, line := range r.missing {
		if !strings.HasPrefix(line, api.ExportWithheld) && !strings.HasPrefix(line, api.ExportLink) {
			missing = path.Join(r.dir, api.ExportProblems)
		}
		next.Withheld = next.Withheld || strings.HasPrefix(line, api.ExportWithheld)
		if strings.HasPrefix(line, api.ExportUnavailable) {
			next.Attempt = fsm.Token{}
		}
	}
	text, _ := json.Marshal(next) // it has only numbers and strings
	return true, missing, x.write(name, 0o600, bytes.NewReader(text))
}

// intact reports whether the files of a stamp still have their sizes.
func (x *exporter) intact(s stamp) bool {
	for name, size := range s.Sizes {
		if info, err := x.root.Lstat(localName(name)); err != nil || info.Size() != size {
			return false
		}
	}
	return true
}

// localName returns the path under which the getter stores a listed one.
func localName(name string) string {
	if runtime.GOOS == "linux" { // other systems refuse such names, or take them for paths
		return runs.UnescapePath(name)
	}
	return name
}

// fetch writes a run's directory. Its record comes last, because that makes it a run for an import.
func (r *exporting) fetch(ctx context.Context, id uint64, last stamp) error {
	body, err := r.client.Export(ctx, id, "files")
	if no, ok := errors.AsType[*api.Error](err); ok && no.Status == http.StatusConflict {
		return nil // it was retried just now; the empty stamp leaves it for the next export
	} else if err != nil {
		return err
	}
	defer body.Close()
	in := tar.NewReader(body)
	record, err := r.readRecord(in)
	if err != nil {
		return err
	}
	var old api.ExportedRun
	if text, err := r.root.ReadFile(path.Join(r.dir, api.ExportRecord)); err == nil && json.Unmarshal(text, &old) == nil {
		if !old.Run.CreatedAt.Equal(r.record.Run.CreatedAt) && r.record.Run.Attempt == 1 {
			r.sizes[path.Join(r.dir, api.ExportRecord)] = int64(len(text))
			return nil // it was imported from this directory, which knows more about it
		}
		// After a restore from an older backup, the run may have run again. Both results stay.
		if !slices.ContainsFunc(r.record.Run.Attempts, func(a api.Attempt) bool { return a.Token == lastAttempt(old) }) {
			if err := r.root.Rename(r.dir, r.dir+old.ExportedAt.Format("-20060102T150405")); err != nil {
				return err
			}
			old = api.ExportedRun{}
			last = stamp{}
		}
	}
	if last.Attempt == lastAttempt(r.record) && !last.Withheld {
		r.sizes = last.Sizes // only its record has changed
	} else if err := r.fetchContent(ctx, in, old); err != nil {
		return err
	}
	return r.add(api.ExportRecord, 0o600, bytes.NewReader(record))
}

func lastAttempt(record api.ExportedRun) (token fsm.Token) {
	for _, a := range record.Run.Attempts {
		token = a.Token
	}
	return token
}

// readRecord reads the first entry of a run's archive, and creates the directory that it names.
func (r *exporting) readRecord(in *tar.Reader) ([]byte, error) {
	h, err := in.Next()
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(in)
	if err == nil {
		err = json.Unmarshal(text, &r.record)
	}
	r.dir = path.Dir(h.Name)
	if err == nil {
		err = r.root.MkdirAll(r.dir, 0o700)
	}
	if err == nil {
		r.protect(path.Dir(r.dir))
		r.protect(r.dir)
	}
	return text, err
}

// protect closes a directory to other accounts, since files are not masked for their owner.
func (x *exporter) protect(dir string) {
	_ = x.root.Chmod(dir, 0o700) // a NAS may have permissions of its own
	if info, err := x.root.Stat(dir); err == nil && info.Mode()&0o077 != 0 && runtime.GOOS != "windows" {
		x.exposed = true
	}
}

func (r *exporting) fetchContent(ctx context.Context, in *tar.Reader, old api.ExportedRun) error {
	if err := r.moveAside(old); err != nil {
		return err
	}
	r.names = newNames(r.root, r.dir)
	if err := r.extract(in); err != nil {
		return err
	}
	r.seen = map[api.RunFile]string{}
	for _, p := range r.record.Parts {
		if err := r.fetchPart(ctx, p); err != nil {
			return err
		}
	}
	if len(r.missing) == 0 {
		return r.root.RemoveAll(path.Join(r.dir, api.ExportProblems))
	}
	slices.Sort(r.missing)
	return r.add(api.ExportProblems, 0o600, strings.NewReader(strings.Join(slices.Compact(r.missing), "\n")+"\n"))
}

// moveAside moves the attempt that was the last one of a retried run to its own directory. Where
// that exists, an interrupted export has done so.
func (r *exporting) moveAside(old api.ExportedRun) error {
	i := slices.IndexFunc(old.Parts, func(p api.ExportedPart) bool { return p.Dir == "." })
	for _, p := range r.record.Parts {
		if i < 0 || p.Attempt != old.Parts[i].Attempt || p.Rank > 0 || p.Dir == "." {
			continue
		}
		if err := r.root.MkdirAll(path.Join(r.dir, p.Dir), 0o700); err != nil {
			return err
		}
		for _, name := range []string{api.ExportFiles, api.ExportLog, api.ExportManifest} {
			to := path.Join(r.dir, p.Dir, name)
			if _, err := r.root.Lstat(to); err == nil {
				continue
			}
			if err := r.root.Rename(path.Join(r.dir, name), to); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// extract writes the remaining entries of a run's archive. Runs with the same code share its files.
func (r *exporting) extract(in *tar.Reader) error {
	for {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			r.code[r.record.Run.Spec.Code] = r.dir
			return nil
		} else if err != nil {
			return err
		}
		name := strings.TrimPrefix(h.Name, r.dir+"/")
		if err := r.note(name, r.extractEntry(name, h, in)); err != nil {
			return err
		}
	}
}

func (r *exporting) extractEntry(name string, h *tar.Header, in io.Reader) error {
	if err := r.names.claim(h.Name); err != nil {
		return err
	}
	twin := r.code[r.record.Run.Spec.Code]
	isCode := strings.HasPrefix(name, api.ExportCode+"/")
	switch {
	case name == api.ExportProblems:
		text, err := io.ReadAll(in)
		r.missing = append(r.missing, strings.Split(strings.TrimSpace(string(text)), "\n")...)
		return err
	case path.Base(name) == api.ExportManifest && !isCode:
		return r.addManifest(name, in)
	case h.Typeflag == tar.TypeSymlink:
		_ = r.root.Symlink(h.Linkname, h.Name) // code.json has it too, for file systems without links
	case twin != "" && isCode && r.link(path.Join(twin, name), h.Name):
		r.sizes[runs.EscapePath(h.Name)] = h.Size
	default:
		r.bytes += h.Size
		return r.add(name, h.FileInfo().Mode()&0o700, in)
	}
	return nil
}

// addManifest writes the manifest of a part. Entries of an earlier export stay, as their files do.
func (r *exporting) addManifest(name string, in io.Reader) error {
	var m api.Manifest
	if text, err := r.root.ReadFile(path.Join(r.dir, name)); err == nil {
		_ = json.Unmarshal(text, &m) // a damaged one is replaced
	}
	if err := json.NewDecoder(in).Decode(&m); err != nil {
		return err
	}
	r.manifests[path.Dir(name)] = m
	text, _ := json.MarshalIndent(m, "", "  ") // it was JSON
	return r.add(name, 0o600, bytes.NewReader(append(text, '\n')))
}

// fetchPart downloads the log and the files of a part.
func (r *exporting) fetchPart(ctx context.Context, p api.ExportedPart) error {
	q := client.FilesQuery{ID: r.record.Run.ID, Attempt: p.Attempt, Rank: p.Rank}
	g := &getter{client: r.client, query: q, into: r.root, bar: r.bar, replacer: &replacer{yes: true}} // an export updates its own files
	defer func() { r.bytes += g.bytes }()
	manifest := r.manifests[p.Dir]
	linked := map[string]api.RunFile{}
	for more := true; more; more = q.Cursor != "" {
		page, err := r.client.Files(ctx, q)
		if err != nil {
			return r.note(p.Path("."), err)
		}
		for _, f := range slices.DeleteFunc(page.Files, func(f api.RunFile) bool { return f.Input }) {
			name := p.Path(f.Path)
			entry := manifest[api.ExportedPart{}.Path(f.Path)]
			if entry.Link != "" {
				linked[name] = f
			} else if err := r.note(name, r.fetchFile(ctx, g, f, name, entry)); err != nil {
				return fmt.Errorf("%s: %w", term.Plain(f.Path), err)
			}
		}
		status := http.StatusServiceUnavailable
		if page.Lost {
			status = http.StatusGone
		}
		for _, f := range page.Missing {
			_ = r.note(p.Path(f.Path), &api.Error{Status: status})
		}
		// Without a copy, the listing of an offline machine's run is empty but for a note.
		if page.Codes.Cause("note") == api.CauseFilesNotCopied {
			_ = r.note(p.Path("."), &api.Error{Status: http.StatusServiceUnavailable})
		}
		q.Cursor = page.Next
	}
	// Links come last, so that none takes the name of a file.
	for _, key := range slices.Sorted(maps.Keys(manifest)) {
		name := path.Join(p.Dir, key)
		target := manifest[key].Link
		if target == "" || r.symlink(name, target) {
			continue
		}
		r.noteAs(api.ExportLink, name)
		if f, isFile := linked[name]; isFile {
			if err := r.note(name, r.fetchFile(ctx, g, f, name, api.ExportedFile{})); err != nil {
				return err
			}
		}
	}
	return nil
}

// fetchFile downloads a file to a name in the run's directory.
func (r *exporting) fetchFile(ctx context.Context, g *getter, f api.RunFile, name string, entry api.ExportedFile) error {
	name = path.Join(r.dir, name)
	if err := r.names.claim(localName(name)); err != nil {
		return err
	}
	content := api.RunFile{Path: cmp.Or(f.Link, f.Path), Size: f.Size, ModifiedAt: f.ModifiedAt.UTC()}
	if twin := r.seen[content]; twin != "" {
		r.link(localName(twin), localName(name)) // the getter verifies it
	}
	r.bar.Expect(f.Size)
	if err := g.file(ctx, f, name); err != nil {
		return err
	}
	_ = r.root.Chmod(localName(name), entry.PrivateMode()) // the manifest has it too
	r.seen[content] = name
	r.sizes[name] = f.Size
	return nil
}

// symlink creates a symbolic link in the run's directory, and reports whether it is there.
func (r *exporting) symlink(name, target string) bool {
	name = localName(path.Join(r.dir, name))
	if r.names.claim(name) != nil {
		return false
	}
	_ = r.root.Symlink(localName(target), name) // an earlier export may have created it
	_, err := r.root.Readlink(name)
	return err == nil
}

// note records that the destination cannot store something, or that the cluster cannot provide it
// and no earlier export got it. It returns other errors, which end the export.
func (r *exporting) note(name string, err error) error {
	if isUnstorable(err) {
		if rename, ok := errors.AsType[*os.LinkError](err); ok {
			_ = r.root.Remove(rename.Old) // the download
		}
		r.noteAs(api.ExportUnstorable, name)
		return nil
	}
	no, ok := errors.AsType[*api.Error](err)
	if !ok {
		return err
	}
	reason := map[int]string{
		http.StatusForbidden: api.ExportWithheld, http.StatusNotFound: api.ExportLost, http.StatusGone: api.ExportLost,
		http.StatusConflict: api.ExportUnavailable, http.StatusServiceUnavailable: api.ExportUnavailable,
	}[no.Status]
	if reason == "" {
		return err
	}
	if info, err := r.root.Lstat(localName(path.Join(r.dir, name))); err != nil || info.IsDir() {
		r.noteAs(reason, name)
	}
	return nil
}

func (r *exporting) noteAs(reason, name string) {
	r.missing = append(r.missing, fmt.Sprintf("%s: %q", reason, name))
}

// link creates a hard link, and reports whether that was possible.
func (x *exporter) link(from, to string) bool {
	return x.root.MkdirAll(path.Dir(to), 0o700) == nil && x.root.Link(from, to) == nil
}

// add writes a file of the run, and records its size.
func (r *exporting) add(name string, mode fs.FileMode, content io.Reader) error {
	name = path.Join(r.dir, name)
	if err := r.write(name, mode, content); err != nil {
		return err
	}
	info, err := r.root.Lstat(name)
	if err == nil {
		r.sizes[runs.EscapePath(name)] = info.Size()
	}
	return err
}

// write replaces a file, which appears only when it is complete.
func (x *exporter) write(name string, mode fs.FileMode, content io.Reader) error {
	partial := path.Join(path.Dir(name), api.PartialPrefix+"export")
	if err := errors.Join(x.root.MkdirAll(path.Dir(name), 0o700), x.root.RemoveAll(partial)); err != nil {
		return err
	}
	f, err := x.root.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return x.root.Rename(partial, name)
}
