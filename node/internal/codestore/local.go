package codestore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/deveronica/cvlab/ui/api"
)

// KeepFiles stores files of a directory of this machine as a snapshot, and returns its digest.
func (c *Store) KeepFiles(ctx context.Context, dir string, names []string) (string, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return "", fmt.Errorf("store code: %w", err)
	}
	defer root.Close()
	var s api.CodeSnapshot
	paths := map[string]string{}
	for _, name := range slices.Sorted(slices.Values(names)) {
		f, err := root.Open(name)
		if err != nil {
			return "", fmt.Errorf("store code: %w", err)
		}
		hash := sha256.New()
		size, err := io.Copy(hash, io.LimitReader(f, api.MaxCode+1))
		if err := errors.Join(err, f.Close()); err != nil {
			return "", fmt.Errorf("store code: %w", err)
		}
		sum := hex.EncodeToString(hash.Sum(nil))
		s.Files = append(s.Files, api.CodeFile{Path: name, Size: size, SHA256: sum})
		paths[sum] = name
	}
	if err := s.Check(); err != nil {
		return "", err
	}
	gaps, err := c.Lacks(ctx, s)
	if err != nil {
		return "", err
	}
	for _, gap := range gaps {
		f, err := root.Open(paths[gap.SHA256])
		if err == nil {
			err = errors.Join(c.Take(ctx, gap.SHA256, 0, f), f.Close())
		}
		if err != nil {
			return "", fmt.Errorf("store code: %w", err)
		}
	}
	return c.Keep(ctx, s)
}
