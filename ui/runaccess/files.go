package runaccess

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/fsm/credential"
)

// List implements Source. It omits the input manifest, and files that are denied, except by their
// content.
func (f Files) List(ctx context.Context, run runs.Ref, after string, limit int) (runs.Page, error) {
	g, err := f.grant(run.Experiment)
	if err != nil {
		return runs.Page{}, err
	}
	page := runs.Page{Symlinks: map[string]string{}, Modes: map[string]fs.FileMode{}}
	hidden := false
	length := func() int { return len(page.Files) + len(page.Links) + len(page.Missing) }
	appendAllowed := func(list, files []runs.File) []runs.File {
		for _, file := range files {
			isCandidate := f.allCheckpoints && runs.InDataset(file.Path) && saves.IsCheckpoint(file.Path)
			if (isCandidate || g.checkFile(file) == nil) && !strings.HasPrefix(file.Path, runs.InputsFile) {
				list = append(list, file)
			} else {
				hidden = true
			}
		}
		return list
	}
	for ; ; after = page.Next {
		more, err := f.gate.store.List(ctx, run, after, max(1, limit-length()))
		if err != nil {
			return runs.Page{}, err
		}
		page.Next = more.Next
		page.Source = more.Source
		page.Outdated = more.Outdated
		page.CopiedAt = more.CopiedAt
		page.Omitted = max(page.Omitted, more.Omitted)
		for _, dir := range more.Environments {
			if g.check(dir) == nil && !slices.Contains(page.Environments, dir) {
				page.Environments = append(page.Environments, dir)
			}
		}
		listed, shown := len(page.Files), len(page.Missing)
		page.Files, page.Missing = appendAllowed(page.Files, more.Files), appendAllowed(page.Missing, more.Missing)
		if len(page.Missing) > shown {
			page.Lost = more.Lost && (page.Lost || shown == 0)
		}
		for _, file := range page.Files[listed:] {
			page.Modes[file.Path] = more.Modes[file.Path]
		}
		for name, target := range more.Symlinks {
			if g.allowsLink(name, target) {
				page.Symlinks[name] = target
			}
		}
		for _, link := range more.Links {
			if g.checkFile(link.File) == nil && g.check(link.Target) == nil {
				page.Links = append(page.Links, link)
			} else {
				hidden = true
			}
		}
		// The cursor is the last name, so a page must not end at a private name. Nor may the page
		// length reveal where such a name sorts.
		last, _ := base64.RawURLEncoding.DecodeString(page.Next)
		if page.Next == "" || (!errors.Is(g.check(string(last)), ErrDenied) && (!hidden || length() >= limit)) {
			return page, nil
		}
	}
}

// Copies is Store.Copies for a reader of the run.
func (f Files) Copies(ctx context.Context, run runs.Ref) (int, error) {
	if _, err := f.grant(run.Experiment); err != nil {
		return 0, err
	}
	return f.gate.store.Copies(ctx, run)
}

// Protected is Store.Protected for a reader of the run.
func (f Files) Protected(ctx context.Context, run runs.Ref) (runs.Protection, error) {
	if _, err := f.grant(run.Experiment); err != nil {
		return runs.Protection{}, err
	}
	return f.gate.store.Protected(ctx, run)
}

// Open implements Source. If name leads through a link, the result has the path of the target.
func (f Files) Open(ctx context.Context, run runs.Ref, name string) (*runs.Reader, error) {
	g, err := f.grant(run.Experiment)
	if err != nil {
		return nil, err
	}
	if err := g.check(name); err != nil {
		return nil, err
	}
	file, target, err := f.openLinked(ctx, run, name)
	if err != nil {
		return nil, err
	}
	masked, err := g.inspect(run, target, file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if masked.mask.Reach() == 0 {
		return file, nil
	}
	masked.from = file.Content
	masked.size = file.Size
	return &runs.Reader{File: file.File, Version: file.Version, Content: masked}, nil
}

// binaryProbe is the number of bytes searched for a NUL byte to distinguish binary data from text.
const binaryProbe = 8000

func isBinary(head []byte) bool { return bytes.IndexByte(head[:min(len(head), binaryProbe)], 0) >= 0 }

// inspect denies access to an input or a file that contains credentials, and selects the mask for any other
// file.
func (g *grant) inspect(run runs.Ref, name string, file *runs.Reader) (*maskedFile, error) {
	if err := g.checkFile(runs.File{Path: name, Modified: file.Modified}); err != nil {
		return nil, err
	}
	if name == runs.Output || name == previousDir+runs.Output { // a killed job may have printed half a secret
		return &maskedFile{mask: g.output, growing: true}, nil
	}
	suspects := slices.DeleteFunc(g.origins(name), func(o origin) bool { return g.privileged || !credential.MayBeFile(o.name) })
	if len(suspects) == 0 && g.text.Reach() == 0 {
		return &maskedFile{}, nil
	}
	size := int64(binaryProbe)
	if len(suspects) > 0 {
		size = credential.MostRead
	}
	head := make([]byte, min(file.Size, size))
	if err := readAt(file, head, 0); err != nil {
		return nil, fmt.Errorf("read %s: %w", g.binary.Text(name), err)
	}
	if slices.ContainsFunc(suspects, func(o origin) bool { return credential.InFile(o.name, head) }) {
		return nil, g.holdsCredentials(name)
	}
	if isBinary(head) {
		return &maskedFile{mask: g.binary}, nil
	}
	a := g.view.Attempt(run.Token)
	return &maskedFile{mask: g.text, growing: a == nil || a.Open()}, nil
}

// Sum returns the SHA-256 of a part of a file as Open would return it.
func (f Files) Sum(ctx context.Context, run runs.Ref, name string, part runs.Part) ([]byte, error) {
	file, err := f.Open(ctx, run, name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if _, masked := file.Content.(*maskedFile); !masked {
		return f.gate.store.Sum(ctx, run, file.Path, part) // computed on the machine that has the file
	}
	if part.From+int64(part.Most) > file.Size {
		return nil, runs.ErrChanged
	}
	sum := sha256.New()
	if _, err = file.Seek(part.From, io.SeekStart); err == nil {
		_, err = io.CopyN(sum, file, int64(part.Most))
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return sum.Sum(nil), nil
}

// OutputMask returns the mask of a run's output, for text that is as private as the output but is
// not in the store. It fails if the reader may not read the output.
func (f Files) OutputMask(experiment uint64) (credential.Mask, error) {
	g, err := f.grant(experiment)
	if err != nil {
		return credential.Mask{}, err
	}
	return g.output, g.check(runs.Output)
}

// OutputTimes returns up to limit marks that tell when a run's output was written, from an offset
// on.
func (f Files) OutputTimes(ctx context.Context, run runs.Ref, from int64, limit int) (marks []outlog.Mark, err error) {
	if err := f.Check(run.Experiment, runs.Output); err != nil {
		return nil, err
	}
	file, err := f.gate.store.Open(ctx, run, runs.OutputTimes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	output, err := f.gate.store.Follow(ctx, run, runs.Output, runs.Part{Most: 1})
	if err != nil {
		return nil, err
	}
	return outlog.ReadTimes(file, file.Size, output.Gap, from, limit)
}
