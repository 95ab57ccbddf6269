package fsm_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/s2"

	"github.com/deveronica/cvlab/fsm"
)

// scripted returns a group like those that scripts submit: one config with a different seed each
// time.
func scripted(size int) *fsm.Group {
	g := &fsm.Group{Compress: true}
	for i := range size {
		s := grouped("ana", fmt.Sprint("key ", i), sweep(1))
		s.Spec.Config = fmt.Sprintf("model: resnet18\ndataset: cifar10\noptimizer: adamw(lr=0.001, weight_decay=0.05)\nepochs: 90\nseed: %d\n", i)
		_, s.Digest = s.Measure()
		g.Submissions = append(g.Submissions, s)
	}
	return g
}

func compressedLog(t *testing.T) [][]byte {
	l, plain := foundedAs(t, fsm.Version10), foundedAs(t, fsm.Version10)
	g, same := scripted(20), scripted(20)
	same.Compress = false
	for i := range same.Submissions {
		same.Submissions[i].Digest = nil
	}
	if diff := cmp.Diff(plain.ok(same), l.ok(g)); diff != "" || digest(plain.state) != digest(l.state) {
		t.Errorf("a compressed group with digests leads to another state or answer:\n%s", diff)
	}
	if small, large := len(l.log[len(l.log)-1]), len(plain.log[len(plain.log)-1]); small > large/2 {
		t.Errorf("the entry has %d bytes, and %d without compression", small, large)
	}
	s := g.Submissions[3]
	if r := l.apply(fsm.Entry{By: s.By, Key: s.Key, Command: &s.Submit}); r.Refused() || r.Experiments[0] != 4 {
		t.Errorf("a repeat outside the group hears %+v", r)
	}
	return l.log
}

func TestACompressedGroupDoesWhatAPlainOneDoes(t *testing.T) { compressedLog(t) }

func TestACompressedGroupComesBackWhole(t *testing.T) {
	want := scripted(20)
	got, err := fsm.Decode(encode(t, fsm.Entry{Command: want}))
	if diff := cmp.Diff(want, got.Command); err != nil || diff != "" {
		t.Error(err, diff)
	}
}

func TestAGroupThatDoesNotShrinkStaysPlain(t *testing.T) {
	g := scripted(2)
	for i := range 200 {
		g.Submissions[0].Spec.Config += fmt.Sprintf("%x", sha256.Sum256([]byte{byte(i)}))
	}
	if data := encode(t, fsm.Entry{Command: g}); !bytes.Contains(data, []byte(`"body":{"submissions":`)) {
		t.Errorf("the entry is %.100s", data)
	}
}

func TestOlderClustersGetNoCompressedGroup(t *testing.T) {
	withDigests := scripted(2)
	onlyCompressed := &fsm.Group{Compress: true, Submissions: []fsm.Grouped{grouped("ana", "a", sweep(1))}}
	withDigests.Compress = false
	for _, g := range []*fsm.Group{withDigests, onlyCompressed} {
		if err := fsm.Fit(g, fsm.Version9); !errors.Is(err, fsm.ErrNotYet) {
			t.Errorf("%+v gives %v", g, err)
		}
	}
}

func TestCompressedEntriesThatAreNotUnderstood(t *testing.T) {
	entry := func(kind string, block []byte, more string) []byte {
		return fmt.Appendf(nil, `{"kind":%q,"at":"2026-01-01T00:00:00Z","snappy":%q%s}`, kind, base64.StdEncoding.EncodeToString(block), more)
	}
	whole := s2.EncodeSnappy(nil, []byte(`{"submissions":[]}`))
	if _, err := fsm.Decode(entry("group", whole, "")); err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{
		"another command": entry("cancel", s2.EncodeSnappy(nil, []byte(`{}`)), ""),
		"two bodies":      entry("group", whole, `,"body":{}`),
		"cut off":         entry("group", whole[:len(whole)-1], ""),
		"empty":           entry("group", nil, ""),
		"a false length":  entry("group", binary.AppendUvarint(nil, 1<<31-1), ""),
		"too large":       entry("group", s2.EncodeSnappy(nil, append(bytes.Repeat([]byte(" "), fsm.MaxEntry), "{}"...)), ""),
	} {
		if _, err := fsm.Decode(data); !errors.Is(err, fsm.ErrUnknownCommand) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
