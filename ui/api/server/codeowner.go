package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/handler"
)

// credentialsIn names the files of shipped code that hold credentials.
func (s *Server) credentialsIn(ctx context.Context, digest string, c *api.CodeSnapshot) ([]string, error) {
	var names []string
	for _, f := range c.Files {
		if strings.HasPrefix(f.Path, api.CodeOwnFiles) || f.Link != "" {
			continue
		}
		found := credential.IsFile(f.Path)
		if !found && credential.MayBeFile(f.Path) && f.Size > 0 && f.Size <= credential.MostRead {
			text, err := s.codeFile(ctx, digest, f.Path)
			if err != nil {
				return nil, err
			}
			found = credential.InFile(f.Path, text)
		}
		if found {
			names = append(names, f.Path)
		}
	}
	return names, nil
}

func (s *Server) codeFile(ctx context.Context, digest, name string) ([]byte, error) {
	f, err := s.o.Code.File(ctx, digest, name)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(f, credential.MostRead))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return text, nil
}

// codeFor gives the part of shipped code that a caller may read: without files that hold somebody else's credentials, whose names it gives.
func (s *Server) codeFor(r *http.Request, digest string) (c *api.CodeSnapshot, left []string, err error) {
	whole, err := s.snapshotOf(r, digest)
	if err != nil || handler.CallerOf(r).Role.Allows(fsm.Admin) {
		return whole, nil, err
	}
	names, err := s.credentialsIn(r.Context(), digest, whole)
	if err != nil || len(names) == 0 || ownsCode(s.Cluster.State().View(), handler.CallerOf(r).User, digest, whole) {
		return whole, nil, err
	}
	part := *whole
	part.Files = slices.DeleteFunc(slices.Clone(whole.Files), func(f api.CodeFile) bool {
		return slices.Contains(names, f.Path) || strings.HasPrefix(f.Path, fsm.CodeGitDir+"/") // which may have their earlier content
	})
	part.Owner = ""
	part.Diff = credential.WithoutFiles(whole.Diff, func(name, _ string) bool { return slices.Contains(names, name) || credential.IsFile(name) })
	return &part, names, nil
}

// ownsCode says whether code was shipped by a person. Who shipped it was not noted by earlier versions: then it is whoever has used it.
func ownsCode(v fsm.View, user, digest string, c *api.CodeSnapshot) bool {
	if c.Owner != "" {
		return c.Owner == user
	}
	used := false
	for e := range v.Experiments() {
		if v.Spec(e).Code == digest {
			if e.User == user {
				return true
			}
			used = true
		}
	}
	return !used
}

// codeToRun gives the name of the code that a caller's experiment runs when it asks for that of a digest, and warns of what it lacks.
func (s *Server) codeToRun(r *http.Request, digest string) (string, []api.Problem, error) {
	if digest == "" {
		return "", nil, nil
	}
	part, left, err := s.codeFor(r, digest)
	if err != nil || len(left) == 0 {
		return digest, nil, err
	}
	if len(part.Files) == 0 {
		return "", nil, api.NewError(http.StatusForbidden, message.New("api.code_all_private", "files", left), message.New("api.code_ship_it"))
	}
	gaps, err := s.o.Code.Lacks(r.Context(), *part)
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
	kept, err := s.o.Code.Keep(r.Context(), *part)
	return kept, []api.Problem{api.NewProblem("", message.New("api.code_private", "files", left))}, err
}

// copyCode puts a file of kept code beside those that were just uploaded.
func (s *Server) copyCode(ctx context.Context, digest, name, sum string) error {
	f, err := s.o.Code.File(ctx, digest, name)
	if err != nil {
		return err
	}
	return errors.Join(s.o.Code.Take(ctx, sum, 0, f), f.Close())
}
