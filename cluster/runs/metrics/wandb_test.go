package metrics

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// The layout of a .wandb file.
const (
	logMagic, logBlock, logHead           = ":W&B\xe1\xbe\x00", 32 << 10, 7
	logFull, logFirst, logMiddle, logLast = 1, 2, 3, 4

	fieldHistory, fieldSummary, fieldConfig, fieldMetric, fieldRun, fieldExit = 2, 3, 5, 12, 17, 18
	fieldItems, fieldNestedKey, fieldValue                                    = 1, 2, 16
	fieldMetricGlob, fieldMetricAxis, fieldRunID, fieldRunConfig              = 2, 4, 1, 4
)

func protoField(num protowire.Number, parts ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, num, protowire.BytesType), strings.Join(parts, "")))
}

// wandbRecord encodes items such as "a b=1", whose nested keys are separated by spaces.
func wandbRecord(kind protowire.Number, items ...string) string {
	var body []string
	for _, item := range items {
		key, value, _ := strings.Cut(item, "=")
		var parts []string
		for k := range strings.FieldsSeq(key) {
			parts = append(parts, protoField(fieldNestedKey, k))
		}
		body = append(body, protoField(fieldItems, append(parts, protoField(fieldValue, value))...))
	}
	return protoField(kind, body...)
}

// wandbFile splits records into chunks and blocks.
func wandbFile(records ...string) string {
	out := []byte(logMagic)
	for _, rest := range records {
		for first := true; first || rest != ""; first = false {
			if room := logBlock - len(out)%logBlock; room < logHead {
				out = append(out, make([]byte, room)...)
			}
			n := min(len(rest), logBlock-len(out)%logBlock-logHead)
			kind := map[[2]bool]byte{{true, true}: logFull, {true, false}: logFirst, {false, false}: logMiddle, {false, true}: logLast}[[2]bool{first, n == len(rest)}]
			chunk := append([]byte{kind}, rest[:n]...)
			out = binary.LittleEndian.AppendUint32(out, crc32.ChecksumIEEE(chunk))
			out = append(binary.LittleEndian.AppendUint16(out, uint16(n)), chunk...)
			rest = rest[n:]
		}
	}
	return string(out)
}

const (
	someJournal = "wandb/cvlab-00000-1800000000000-offline-run-20270115_080000-a1.jsonl"
	someWandb   = "wandb/offline-run-20270115_080000-a1/run-a1.wandb"
)

// wandbScript returns the journal and the .wandb file of one script.
func wandbScript() (journal, file string) {
	journal = `{"start":0}
{"define":"val/*","axis":"epoch"}
{"log":{"val/acc":0.10000000149011612}}
{"log":{"epoch":7,"train":{"loss": 2},"note":"text","pred":{"_type": "image-file", "width": 8}},"commit":true}
{"log":{"val/acc":0.5,"x":NaN},"commit":true}
{"log":{"x":1},"step":10}
{"log":{"x":2,"done":true},"step":10}
{"log":{"x":9},"step":3}
{"summary":{"test/acc":0.75,"x":100}}
`
	first := []string{"_step=0", "_runtime=1", "val/acc=0.10000000149011612", "epoch=7", "train loss=2", `note="text"`, `pred _type="image-file"`, "pred width=8"}
	return journal, wandbFile(
		protoField(fieldMetric, protoField(fieldMetricGlob, "val/*"), protoField(fieldMetricAxis, "epoch")),
		wandbRecord(fieldSummary, first...), wandbRecord(fieldHistory, first...),
		wandbRecord(fieldHistory, "_step=1", "val/acc=0.5", "x=NaN"),
		wandbRecord(fieldHistory, "_step=10", "x=2", "done=true"),
		wandbRecord(fieldSummary, "test/acc=0.75", "x=100", "x max=2", "_wandb runtime=3"),
	)
}

