package unlisted

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
)

// TestLibrariesReadWhatTheTerminalWould has the real libraries.
func TestDownloadsThatMayDiffer(t *testing.T) {
	const model = "huggingface/hub/models--a--b"
	for name, c := range map[string]struct {
		files, read, absent string
		late, failed        bool
		want                string // the compared path, and what would follow
	}{
		"a repository":         {files: "torch/hub/a_b_main/models/a.yaml", read: "torch/hub/a_b_main/models/a.yaml", want: "torch/hub/a_b_main torch/hub"},
		"new weights":          {files: "torch/hub/checkpoints/a.pth", absent: "torch/hub/checkpoints/a.pth", want: "torch/hub/checkpoints/a.pth torch/hub"},
		"torchvision's":        {files: "torch/hub/checkpoints/resnet18-f37072fd.pth", read: "torch/hub/checkpoints/resnet18-f37072fd.pth"},
		"during a download":    {files: "torch/hub/checkpoints/a.pth.1f.partial", absent: "torch/hub/checkpoints/a.pth"},
		"a branch":             {files: model + "/refs/main", read: model + "/refs/main", want: model + "/refs/main " + model},
		"a blob":               {files: model + "/blobs/1f", read: model + "/blobs/1f"},
		"an optional file":     {absent: model + "/snapshots/1f/a.json", want: model + "/snapshots/1f/a.json " + model},
		"after much progress":  {absent: model + "/snapshots/1f/a.json", late: true},
		"a failure":            {absent: model, late: true, failed: true, want: model + " " + model},
		"a dataset, if online": {files: "huggingface/datasets/a/b/0/1f/c.arrow", read: "huggingface/datasets/a/b huggingface/datasets/a/b/0/1f"},
		"an unpacked archive":  {files: "huggingface/datasets/downloads/extracted/1f/a.txt", absent: "huggingface/datasets/downloads", failed: true},
		"the token":            {files: "huggingface/token", read: "huggingface/token"},
	} {
		t.Run(name, func(t *testing.T) {
			since := time.Now().Add(-time.Second)
			if c.read != "" {
				since = since.Add(time.Hour)
			}
			home := makeHome(t, strings.TrimSuffix(".cache/"+c.files, ".cache/"))
			spec := &fsm.Spec{Terminal: &fsm.Terminal{Home: "/home/ana"}, Exported: map[string]string{"XDG_CACHE_HOME": "/data/ana"}}
			check := Check{Home: home, OriginHome: "/home/ana", Since: since, Failed: c.failed}
			check.Downloads = localdata.Caches(spec, map[string]string{"HOME": home})
			for path := range strings.FieldsSeq(c.read + " " + c.absent) {
				r := places.Access{Path: filepath.Join(home, ".cache", path), Absent: c.absent != "", Read: c.read != ""}
				if c.late {
					r.At = check.Began.Add(time.Hour)
				}
				check.Reads = append(check.Reads, r)
			}
			var got []string
			for _, u := range check.Select() {
				got = append(got, u.Path, u.Follows)
			}
			if got := strings.ReplaceAll(strings.Join(got, " "), "/data/ana/", ""); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestWhatSheDownloadsDuringARunDoesNotStopIt(t *testing.T) {
	q := Question{Home: makeHome(t, "torch/hub/a_b_main/hubconf.py")}
	q.Uses = []Use{{Path: q.Home + "/torch/hub/a_b_main", Follows: q.Home + "/torch/hub"}}
	for offset, want := range map[time.Duration]string{time.Hour: "torch/hub/a_b_main", -time.Hour: ""} {
		q.Began = time.Now().Add(offset)
		if got := relative(q.Home, q.Choose().Follow); got != want {
			t.Errorf("for a start in %v got %q, want %q", offset, got, want)
		}
	}
}
