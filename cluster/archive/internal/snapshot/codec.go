package snapshot

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

const recordMagic = "cvlabrun1\n"

// Encode gives: magic, a line of JSON, the listing, and the BLAKE3 of all that.
func (s *Snapshot) Encode() ([]byte, error) {
	head, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("write a snapshot: %w", err)
	}
	list, err := store.EncodeListing(s.Entries)
	if err != nil {
		return nil, err
	}
	data := slices.Concat([]byte(recordMagic), head, []byte("\n"), list)
	sum := store.Sum(data)
	return append(data, sum[:]...), nil
}

// Decode believes nothing that encode has not written. Errors wrap store.ErrDamaged.
func Decode(data []byte) (*Snapshot, error) {
	end := len(data) - len(store.Digest{})
	if end < 0 || store.Sum(data[:end]) != store.Digest(data[end:]) {
		return nil, fmt.Errorf("read a snapshot: %w", store.ErrDamaged)
	}
	rest, ok := bytes.CutPrefix(data[:end], []byte(recordMagic))
	head, list, ok2 := bytes.Cut(rest, []byte("\n"))
	if !ok || !ok2 {
		return nil, fmt.Errorf("read a snapshot: %w", store.ErrDamaged)
	}
	r := &Snapshot{}
	err := json.Unmarshal(head, r)
	if err == nil {
		err = CheckRun(r.Run)
	}
	if err == nil {
		r.Entries, err = store.DecodeListing(list)
	}
	if err != nil {
		return nil, fmt.Errorf("read a snapshot: %w: %w", store.ErrDamaged, err)
	}
	for i, e := range r.Entries {
		if e.Modified.IsZero() { // a listing cannot tell the start of 1970 from no time
			r.Entries[i].Modified = time.Unix(0, 0).UTC()
		}
	}
	return r, nil
}

// CheckRun refuses a run whose names cannot be a directory's.
func CheckRun(r runs.Ref) error {
	isInvalid := func(c rune) bool {
		isLetter := 'a' <= c && c <= 'z'
		isDigit := '0' <= c && c <= '9'
		return !isLetter && !isDigit && c != '-'
	}
	if r.Token.IsZero() || r.Node == "" || len(r.Node) > 64 || strings.ContainsFunc(r.Node, isInvalid) || r.Attempt < 0 {
		return fmt.Errorf("%w: not a valid run", fs.ErrInvalid)
	}
	return nil
}

// Key names a run in files and in hashes.
func Key(r runs.Ref) string { return r.Token.String() + "_" + r.Node }

// ParseKey is the inverse of Key.
func ParseKey(name string) (token fsm.Token, node string, ok bool) {
	text, node, found := strings.Cut(name, "_")
	token, err := fsm.ParseToken(text)
	return token, node, found && err == nil
}
