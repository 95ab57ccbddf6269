package ship

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/codepath"
)

// repository ships enough of the Git repository for a run to identify its code: the commit with its
// trees, and the committed content of modified files. git status, diff, describe and log -1 then
// work in the run. The history is not shipped.
func (s *Snapshot) repository(ctx context.Context) error {
	top, err := ask(ctx, s.dir, "rev-parse", "--show-prefix")
	if s.Commit == "" || err != nil || strings.TrimSpace(top) != "" {
		return nil // no commit, or only a subdirectory of the repository
	}
	at := filepath.Join(s.made, filepath.FromSlash(codepath.GitDir))
	if err := os.MkdirAll(filepath.Join(at, "objects", "pack"), 0o755); err != nil {
		return err
	}
	withheld, err := s.pack(ctx, filepath.Join(at, "objects", "pack", "pack-"+s.Commit+".pack"))
	if err != nil {
		return err
	}
	index := []string{"GIT_INDEX_FILE=" + filepath.Join(at, "index")}
	if _, err := askWith(ctx, s.dir, index, nil, "read-tree", s.Commit); err != nil {
		return err
	}
	if err := s.hideInIndex(ctx, index, withheld); err != nil {
		return err
	}
	files := map[string]string{
		"HEAD": s.Commit, "shallow": s.Commit,
		"config": "[core]\n\trepositoryformatversion = 0\n\tbare = false\n" + s.remote(ctx),
	}
	exclude := "/.cvlab/\n/.venv" // hide cvlab's files and links to ignored directories
	for _, f := range s.Files {
		if f.Link != "" && !strings.HasPrefix(f.Path, codepath.OriginDir+"/") {
			exclude += "\n/" + strings.TrimPrefix(f.Path, codepath.InsideDir+"/")
		}
	}
	files["info/exclude"] = exclude
	if s.Branch != "" {
		files["HEAD"] = "ref: refs/heads/" + s.Branch
		files["refs/heads/"+s.Branch] = s.Commit
	} else {
		files["refs/heads/.keep"] = ""
	}
	tags, err := ask(ctx, s.dir, "tag", "--points-at", s.Commit)
	if err != nil {
		return err
	}
	for tag := range strings.FieldsSeq(tags) {
		files["refs/tags/"+tag] = s.Commit
	}
	for name, text := range files {
		to := filepath.Join(at, filepath.FromSlash(name))
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, []byte(text+"\n"), 0o644)); err != nil {
			return err
		}
	}
	return s.add(ctx, s.made, ".")
}

// pack writes the objects and returns the tracked files whose content is withheld. It does not
// reuse the repository's packed data, so the same commit yields the same bytes, which are shipped
// only once.
func (s *Snapshot) pack(ctx context.Context, to string) (withheld []string, err error) {
	tree, err := ask(ctx, s.dir, "ls-tree", "-r", "-t", "-z", s.Commit)
	if err != nil {
		return nil, err
	}
	root, err := ask(ctx, s.dir, "rev-parse", s.Commit+"^{tree}")
	if err != nil {
		return nil, err
	}
	differs, err := ask(ctx, s.dir, "diff", "--name-only", "-z", "--no-renames", s.Commit)
	if err != nil {
		return nil, err
	}
	changed := map[string]bool{}
	for name := range strings.SplitSeq(differs, "\x00") {
		changed[name] = true
	}
	var objects strings.Builder
	fmt.Fprintln(&objects, s.Commit+"\n"+strings.TrimSpace(root))
	for entry := range strings.SplitSeq(tree, "\x00") { // MODE TYPE OBJECT<tab>NAME
		about, name, _ := strings.Cut(entry, "\t")
		f := strings.Fields(about)
		switch {
		case len(f) != 3:
		case f[1] == "blob" && (s.isWithheld(name) || s.behindLink(name)):
			withheld = append(withheld, name)
		case f[1] == "tree" || (f[1] == "blob" && changed[name]):
			fmt.Fprintln(&objects, f[2])
		}
	}
	// Given a file name, git would write into the repository and then rename, which fails across
	// file systems.
	file, err := os.Create(to)
	if err != nil {
		return nil, err
	}
	err = runGit(ctx, s.dir, nil, strings.NewReader(objects.String()), file, "-c", "pack.threads=1", "pack-objects", "-q", "--no-reuse-delta", "--no-reuse-object", "--window=0", "--stdout")
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	_, err = ask(ctx, s.dir, "index-pack", to)
	return withheld, err
}

// remote returns the Git config section for the origin remote, with credentials removed.
func (s *Snapshot) remote(ctx context.Context) string {
	at, err := ask(ctx, s.dir, "remote", "get-url", "origin")
	at = strings.TrimSpace(at)
	if err != nil || at == "" {
		return ""
	}
	if u, err := url.Parse(at); err == nil && u.User != nil && u.Scheme != "ssh" {
		u.User = nil
		at = u.String()
	}
	return "[remote \"origin\"]\n\turl = " + at
}
