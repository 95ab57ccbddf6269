//go:build full

package envtree

import (
	"os"
	"strings"
	"testing"
)

func TestTorchTargets(t *testing.T) {
	const (
		torch   = "e/lib/python3.12/site-packages/torch"
		targets = "sm_75 sm_90a sm_120 compute_120"
		cuda    = "cuda: Optional[str] = '12.8'\n"
	)
	library := strings.Repeat("x", 200<<10) + "\x00sm_80\x00compute_mode\x00" + targets + "\x00sm_80 is required for this kernel, and more text\x00"
	for _, tt := range []struct {
		name, version, at, library, want string
	}{
		{"a wheel", cuda, torch + "/lib", library, targets},
		{"conda's link", cuda, "e/lib", library, targets},
		{"no list", cuda, torch + "/lib", "\x00compute_mode\x00", ""},
		{"no library", cuda, "e/share", library, ""},
		{"a build without CUDA", "cuda = None\n", torch + "/lib", library, ""},
	} {
		dir := fileSystem(t, map[string]string{
			"e/conda-meta/history": "", torch + "/version.py": tt.version, torch + "/lib/libc10.so": "", tt.at + "/libtorch_python.so": tt.library,
		})
		if tt.at == "e/lib" {
			if err := os.Symlink("../../../../libtorch_python.so", dir+"/"+torch+"/lib/libtorch_python.so"); err != nil {
				t.Fatal(err)
			}
		}
		if p, err := PlatformOf(t.Context(), dir, "/e", ""); err != nil || p.Targets != tt.want {
			t.Errorf("%s: got %q, %v; want %q", tt.name, p.Targets, err, tt.want)
		}
	}
}
