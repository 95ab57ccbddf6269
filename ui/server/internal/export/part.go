package export

import (
	"archive/tar"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

// writePart writes the manifest of a part and, unless they are omitted, its log and files.
func (x *run) writePart(p api.ExportedPart, ref runs.Ref) {
	// Searching large files for secrets takes longer than either side waits otherwise.
	_ = x.control.Flush()
	_ = x.control.SetWriteDeadline(time.Time{})
	files, err := x.listPart(p, ref)
	if err != nil {
		x.note(p.Path("."), err)
		return
	}
	manifest := api.Manifest{
		api.ExportCode:     {Shared: x.sharesCode},
		api.ExportPackages: {Shared: x.files.Shares(x.r.Context(), ref, runs.Packages, "")},
	}
	for name, f := range files {
		f.Shared = x.files.Shares(x.r.Context(), ref, name, f.Link)
		manifest[api.ExportedPart{}.Path(name)] = f
	}
	x.writeJSON(path.Join(p.Dir, api.ExportManifest), manifest)
	if !x.wants("files") {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		to := runs.UnescapePath(p.Path(name))
		switch f := files[name]; {
		case x.err != nil:
			return
		case !fs.ValidPath(strings.ReplaceAll(name, `\`, "/")):
			x.noteAs(api.ExportUnstorable, to)
		case f.Link == "":
			x.writeFile(to, ref, name, f.PrivateMode())
		case codepath.LeadsOut(name, f.Link): // careful programs would refuse the whole archive
			x.noteAs(api.ExportLink, to)
		default:
			x.write(&tar.Header{Name: to, Typeflag: tar.TypeSymlink, Linkname: runs.UnescapePath(f.Link)}, strings.NewReader(""))
		}
	}
}

// listPart returns the files and links of a part, except for the unchanged files that cvlab
// supplied.
func (x *run) listPart(p api.ExportedPart, ref runs.Ref) (map[string]api.ExportedFile, error) {
	files := map[string]api.ExportedFile{}
	var inside []runs.Link
	for after, more := "", true; more; more = after != "" {
		page, err := x.files.List(x.r.Context(), ref, after, output.MaxFiles)
		if err != nil {
			return nil, err
		}
		for _, f := range page.Files {
			if !f.Input {
				files[f.Path] = api.ExportedFile{Mode: page.Modes[f.Path]}
			}
		}
		for name, target := range page.Symlinks {
			files[name] = api.ExportedFile{Link: target}
		}
		for _, f := range page.Missing {
			switch {
			case !x.wants("files"): // the client may have it from an earlier export
			case page.Lost:
				x.noteAs(api.ExportLost, p.Path(f.Path))
			default:
				x.noteAs(api.ExportUnavailable, p.Path(f.Path))
			}
		}
		inside = append(inside, page.Links...)
		after = page.Next
	}
	for _, link := range inside {
		target := files[link.Path].Link
		if _, exported := files[link.Target]; !exported && !link.Dir {
			target = "" // its content is exported instead
		} else if target == "" || path.IsAbs(target) {
			target, _ = filepath.Rel(path.Dir(link.Path), link.Target) // both are relative
		}
		files[link.Path] = api.ExportedFile{Link: target}
	}
	return files, nil
}
