package unlisted

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/executor/lib/localdata"
)

// Digest returns a digest of the names and the content at a path, or "" if it cannot read them all
// before ctx is done. It leaves out the files that were written after skipAfter, unless that is zero.
func Digest(ctx context.Context, path string, skipAfter time.Time, alive func()) string {
	sum := sha256.New()
	buf := make([]byte, 1<<20)
	var add func(name string) error
	add = func(name string) error {
		info, err := os.Stat(name) // it fails in a loop of links
		if err != nil {
			return nil
		}
		if info.IsDir() {
			entries, err := os.ReadDir(name)
			for _, e := range entries {
				if err == nil && !localdata.IsPlaceholder(e.Name()) && !localdata.IsVolatile(e.Name()) {
					err = errors.Join(ctx.Err(), add(filepath.Join(name, e.Name())))
				}
			}
			return err
		}
		if made, _, _ := madeAt(name); !info.Mode().IsRegular() || (!skipAfter.IsZero() && made.After(skipAfter)) {
			return nil
		}
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		defer file.Close()
		fmt.Fprintf(sum, "%q %d\n", name[len(path):], info.Size())
		for n := int64(1); n > 0 && err == nil; alive() {
			n, err = io.CopyBuffer(sum, io.LimitReader(file, 16*int64(len(buf))), buf)
			err = errors.Join(err, ctx.Err())
		}
		return err
	}
	if add(path) != nil {
		return ""
	}
	return hex.EncodeToString(sum.Sum(nil))
}
