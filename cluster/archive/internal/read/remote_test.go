//go:build full

package read

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
)

func TestPieceEncoding(t *testing.T) {
	p := Piece{File: runs.File{Path: "x", Size: 10, Modified: time.Unix(7, 8).UTC(), Final: true}, version: "1-2.3", data: []byte("abc")}
	got, err := decodePiece("x", p.Encode())
	if err != nil || got.File != p.File || string(got.data) != "abc" || got.version != p.version {
		t.Errorf("%+v, %v", got, err)
	}
	for _, damaged := range []string{"", strings.Repeat("\x02", 17), strings.Repeat("\x02", 18)} {
		if _, err := decodePiece("x", []byte(damaged)); err == nil {
			t.Errorf("%q was taken", damaged)
		}
	}
}
