package code

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

// maxScanned is the size of the largest shipped file that is scanned for secrets. Larger files are
// assumed to be data.
const maxScanned = 1 << 20

// credentialsIn returns the files of shipped code that contain credentials or one of the masks'
// values.
func (s *Service) credentialsIn(ctx context.Context, digest string, c *api.CodeSnapshot, masks []credential.Mask) ([]string, error) {
	var names []string
	for _, f := range c.Files {
		if strings.HasPrefix(f.Path, api.CodeOwnFiles) {
			continue
		}
		found := (f.Link == "" && credential.IsFile(f.Path)) || containsAny(masks, []byte(f.Path+"\x00"+f.Link))
		suspect := credential.MayBeFile(f.Path) && f.Size <= credential.MostRead
		needsScan := suspect || (len(masks) > 0 && f.Size <= maxScanned)
		if !found && f.Link == "" && f.Size > 0 && needsScan {
			text, err := s.codeFile(ctx, digest, f.Path)
			if err != nil {
				return nil, err
			}
			found = (suspect && credential.InFile(f.Path, text)) || containsAny(masks, text)
		}
		if found {
			names = append(names, f.Path)
		}
	}
	return names, nil
}

func containsAny(masks []credential.Mask, text []byte) bool {
	return slices.ContainsFunc(masks, func(m credential.Mask) bool { return m.Contains(text) })
}

func (s *Service) codeFile(ctx context.Context, digest, name string) ([]byte, error) {
	f, err := s.Store.File(ctx, digest, name)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(f, maxScanned))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return text, nil
}

// Readable returns the part of shipped code that the caller may read, and the names of the files
// omitted because they contain another user's credentials.
func (s *Service) Readable(r *http.Request, digest string) (c *api.CodeSnapshot, left []string, err error) {
	caller := handler.CallerOf(r)
	whole, err := s.Snapshot(r, digest)
	if err != nil || caller.Role.Allows(fsm.Admin) || whole.Owner == caller.User {
		return whole, nil, err
	}
	users := s.Cluster.State().View().SubmissionsOfCode(digest)
	// If no owner was recorded, the code belongs to its first user. Later users may only have rerun
	// it.
	if whole.Owner == "" && (len(users) == 0 || users[0].User == caller.User) {
		return whole, nil, nil
	}
	var masks []credential.Mask
	for _, e := range users {
		if e.User != cmp.Or(whole.Owner, users[0].User) {
			continue
		}
		m, err := s.Gate.CodeMasks(e)
		if err != nil {
			return nil, nil, cmp.Or(output.Refusal(err), err)
		}
		if m.Credentials.Reach() > 0 && !slices.Contains(masks, m.Credentials) {
			masks = append(masks, m.Credentials)
		}
	}
	names, err := s.credentialsIn(r.Context(), digest, whole, masks)
	if err != nil {
		return nil, nil, err
	}
	if len(names) == 0 && !containsAny(masks, []byte(whole.Diff)) {
		return whole, nil, nil
	}
	part := *whole
	part.Files = slices.DeleteFunc(slices.Clone(whole.Files), func(f api.CodeFile) bool {
		// May contain their earlier content.
		return slices.Contains(names, f.Path) || strings.HasPrefix(f.Path, codepath.GitDir+"/")
	})
	part.Owner = ""
	part.Diff = credential.WithoutFiles(whole.Diff, func(name, patch string) bool {
		return slices.Contains(names, name) || credential.IsFile(name) || containsAny(masks, []byte(patch))
	})
	if len(names) == 0 { // only removed lines contain a secret
		names = []string{".git"}
	}
	for i := range names {
		for _, m := range masks {
			names[i] = m.Text(names[i])
		}
	}
	return &part, names, nil
}

// ToRun returns the digest of the code that the caller's experiment actually runs for a requested
// digest, with warnings about omitted files.
func (s *Service) ToRun(r *http.Request, digest string) (string, []api.Problem, error) {
	if digest == "" {
		return "", nil, nil
	}
	part, left, err := s.Readable(r, digest)
	if err != nil || len(left) == 0 {
		return digest, nil, err
	}
	if len(part.Files) == 0 {
		return "", nil, api.NewError(http.StatusForbidden, message.New("api.code_all_private", "files", left), message.New("api.code_ship_it"))
	}
	gaps, err := s.Store.Lacks(r.Context(), *part)
	if err != nil {
		return "", nil, err
	}
	names := map[string]string{}
	for _, f := range part.Files {
		names[f.SHA256] = f.Path
	}
	for _, gap := range gaps {
		if err := s.copyCode(r.Context(), digest, names[gap.SHA256], gap.SHA256); err != nil {
			return "", nil, err
		}
	}
	kept, err := s.Store.Keep(r.Context(), *part)
	return kept, []api.Problem{api.NewProblem("", message.New("api.code_private", "files", left))}, err
}

// copyCode copies a file of stored code to the newly uploaded files.
func (s *Service) copyCode(ctx context.Context, digest, name, sum string) error {
	f, err := s.Store.File(ctx, digest, name)
	if err != nil {
		return err
	}
	return errors.Join(s.Store.Take(ctx, sum, 0, f), f.Close())
}
