package code

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Limits of a code diff.
const (
	maxChanges   = 1000
	maxPatchFile = 256 << 10 // bytes of a file compared line by line
	maxPatches   = 1 << 20   // bytes of all patches
)

func (s *Service) Diff(r *http.Request, presenter *present.Presenter, a, b *fsm.Experiment) (api.CodeDiff, error) {
	out := api.CodeDiff{Files: []api.CodeChange{}}
	digestA := presenter.View.Spec(a).Code
	digestB := presenter.View.Spec(b).Code
	var treeA, treeB *runaccess.Code
	var err error
	var codeA, codeB message.Message
	if codeA, treeA, err = s.codeOf(r, presenter, a); err != nil {
		return out, err
	}
	if codeB, treeB, err = s.codeOf(r, presenter, b); err != nil {
		return out, err
	}
	out.A, out.B = out.Codes.Say("a", codeA), out.Codes.Say("b", codeB)
	scriptA := presenter.Spec(a).Script
	scriptB := presenter.Spec(b).Script
	if scriptA != scriptB {
		out.Files = append(out.Files, withPatch(api.CodeChange{Path: "(script)", Change: "changed"}, scriptA, scriptB))
	}
	out.Same = digestA == digestB && out.A == out.B && out.A+scriptA != "" && scriptA == scriptB
	if out.Same || treeA == nil || treeB == nil {
		return out, nil
	}
	room := maxPatches
	all := changes(treeA.Snapshot.Files, treeB.Snapshot.Files)
	// The same code in two checkouts differs only in its origin or its owner.
	out.Same = out.A == out.B && scriptA == scriptB && !slices.ContainsFunc(all, func(c [2]api.CodeFile) bool {
		return !strings.HasPrefix(cmp.Or(c[0].Path, c[1].Path), codepath.OriginDir+"/")
	})
	for _, c := range all {
		if strings.HasPrefix(cmp.Or(c[0].Path, c[1].Path), api.CodeOwnFiles) {
			continue
		}
		if len(out.Files) == maxChanges {
			out.More++
			continue
		}
		shown := api.CodeChange{Path: cmp.Or(c[0].Path, c[1].Path), Change: "changed"}
		switch {
		case c[0].Path == "":
			shown.Change = "added"
		case c[1].Path == "":
			shown.Change = "removed"
		}
		if room > 0 {
			if err := compareLines(r.Context(), &shown, treeA, treeB, c); err != nil {
				return out, err
			}
			room -= len(shown.Patch)
			if room < 0 {
				shown.Patch = ""
			}
		}
		out.Files = append(out.Files, shown)
	}
	return out, nil
}

// codeOf describes an experiment's code, as far as the caller may read it: shipped code, or the kit
// on the node that ran it.
func (s *Service) codeOf(r *http.Request, presenter *present.Presenter, e *fsm.Experiment) (message.Message, *runaccess.Code, error) {
	if err := s.CheckRun(r, e, true); err != nil {
		return message.Message{}, nil, err
	}
	if digest := presenter.View.Spec(e).Code; digest != "" {
		c, err := s.Readable(r, digest)
		if err != nil {
			return message.Message{}, nil, err
		}
		return c.Snapshot.Message(), c, nil
	}
	if a := presenter.View.Attempt(e.Token); a != nil && a.KitCode != "" {
		return message.New("api.kit_version", "version", api.KitCode(a.KitCode)), nil, nil
	}
	return message.Message{}, nil, nil
}

// changes pairs the files that differ between two sorted lists. One side is empty if the file is
// missing there.
func changes(a, b []api.CodeFile) [][2]api.CodeFile {
	var out [][2]api.CodeFile
	for len(a) > 0 || len(b) > 0 {
		switch {
		case len(b) == 0 || (len(a) > 0 && a[0].Path < b[0].Path):
			out = append(out, [2]api.CodeFile{a[0], {}})
			a = a[1:]
		case len(a) == 0 || b[0].Path < a[0].Path:
			out = append(out, [2]api.CodeFile{{}, b[0]})
			b = b[1:]
		default:
			was := a[0]
			was.Modified = b[0].Modified // a new time is no change
			if was != b[0] {
				out = append(out, [2]api.CodeFile{a[0], b[0]})
			}
			a = a[1:]
			b = b[1:]
		}
	}
	return out
}

// compareLines compares one file line by line, unless it is large or binary.
func compareLines(ctx context.Context, shown *api.CodeChange, a, b *runaccess.Code, files [2]api.CodeFile) error {
	var texts [2]string
	for i, code := range []*runaccess.Code{a, b} {
		if files[i].Size > maxPatchFile {
			return nil
		}
		if files[i].Path == "" {
			continue
		}
		if files[i].Link != "" {
			texts[i] = "-> " + files[i].Link + "\n"
			continue
		}
		f, err := code.Open(ctx, files[i])
		if err != nil {
			return err
		}
		data, err := io.ReadAll(io.LimitReader(f, maxPatchFile))
		if err := errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("read %s: %w", files[i].Path, err)
		}
		if !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0 {
			return nil
		}
		texts[i] = string(data)
	}
	*shown = withPatch(*shown, texts[0], texts[1])
	return nil
}

// withPatch adds the changed lines between two texts to a change.
func withPatch(shown api.CodeChange, a, b string) api.CodeChange {
	shown.Patch = udiff.Unified("a/"+shown.Path, "b/"+shown.Path, a, b)
	for i, line := range strings.Split(shown.Patch, "\n") {
		switch {
		case i < 2: // the file name headers
		case strings.HasPrefix(line, "+"):
			shown.Added++
		case strings.HasPrefix(line, "-"):
			shown.Removed++
		}
	}
	return shown
}