func TestWandbJournalAndFileAgree(t *testing.T) {
	journal, file := wandbScript()
	want := []string{"epoch 0 7", "train.loss 0 2", "val/acc 7 0.1", "val/acc 7 0.5", "x 1 NaN", "done 10 1", "x 10 2", "test/acc 10 0.75"}
	for name, text := range map[string]string{someJournal: journal, someWandb: file} {
		if diff := cmp.Diff(want, pointsOf(formats.NewReader(name), []byte(text), len(text))); diff != "" {
			t.Errorf("%s (-want +got)\n%s", name, diff)
		}
	}
}

func TestWandbRunsInADirectory(t *testing.T) {
	journal := func(rank, n int, dir string) string {
		return fmt.Sprintf("wandb/cvlab-%05d-180000000000%d-%s.jsonl", rank, n, dir)
	}
	loss := func(v int) string { return fmt.Sprintf(`{"log":{"loss":%d},"commit":true}`+"\n", v) }
	row := func(step, v int) string {
		return wandbFile(wandbRecord(fieldHistory, fmt.Sprint("_step=", step), fmt.Sprint("loss=", v)))
	}
	for name, c := range map[string]struct {
		files map[string]string
		want  string
	}{
		"the journal replaces the file": {map[string]string{someJournal: loss(1), "out/" + someWandb: row(0, 2)}, "loss: 0=1\n"},
		"no journal":                    {map[string]string{"checkpoints/" + someWandb: row(4, 2)}, "loss: 4=2\n"},
		"a step that is not committed":  {map[string]string{someJournal: `{"log":{"loss":3},"step":50}` + "\n"}, "loss: 50=3\n"},
		"a value awaits its step metric": {map[string]string{
			someJournal: `{"define":"acc","axis":"it"}` + "\n" + `{"log":{"it":5,"acc":1},"commit":true}` + "\n" + `{"log":{"acc":2,"lr":3}}` + "\n",
		}, "acc: 5=1\nlr: 1=3\n"},
		"ranks and runs": {map[string]string{
			journal(1, 1, "offline-run-1-a"): loss(2), journal(0, 2, "offline-run-1-z"): loss(1), journal(0, 3, "offline-run-1-b"): loss(3), journal(2, 1, "offline-run-1-c"): loss(1),
		}, "loss: 0=1\nrank1/loss: 0=2\nrun2/loss: 0=3\n"},
		"splits in a value": {map[string]string{
			someJournal:                 `{"log":{"phase":"train","loss":1},"step":2}` + "\n" + `{"log":{"phase":"val","loss":3},"step":2}` + "\n",
			"wandb/run-1-b/run-b.wandb": wandbFile(wandbRecord(fieldHistory, "_step=4", `split="test"`, "acc=5")),
		}, "test/acc: 4=5\ntrain/loss: 2=1\nval/loss: 2=3\n"},
		"another log keeps its steps": {map[string]string{someJournal: loss(5), "a/b/metrics.csv": "step,loss\n7,5\n"}, "loss: 7=5\n"},
		"another log keeps its name":  {map[string]string{someJournal: loss(1), "a/b/metrics.csv": "step,loss\n1,5\n"}, "loss: 1=5\nwandb/loss: 0=1\n"},
		"a resumed online run": {map[string]string{
			"wandb/run-20270115_080000-a/run-a.wandb": row(0, 2), "wandb/run-20270116_080000-a/run-a.wandb": row(1, 1),
		}, "loss: 0=2 1=1\n"},
		"W&B's own files": {map[string]string{
			"wandb/run-1-a/files/output.log": "step,loss\n1,2\n", "wandb/run-1-a/logs/debug-internal.log": `{"step":1,"pid":2}` + "\n",
			"wandb/run-1-a/files/wandb-history.jsonl": `{"_step":1,"old":2}` + "\n", "wandb/run-1-a/files/mine.csv": "step,acc\n1,2\n",
		}, "acc: 1=2\n"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			for file, text := range c.files {
				p.write(file, text)
			}
			p.update(true)
			if diff := cmp.Diff(c.want, p.brief()); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
}

// The hook creates the journal after W&B has created its file, and removes it after a failure.
func TestWandbRunHasOneSourceAtATime(t *testing.T) {
	p := newPlace(t)
	expect := func(when, want string) {
		t.Helper()
		p.update(true)
		if diff := cmp.Diff(want, p.brief()); diff != "" {
			t.Errorf("%s (-want +got)\n%s", when, diff)
		}
	}
	first := wandbRecord(fieldHistory, "_step=0", "loss=3")
	p.write(someWandb, wandbFile(first))
	expect("before the journal", "loss: 0=3\n")

	p.write(someJournal, `{"log":{"loss":3},"commit":true}`+"\n"+`{"log":{"loss":2},"commit":true}`+"\n")
	expect("with the journal", "loss: 0=3 1=2\n")

	if err := os.Remove(filepath.Join(p.dir, someJournal)); err != nil {
		t.Fatal(err)
	}
	p.write(someWandb, wandbFile(first,
		wandbRecord(fieldHistory, "_step=1", "loss=2"),
		wandbRecord(fieldHistory, "_step=2", "loss=1")))
	expect("without the journal", "loss: 0=3 1=2 2=1\n")
}

// Truncation loses only the last record, and damage only the records of one block.
func TestDamagedWandbFile(t *testing.T) {
	var records, want []string
	for i := range 3000 {
		items := []string{fmt.Sprint("_step=", i), fmt.Sprint("loss=", i)}
		if i == 1500 {
			items = append(items, `text="`+strings.Repeat("x", 3*logBlock)+`"`)
		}
		records, want = append(records, wandbRecord(fieldHistory, items...)), append(want, fmt.Sprintf("loss %d %d", i, i))
	}
	file := []byte(wandbFile(records...))
	for _, size := range []int{1000, logBlock, len(file)} {
		if got := pointsOf(formats.NewReader(someWandb), file, size); !slices.Equal(got, want) {
			t.Errorf("in pieces of %d: %d points, want %d", size, len(got), len(want))
		}
	}
	r := formats.NewReader(someWandb)
	if got := pointsOf(r, file[:len(file)-3], formats.PieceSize); !slices.Equal(got, want[:len(want)-1]) || len(r.Told().Notes) > 0 {
		t.Errorf("truncated: %d points, notes %v", len(got), r.Told().Notes)
	}
	file[logBlock-2000] ^= 1
	r = formats.NewReader(someWandb)
	if got := pointsOf(r, file, formats.PieceSize); len(got) < len(want)-60 || len(got) == len(want) || len(r.Told().Notes) != 1 {
		t.Errorf("damaged: %d points, notes %v", len(got), r.Told().Notes)
	}
}

func FuzzWandb(f *testing.F) {
	journal, file := wandbScript()
	f.Add([]byte(journal), 7)
	f.Add([]byte(file), 3)
	f.Add([]byte(wandbRecord(fieldHistory, "_step=1", "a b=2")+wandbRecord(fieldConfig, "lr=0.1")), 1)
	f.Add([]byte(protoField(fieldRun, protoField(fieldRunID, "a"), wandbRecord(fieldRunConfig, "a=[1]"))+protoField(fieldExit)), 1)
	f.Fuzz(func(t *testing.T, data []byte, size int) {
		if size < 1 || len(data) > 1<<17 {
			return
		}
		pointsOf(formats.NewReader(someJournal), data, size)
		// The second form has valid checksums, so the input reaches the decoder.
		for _, file := range [][]byte{data, []byte(wandbFile(string(data)))} {
			pointsOf(formats.NewReader(someWandb), file, size)
			if _, err := formats.ReadWandbRun(t.Context(), bytes.NewReader(file)); err != nil && bytes.HasPrefix(file, []byte(logMagic)) {
				t.Fatal(err)
			}
		}
	})
}
