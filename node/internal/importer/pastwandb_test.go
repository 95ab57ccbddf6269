package importer

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

const wandbStart = 1_800_000_000

func protoText(num protowire.Number, parts ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, num, protowire.BytesType), strings.Join(parts, "")))
}

func protoNumber(num protowire.Number, v int) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, num, protowire.VarintType), uint64(v)))
}

// wandbFixture returns the .wandb file of a run that starts some hours after wandbStart and lasts a
// minute. With a negative exit code, the last record is truncated.
func wandbFixture(id, name string, hour, exit int) *fstest.MapFile {
	item := func(key, value string) string { return protoText(1, protoText(1, key), protoText(16, value)) }
	start := wandbStart + 3600*hour
	config := protoText(4, item("_wandb", "{}"), item("lr", "1e-05"), item("layers", "[2, 3]"), item("steps", "1000000"), item("tag", `"old"`))
	out := []byte(":W&B\xe1\xbe\x00")
	for _, record := range []string{
		protoText(17, protoText(1, id), protoText(3, "vision"), config, protoText(8, name), protoText(17, protoNumber(1, start))),
		protoText(5, item("tag", `"no"`)),
		protoText(2, item("_step", "0"), item("_timestamp", fmt.Sprint(start+30)), item("loss", "1")),
		protoText(18, protoNumber(1, exit), protoNumber(2, 60)),
	} {
		chunk := append([]byte{1}, record...)
		out = binary.LittleEndian.AppendUint32(out, crc32.ChecksumIEEE(chunk))
		out = append(binary.LittleEndian.AppendUint16(out, uint16(len(record))), chunk...)
	}
	if exit < 0 {
		out = out[:len(out)-2]
	}
	return &fstest.MapFile{Data: out}
}

func TestPastWandbRuns(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(filepath.Join(dir, "outputs", "wandb"), fstest.MapFS{
		"offline-run-21-a/run-a.wandb":                wandbFixture("a", "", 0, 0),
		"offline-run-21-a/files/media/images/x_0.png": {},
		"offline-run-21-a/logs/debug.log":             {},
		"run-22-b/run-b.wandb":                        wandbFixture("b", "two\nlines", 1, -1),
		"run-23-b/run-b.wandb":                        wandbFixture("b", "", 2, 3),
		"run-24-c/run-c.wandb":                        wandbFixture("c", "killed", 3, -1),
		"run-25-d/run-d.wandb":                        wandbFixture("d", "stopped", 4, 255),
		"run-26-e/run-e.wandb":                        {Data: []byte("something else")},
		"run-27-f/files/config.yaml":                  {},
		"run-28-g/run-g.wandb":                        wandbFixture("g", "running", 48, -1),
	})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(wandbStart+49*3600, 0)
	for _, err := range []error{
		os.Symlink("offline-run-21-a", filepath.Join(dir, "outputs/wandb/latest-run")),
		os.Symlink("../../run-22-b/run-b.wandb", filepath.Join(dir, "outputs/wandb/offline-run-21-a/files/model.pt")),
		os.Chtimes(filepath.Join(dir, "outputs/wandb/run-24-c/run-c.wandb"), now, now), // a fresh copy
		os.Chtimes(filepath.Join(dir, "outputs/wandb/run-28-g/run-g.wandb"), now, now),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	find := func(below, project string) ([]*pastRun, []string) {
		t.Helper()
		root, err := os.OpenRoot(filepath.Join(dir, below))
		if err != nil {
			t.Fatal(err)
		}
		defer root.Close()
		runs, problems, err := findPastRuns(t.Context(), root, project, now)
		if err != nil || len(runs) == 0 {
			t.Fatalf("no runs in %s: %v, %q", below, err, problems)
		}
		return runs, problems
	}

	runs, problems := find("outputs/wandb", "")
	var got []string
	for _, r := range runs {
		got = append(got, fmt.Sprintf("%s/%s %s %s %v", r.project, r.spec().Name, r.class, r.ended.Sub(r.started), r.count()))
	}
	for _, text := range problems {
		name, _, _ := strings.Cut(text, ":")
		got = append(got, name)
	}
	want := []string{
		"vision/a completed 1m0s 2", "vision/two lines user error 1h1m0s 2", "vision/killed user error 30s 1", "vision/stopped cancelled 1m0s 1",
		"run-27-f", "run-26-e/run-e.wandb", "offline-run-21-a/files/model.pt", "run-28-g/run-g.wandb",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	if want := "layers:\n  - 2\n  - 3\nlr: 1e-05\nsteps: 1000000\ntag: \"no\"\n"; runs[0].config != want {
		t.Errorf("config:\n%s\nwant:\n%s", runs[0].config, want)
	}
	s := runs[0].spec()
	if text, err := spec.Render(&s, 0, spec.Handed{}); err != nil || !strings.Contains(text, "- 3") {
		t.Errorf("the list in the config is not kept: %q, %v", text, err)
	}
	for _, below := range []string{".", "outputs/wandb/offline-run-21-a"} {
		if again, _ := find(below, "other"); again[0].origin != runs[0].origin || again[0].project != "other" || again[0].count() != 2 {
			t.Errorf("found from %s: %+v, want the run %+v", below, again[0], runs[0])
		}
	}
}
