package code

import (
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestNameInTree(t *testing.T) {
	for _, c := range []struct{ name, link, dir, want string }{
		{".cvlab/inside/data", "/p/data", "/p/data/pets", "data/pets"},
		{".cvlab/inside/data/c/a.bin", "/p/data/c/a.bin", "/p/data/c", "data/c"},
		{".cvlab/beside/sets", "/sets", "/sets/coco", "../sets/coco"},
		{"data/c", "/disk/coco", "/disk/coco", "data/c"},
		{"data/coco", "/disk/coco", "/disk", ""},
		{".cvlab/origin/home", "/home/ana", "/home/ana/pets", ""},
	} {
		if got := nameInTree(api.CodeFile{Path: c.name, Link: c.link}, c.dir); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
