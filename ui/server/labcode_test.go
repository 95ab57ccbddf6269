package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/api"
)

type codeOf struct{ l *lab }

func (c codeOf) Lacks(_ context.Context, s api.CodeSnapshot) ([]api.CodeGap, error) {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	var gaps []api.CodeGap
	for _, f := range s.Files {
		if have := int64(len(c.l.uploads[f.SHA256])); f.Link == "" && (have < f.Size || c.l.uploads[f.SHA256] == nil) {
			gaps = append(gaps, api.CodeGap{SHA256: f.SHA256, Have: have})
		}
	}
	return gaps, nil
}

func (c codeOf) Take(_ context.Context, sum string, from int64, content io.Reader) error {
	data, err := io.ReadAll(content)
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	whole := append(append([]byte{}, c.l.uploads[sum][:from]...), data...)
	if got := sha256.Sum256(whole); err == nil && hex.EncodeToString(got[:]) != sum {
		delete(c.l.uploads, sum)
		return runs.ErrChanged
	}
	c.l.uploads[sum] = whole
	return err
}

func (c codeOf) Keep(_ context.Context, s api.CodeSnapshot) (string, error) {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	name := fmt.Sprintf("code%d", len(c.l.snapshots)+1)
	c.l.snapshots[name] = s
	return name, nil
}

func (c codeOf) Snapshot(_ context.Context, digest string) (*api.CodeSnapshot, error) {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	s, found := c.l.snapshots[digest]
	if !found {
		return nil, fmt.Errorf("open: %w", fs.ErrNotExist)
	}
	return &s, nil
}

func (c codeOf) File(ctx context.Context, digest, path string) (io.ReadCloser, error) {
	s, err := c.Snapshot(ctx, digest)
	if err != nil {
		return nil, err
	}
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	for _, f := range s.Files {
		if f.Path == path {
			return io.NopCloser(bytes.NewReader(c.l.uploads[f.SHA256])), nil
		}
	}
	return nil, fs.ErrNotExist
}
