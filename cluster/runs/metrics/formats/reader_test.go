package formats

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats/eventtest"
)

// readAll feeds data in pieces of a size and lists what came out.
func readAll(r Reader, data []byte, piece int) []string {
	var got []string
	sink := func(key string, p Point) {
		line := fmt.Sprintf("%s %v %v", key, p.Step, p.Value)
		if !math.IsNaN(p.Wall) {
			line += fmt.Sprintf(" at %.3f", p.Wall)
		}
		got = append(got, line)
	}
	for chunk := range slices.Chunk(data, piece) {
		r.Feed(chunk, sink)
	}
	r.Flush(sink)
	return got
}

func TestReaders(t *testing.T) {
	for _, c := range []struct {
		name, file, text string
		want             []string
	}{
		{"cvlab-kit", "a.csv", "step,train_loss,accuracy,val_loss\n1,0.41784166800789535,0.6666666666666666,0.519289321359247\n21,0.0053,,\n",
			[]string{"train_loss 1 0.41784166800789535", "accuracy 1 0.6666666666666666", "val_loss 1 0.519289321359247", "train_loss 21 0.0053"}},
		{"no newline at the end", "a.csv", "step,loss\r\n1,2\r\n2,3", []string{"loss 1 2", "loss 2 3"}},
		{"no step", "a.csv", "loss,acc\n2,0.5\n\n1,0.75\n", []string{"loss 1 2", "acc 1 0.5", "loss 2 1", "acc 2 0.75"}},
		{"epoch and time", "a.csv", "epoch,timestamp,loss\n3,2026-03-01 12:00:00.5,2\n4,1772366401500,1\n",
			[]string{"loss 3 2 at 1772366400.500", "loss 4 1 at 1772366401.500"}},
		{"epoch beside step", "a.csv", "step,epoch,loss\n100,1,2\n", []string{"epoch 100 1", "loss 100 2"}},
		{"text, NaN, infinity, booleans", "a.csv", "step,a,b,c,d,e\n1,nan,inf,adam,True,-inf\n", []string{"a 1 NaN", "b 1 +Inf", "d 1 1", "e 1 -Inf"}},
		{"quoted", "a.csv", "step,\"loss, train\",\"a \"\"b\"\"\"\n1,\"2\",3\n", []string{"loss, train 1 2", `a "b" 1 3`}},
		{"a row that says no step", "a.csv", "step,loss\n,1\nx,2\n3,3\n", []string{"loss 3 3"}},
		{"short and long rows", "a.csv", "step,a,b\n1,2\n2,3,4,5\n", []string{"a 1 2", "a 2 3", "b 2 4"}},
		{"a title whose row is filled up", "a.csv", "First try,,\n,,\nepoch,loss,acc\n0,0.9,0.5\n", []string{"loss 0 0.9", "acc 0 0.5"}},
		{"groups above the header", "a.csv", "Values,,\nepoch,loss,acc\n-,-,%\n0,0.9,0.5\n", []string{"loss 0 0.9", "acc 0 0.5"}},
		{"units below a commented header", "a.csv", "# step,loss\n-,-\n100,0.9\n", []string{"loss 100 0.9"}},
		{"a comment's sign in a name", "a.csv", "loss,\"# step\"\n0.9,100\n", []string{"loss 100 0.9"}},
		{"empty rows that kept their separators", "a.csv", "loss;acc\n0,9;0,5\n;\n0,7;0,6\n;\n;\n", []string{"loss 1 0.9", "acc 1 0.5", "loss 2 0.7", "acc 2 0.6"}},
		{"full-width digits and a typographic minus", "a.csv", "step,loss\n１,０．９\n2,\u22120.7\n", []string{"loss 1 0.9", "loss 2 -0.7"}},
		{"only a header", "a.csv", "step,loss\n", nil},
		{"binary", "a.csv", "step,loss\n\x00\x01,2\n3,4\n", []string{"loss 3 4"}},
		{"JSON lines", "metrics.jsonl", `{"step": 5, "loss": 0.5, "lr": {"a": 1e-3}, "name": "x", "ok": true, "_timestamp": 1772366400}` + "\nnot json\n" + `{"loss": 0.25, "n": null, "l": [1]}` + "\n",
			[]string{"loss 5 0.5 at 1772366400.000", "lr/a 5 0.001 at 1772366400.000", "ok 5 1 at 1772366400.000", "loss 2 0.25"}},
		{"JSON infinities", "m.jsonl", `{"a": "Infinity", "b": "-inf"}`, []string{"a 1 +Inf", "b 1 -Inf"}},
		{"JSON as Python writes it", "m.jsonl", `{"loss": NaN, "a": Infinity, "b": {"c": -Infinity}, "NaN \" NaN": "x", "acc": 0.5}`, []string{"a 1 +Inf", "acc 1 0.5", "b/c 1 -Inf", "loss 1 NaN"}},
		{"no object", "m.jsonl", "[1,2]\n3\nnull\n", nil},
		{"TensorBoard", "events.out.tfevents.1.host", string(eventtest.File(
			eventtest.Event(1772366400, 0), eventtest.Event(1772366401, 7, eventtest.Scalar{Tag: "loss", Value: 0.5}, eventtest.Scalar{Tag: "acc", Value: 0.25, Tensor: true}), eventtest.Event(1772366402, 8, eventtest.Scalar{Tag: "loss", Value: 0.125}))),
			[]string{"loss 7 0.5 at 1772366401.000", "acc 7 0.25 at 1772366401.000", "loss 8 0.125 at 1772366402.000"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, piece := range []int{1, 7, 1 << 20} {
				if diff := cmp.Diff(c.want, readAll(NewReader(c.file), []byte(c.text), piece)); diff != "" {
					t.Errorf("in pieces of %d (-want +got)\n%s", piece, diff)
				}
			}
		})
	}
}

