// Package ui serves the pages. They are made from src and third_party by go generate and lie ready in dist, so that building cvlab
// needs only Go.
package ui

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/docs"
)

//go:generate go run -tags full ./build

//go:embed dist
var dist embed.FS

// page is one built file, ready to be sent.
type page struct {
	plain []byte
	// packed compresses it when it is first asked for; nil where that saves nothing.
	packed func() []byte
	etag   string
	kind   string
}

// Handler serves the pages. A path without a file of its own gets the one document that draws all of them, with a fresh nonce in
// its policy each time; a name with an ending that is not there is 404, unless it is a project's. Files carry a strong ETag and are asked for every time.
func Handler() http.Handler {
	// Both are made ready when somebody asks: a node starts faster without, and most nodes are never asked.
	built, manual := sync.OnceValues(func() (map[string]page, error) { return load(dist) }), sync.OnceValues(loadManual)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pages, err := built()
		if err != nil {
			http.Error(w, "the embedded web UI is corrupt; rebuild cvlab", http.StatusInternalServerError)
			return
		}
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		name := strings.TrimPrefix(r.URL.Path, "/")
		p, found := pages[name]
		switch {
		case found && r.URL.Path != "/index.html":
			p.serve(w, r)
		case strings.HasPrefix(name, "help/") && path.Ext(name) != "":
			files, err := manual()
			if p, found = files[name]; err != nil || !found {
				http.Error(w, "manual page not found; see /help", http.StatusNotFound)
				return
			}
			p.serve(w, r)
		case path.Ext(name) == "" || strings.HasPrefix(name, "projects/") || name == "index.html": // a project may be called v1.5
			document(w, r, pages["index.html"])
		default:
			http.Error(w, "file not found; the web UI is at /", http.StatusNotFound)
		}
	})
}

// document is never cached: the nonce is good for one answer.
func document(w http.ResponseWriter, r *http.Request, index page) {
	nonce := rand.Text()
	h := w.Header()
	h.Set("Content-Type", index.kind)
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-"+nonce+"'; connect-src 'self'; img-src 'self' blob: data:; "+
		"media-src 'self'; frame-src 'self'; worker-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types cvlab")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(bytes.ReplaceAll(index.plain, []byte("{{nonce}}"), []byte(nonce))))
}

func (p page) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", p.kind)
	h.Set("Cache-Control", "no-cache") // ask every time; the ETag makes that cheap
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; connect-src 'self'; frame-ancestors 'none'")
	h.Set("Vary", "Accept-Encoding")
	data, etag := p.plain, p.etag
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") && p.packed() != nil {
		h.Set("Content-Encoding", "gzip")
		data, etag = p.packed(), strings.TrimSuffix(p.etag, `"`)+`-gz"`
	}
	h.Set("ETag", etag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
}

// load makes the built files ready, and the message catalogs en.json and ko.json.
func load(files fs.FS) (map[string]page, error) {
	pages := map[string]page{}
	err := fs.WalkDir(files, "dist", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, name)
		if err != nil {
			return fmt.Errorf("read page: %w", err)
		}
		pages[strings.TrimPrefix(name, "dist/")] = ready(name, data)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, l := range []message.Language{message.English, message.Korean} {
		name := string(l) + ".json"
		templates, err := message.Source(l)
		if err != nil {
			return nil, fmt.Errorf("read the messages of %s: %w", name, err)
		}
		data, err := json.Marshal(templates)
		if err != nil {
			return nil, fmt.Errorf("write the messages of %s: %w", name, err)
		}
		pages[name] = ready(name, data)
	}
	return pages, nil
}

// loadManual makes the manual ready: all of it in one file for each language, so that the pages can search it, and its pictures.
func loadManual() (map[string]page, error) {
	files, err := docs.Pictures()
	if err != nil {
		return nil, err
	}
	for _, l := range []message.Language{message.English, message.Korean} {
		manual, err := docs.Manual(l)
		if err != nil {
			return nil, err
		}
		if files[string(l)+".json"], err = json.Marshal(manual); err != nil {
			return nil, fmt.Errorf("write the manual: %w", err)
		}
	}
	pages := map[string]page{}
	for name, data := range files {
		pages["help/"+name] = ready(name, data)
	}
	return pages, nil
}

func ready(name string, data []byte) page {
	sum := sha256.Sum256(data)
	packed := sync.OnceValue(func() []byte {
		if packed, err := pack(data); err == nil && len(packed) < len(data) {
			return packed
		}
		return nil // it is sent as it is
	})
	return page{plain: data, packed: packed, etag: `"` + base64.RawURLEncoding.EncodeToString(sum[:18]) + `"`, kind: kindOf(name)}
}

func pack(data []byte) ([]byte, error) {
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return nil, fmt.Errorf("compress a page: %w", err)
	}
	if _, err := z.Write(data); err != nil {
		return nil, fmt.Errorf("compress a page: %w", err)
	}
	if err := z.Close(); err != nil {
		return nil, fmt.Errorf("compress a page: %w", err)
	}
	return b.Bytes(), nil
}

// kindOf does not ask the operating system's table, which differs between machines.
func kindOf(name string) string {
	kind := map[string]string{
		".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".txt": "text/plain; charset=utf-8",
		".png": "image/png", ".svg": "image/svg+xml", ".json": "application/json",
	}[path.Ext(name)]
	return cmp.Or(kind, "application/octet-stream")
}
