// Package media prepares the files of a run for display: it groups them into series, creates
// thumbnails, and parses tables. See DESIGN.md.
package media

import (
	"io"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/ui/api"
)

// TypeOf returns the media type of a file that a browser can display or an HTML page may load, and
// "" for other files. It does not use the operating system's MIME table, which differs between
// machines.
func TypeOf(name string) string {
	switch ext := strings.ToLower(path.Ext(name)); ext {
	case ".png", ".apng", ".gif", ".webp", ".avif", ".bmp":
		return "image/" + ext[1:]
	case ".jpg", ".jpeg":
		return "image/jpeg"
	case ".svg":
		return "image/svg+xml"
	case ".mp4", ".m4v", ".mov": // browsers play QuickTime only with this type
		return "video/mp4"
	case ".webm":
		return "video/webm"
	case ".ogv":
		return "video/ogg"
	case ".wav", ".flac", ".aac":
		return "audio/" + ext[1:]
	case ".mp3":
		return "audio/mpeg"
	case ".m4a":
		return "audio/mp4"
	case ".ogg", ".oga", ".opus":
		return "audio/ogg"
	case ".html", ".htm":
		return "text/html"
	case ".csv", ".tsv", ".txt":
		return "text/plain; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".js", ".mjs":
		return "text/javascript; charset=utf-8"
	case ".json", ".wasm":
		return "application/" + ext[1:]
	case ".woff", ".woff2", ".ttf", ".otf":
		return "font/" + ext[1:]
	case ".glb", ".gltf", ".obj", ".ply": // loaded by mesh and point cloud viewers
		return "application/octet-stream"
	}
	return ""
}

// KindOf returns the media kind of a file based on its name, or "" if it cannot be displayed.
func KindOf(name string) string {
	if ext := strings.ToLower(path.Ext(name)); ext == ".csv" || ext == ".tsv" {
		return api.MediaTable
	}
	switch top, sub, _ := strings.Cut(TypeOf(name), "/"); {
	case top == api.MediaImage, top == api.MediaVideo, top == api.MediaAudio:
		return top
	case sub == api.MediaHTML:
		return sub
	}
	return ""
}

// IsResult reports whether a file is media created by the run, rather than part of its code, data
// or libraries.
func IsResult(f runs.File) bool {
	return KindOf(f.Path) != "" && !isThumbnail(f.Path) && isOwn(f)
}

// IsTrainingLog reports whether a table is a log such as metrics.csv, which is shown as charts and
// not as media. It calls open only for a table with the name of a log, to look for a step column.
func IsTrainingLog(f runs.File, open func() (*runs.Reader, error)) bool {
	if KindOf(f.Path) != api.MediaTable || !formats.NamedLikeLog(f.Path) {
		return false
	}
	file, err := open()
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	start, _ := io.ReadAll(io.LimitReader(file, maxHeader)) // a partial header is still examined
	header, _, _ := strings.Cut(string(formats.Text(start)), "\n")
	return slices.ContainsFunc(strings.FieldsFunc(header, func(r rune) bool { return strings.ContainsRune(",;\t", r) }), func(column string) bool {
		return formats.IsStep(strings.Trim(column, "\" \r"))
	})
}

// maxHeader is how many bytes of a table are searched for a step column.
const maxHeader = 16 << 10

// IsEvents reports whether a file is a TensorBoard event file created by the run.
func IsEvents(f runs.File) bool {
	return strings.Contains(path.Base(f.Path), ".tfevents.") && isOwn(f)
}

func isOwn(f runs.File) bool {
	if f.Size == 0 || f.LooksSupplied() || runs.IsBackup(f.Path) {
		return false
	}
	for part := range strings.SplitSeq(f.Path, "/") {
		if strings.HasPrefix(part, ".") || slices.Contains([]string{"data", "resume", "node_modules", "site-packages"}, part) {
			return false
		}
	}
	return true
}
