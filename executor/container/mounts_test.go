//go:build full

package container

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// makeTree creates "dir/", "file" and "link -> target" entries, and returns their root. Absolute
// targets are made relative, so that they stay below it.
func makeTree(t *testing.T, entries ...string) string {
	t.Helper()
	root, err := filepath.EvalSymlinks(t.TempDir())
	for _, entry := range entries {
		name, target, isLink := strings.Cut(entry, " -> ")
		if err == nil {
			err = os.MkdirAll(root+filepath.Dir(name), 0o755)
		}
		switch {
		case err != nil:
		case isLink:
			target, _ = filepath.Rel(filepath.Dir(name), target)
			err = os.Symlink(target, root+name)
		case !strings.HasSuffix(name, "/"):
			err = os.WriteFile(root+name, nil, 0o644)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func TestMounts(t *testing.T) {
	var crowded []string
	for i := range maxMerged + 1 {
		crowded = append(crowded, fmt.Sprint("/data/", i))
	}
	home := []Mount{{Source: "/home/ana", Target: "/home/ana"}}
	for name, c := range map[string]struct {
		host, image []string
		required    []Mount
		want, notes string
	}{
		"system directories": {
			host: []string{"/usr/bin/", "/bin -> /usr/bin", "/opt/x/", "/swap", "/data/", "/a:b/"}, want: "/data:/data",
		},
		"a link": {
			host: []string{"/mnt/big/data/", "/data -> /mnt/big/data", "/gone -> /mnt/gone"}, want: "/mnt/big/data:/data /mnt:/mnt",
		},
		"links into a directory of the image": {
			host:  []string{"/var/sets/coco/", "/opt/conda/", "/data/coco -> /var/sets/coco", "/data/conda -> /opt/conda"},
			image: []string{"/opt/conda/bin/"}, want: "/data:/data /var/sets/coco:/var/sets/coco",
		},
		"a linked home": {
			host: []string{"/usr/people/ana/", "/home/ana -> /usr/people/ana"}, required: home, want: "/home:/home /usr/people/ana:/usr/people/ana",
		},
		"empty in the image": {host: []string{"/data/a"}, image: []string{"/data/"}, want: "/data:/data"},
		"in both": {
			host:  []string{"/workspace/mine/a", "/workspace/sets/coco/", "/workspace/out/", "/workspace/README"},
			image: []string{"/workspace/train.py", "/workspace/sets/mnist/", "/workspace/out/", "/workspace/README"},
			want:  "/workspace/mine:/workspace/mine /workspace/out:/workspace/out /workspace/sets/coco:/workspace/sets/coco",
			notes: "container.merged container.image_wins",
		},
		"homes in both": {
			host: []string{"/home/ana/a", "/home/bo/"}, image: []string{"/home/ubuntu/a", "/home/ana/b"}, required: home,
			want: "/home/ana:/home/ana /home/bo:/home/bo",
		},
		"too many to merge": {host: crowded, image: []string{"/data/a"}, want: "/data:/data", notes: "container.host_wins"},
		"a missing target below a data directory": {
			host: []string{"/var/runs/7/", "/data/coco/", "/data/nodes/b/"}, required: []Mount{{Source: "/var/runs/7", Target: "/data/nodes/a/7"}},
			want: "/data/coco:/data/coco /var/runs/7:/data/nodes/a/7 /data/nodes/b:/data/nodes/b",
		},
		"a read-only directory below a writable one": {
			host: []string{"/home/ana/pets/a"}, required: append(home[:1:1], Mount{Source: "/home/ana/pets", Target: "/home/ana/pets", ReadOnly: true}),
			want: "/home:/home /home/ana/pets:/home/ana/pets:ro",
		},
		"a target inside a moved directory": {
			host:     []string{"/var/runs/7/data/", "/var/sets/pets/"},
			required: []Mount{{Source: "/var/runs/7", Target: "/var/a/7"}, {Source: "/var/sets/pets", Target: "/var/a/7/data", ReadOnly: true}},
			want:     "/var/runs/7:/var/a/7 /var/sets/pets:/var/a/7/data:ro",
		},
		"another path in the container": {
			host: []string{"/srv/runs/7/"}, required: []Mount{{Source: "/srv/runs/7", Target: "/var/other/7", ReadOnly: true}},
			want: "/srv:/srv /srv/runs/7:/var/other/7:ro",
		},
	} {
		t.Run(name, func(t *testing.T) {
			image := makeTree(t, c.image...)
			mounts, notes, err := planMounts(makeTree(t, c.host...), &Plan{Mounts: c.required}, func(dirs []string) (map[string][]string, error) {
				found := map[string][]string{}
				for _, dir := range dirs {
					entries, _ := os.ReadDir(image + dir)
					for _, e := range entries {
						found[dir] = append(found[dir], e.Name())
					}
				}
				return found, nil
			})
			if got := strings.Trim(fmt.Sprint(mounts), "[]"); err != nil || got != c.want {
				t.Errorf("got %s, %v; want %s", got, err, c.want)
			}
			var codes []string
			for _, note := range notes {
				codes = append(codes, note.Code())
			}
			if !slices.Equal(codes, strings.Fields(c.notes)) {
				t.Errorf("got notes %v, want %s", notes, c.notes)
			}
		})
	}
}

func TestMountsOfFileServers(t *testing.T) {
	root := makeTree(t, "/data/", "/nas/", "/net/", "/sets -> /nas")
	m := &mounter{root: root, silent: []string{root + "/nas"}, table: []proc.Mount{
		{Point: "/", Type: "ext4", Shared: true}, {Point: root + "/nas", Type: "nfs4"}, {Point: root + "/net/lab", Type: "autofs"},
	}}
	for _, dir := range m.entries("/", maxScanned) {
		m.add(dir, false)
	}
	// Docker refuses rslave below a private mount.
	for _, want := range []string{"/data:/data /net:/net:rslave", "/data:/data /net:/net"} {
		var got []string
		for _, mount := range m.result() {
			got = append(got, mount.volume())
		}
		if !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("got %s, want %s", got, want)
		}
		m.table[0].Shared = false
	}
}