// A table of a million columns and a line without end cost no more memory than the limits allow.
func TestLimits(t *testing.T) {
	var wide strings.Builder
	wide.WriteString("step")
	for i := range 100_000 {
		fmt.Fprintf(&wide, ",c%d", i)
	}
	wide.WriteString("\n1" + strings.Repeat(",5", 100_000) + "\n")
	r := newTableReader("a.csv", false)
	if got := readAll(r, []byte(wide.String()), 1<<16); len(got) != MaxKeys || r.Told().Dropped != 100_000-MaxKeys {
		t.Errorf("%d values, %d dropped", len(got), r.Told().Dropped)
	}
	endless := newJSONReader("a.jsonl", false)
	got := readAll(endless, slices.Concat(bytes.Repeat([]byte("x"), 3*MaxLine), []byte("\n{\"a\":1}\n")), 1<<16)
	if !cmp.Equal(got, []string{"a 1 1"}) || cap(endless.text.lines.rest) > 2*MaxLine {
		t.Errorf("got %v, holds %d bytes", got, cap(endless.text.lines.rest))
	}
}

// A damaged body costs its event, a damaged length the rest, a record that is too long only itself.
func TestDamagedEvents(t *testing.T) {
	one := eventtest.Event(1, 1, eventtest.Scalar{Tag: "a", Value: 1})
	huge := bytes.Repeat([]byte{0}, maxRecord+1)
	file := eventtest.File(one, huge, one)
	if got := readAll(NewReader("events.out.tfevents.1"), file, 1000); len(got) != 2 {
		t.Errorf("around a record that is too long: %v", got)
	}
	file = eventtest.File(one, one, one)
	size := len(file) / 3
	body := bytes.Clone(file)
	body[size+RecordHead+3] ^= 1
	if got := readAll(NewReader("events.out.tfevents.1"), body, 5); len(got) != 2 {
		t.Errorf("around a damaged body: %v", got)
	}
	length := bytes.Clone(file)
	length[size] ^= 1
	if got := readAll(NewReader("events.out.tfevents.1"), length, 5); len(got) != 1 {
		t.Errorf("after a damaged length: %v", got)
	}
	if got := readAll(NewReader("events.out.tfevents.1"), file[:len(file)-3], 5); len(got) != 2 {
		t.Errorf("of a file that was cut: %v", got)
	}
}

func FuzzReaders(f *testing.F) {
	f.Add([]byte("step,loss\n1,2\n"), 3)
	f.Add([]byte(`{"step":1,"loss":{"a":2}}`), 5)
	f.Add([]byte("\xff\xfes\x00t\x00e\x00p\x00,\x00a\x00\n\x001\x00,\x002\x00"), 3)
	f.Add([]byte("# x\nstep;loss\n1;0,5\n2;nan\n"), 2)
	f.Add([]byte("{\n\"log_history\": [\n{\"step\": 1, \"loss\": NaN}\n]\n}\n"), 4)
	f.Add(eventtest.File(eventtest.Event(1, 2, eventtest.Scalar{Tag: "a", Value: 1}, eventtest.Scalar{Tag: "b", Value: 2, Tensor: true})), 7)
	f.Fuzz(func(t *testing.T, data []byte, piece int) {
		if piece < 1 || len(data) > 1<<16 {
			return
		}
		for _, name := range []string{"a.csv", "a.jsonl", "log.json", "log.txt", "x.tfevents.1"} {
			// However the bytes come in, they say the same.
			if diff := cmp.Diff(readAll(NewReader(name), data, len(data)+1), readAll(NewReader(name), data, piece)); diff != "" {
				t.Fatalf("%s in pieces of %d\n%s", name, piece, diff)
			}
		}
	})
}

func FuzzWandbRecords(f *testing.F) {
	chunk := binary.LittleEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte{chunkFull, 'a'}))
	f.Add(append(chunk, 1, 0, chunkFull, 'a'), 3)
	f.Fuzz(func(t *testing.T, data []byte, size int) {
		if size < 1 || len(data) > 1<<17 {
			return
		}
		file := append([]byte(wandbMagic), data...)
		var whole, pieces []string
		new(wandbRecords).feed(file, func(record []byte) { whole = append(whole, string(record)) })
		var records wandbRecords
		for chunk := range slices.Chunk(file, size) {
			records.feed(chunk, func(record []byte) { pieces = append(pieces, string(record)) })
		}
		if !slices.Equal(whole, pieces) {
			t.Fatalf("%q in pieces of %d, but %q at once", pieces, size, whole)
		}
	})
}
