package saves

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"
)

// torchFile returns an archive whose pickle refers to the tensors 0 and 1.
func torchFile(t *testing.T, tensors ...string) string {
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	add := func(name, content string) {
		w, err := z.CreateHeader(&zip.FileHeader{Name: "last/" + name})
		if err == nil {
			_, err = w.Write([]byte(content))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	add("data.pkl", "\x80\x02](X\x01\x00\x00\x000K\x04tQa(X\x01\x00\x00\x001K\x04tQa.")
	for _, key := range tensors {
		add("data/"+key, "1234")
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestEveryTruncationIsTorn(t *testing.T) {
	header := `{"__metadata__":{"format":"pt"},"w":{"dtype":"U8","shape":[4],"data_offsets":[0,4]}}`
	array := "{'descr': '<f4', 'fortran_order': False, 'shape': (2, 3), }\n"
	for name, content := range map[string]string{
		"last.pt":           torchFile(t, "0", "1"),
		"model.safetensors": string(binary.LittleEndian.AppendUint64(nil, uint64(len(header)))) + header + "1234",
		"state.pkl":         "\x80\x04}\x8c\x01wB\x00\x20\x00\x00" + strings.Repeat("x", 0x2000) + "s.",
		"w.npy":             "\x93NUMPY\x01\x00" + string([]byte{byte(len(array)), 0}) + array + strings.Repeat("x", 24),
		"state.json":        `{"loss": NaN, "text": "}\"]", "steps": [1, 2]}`,
	} {
		for size := 10; size <= len(content); size++ {
			if got, want := Check(name, strings.NewReader(content), int64(size)), wholeIf(size == len(content)); got != want {
				t.Fatalf("%s with %d of %d bytes: %d, want %d", name, size, len(content), got, want)
			}
		}
	}
	for content, want := range map[string]Format{torchFile(t, "0"): Torn, "\x80\x02K\x01.raw data": Unknown, "plain text": Unknown} {
		if got := Check("last.pt", strings.NewReader(content), int64(len(content))); got != want {
			t.Errorf("%.20q: %d, want %d", content, got, want)
		}
	}
}

func TestUndo(t *testing.T) {
	at := func(name string, second float64) File {
		return File{Path: name, Size: 1000, Modified: time.Unix(1000, int64(second*1e9))}
	}
	torn := func(f File) File { f.Format = Torn; return f }
	short := func(f File) File { f.Size = 500; return f }
	trainer := []File{at("checkpoint-5/model.safetensors", 0), at("checkpoint-5/optimizer.pt", 1), at("checkpoint-5/trainer_state.json", 2)}
	pair := []File{at("model.pt", 0), at("optimizer.pt", 3)}
	for name, c := range map[string]struct {
		before, now []File
		job         Job
		want        []string
	}{
		"a partial directory":        {trainer, append(trainer[:3:3], at("checkpoint-10/model.safetensors", 60)), Failed, []string{"checkpoint-10/model.safetensors"}},
		"the first one":              {nil, []File{at("checkpoint-5/training_args.bin", 0)}, Killed, []string{"checkpoint-5/training_args.bin"}},
		"a new version of Lightning": {[]File{at("version_0/a.yaml", 0), at("version_0/b.ckpt", 1)}, []File{at("version_0/a.yaml", 0), at("version_0/b.ckpt", 1), at("version_1/a.yaml", 9)}, Killed, nil},
		"killed inside a pair":       {pair, []File{at("model.pt", 60), pair[1]}, Killed, []string{"model.pt"}},
		"a handler saves less":       {pair, []File{at("model.pt", 60), pair[1]}, Succeeded, nil},
		"a slow pair is torn":        {pair, []File{at("model.pt", 60), torn(at("optimizer.pt", 63))}, Failed, []string{"model.pt", "optimizer.pt"}},
		"a whole pair":               {pair, []File{at("model.pt", 60), at("optimizer.pt", 63)}, Killed, nil},
		"no new best":                {[]File{at("last.pt", 0), at("best.pt", 1)}, []File{at("last.pt", 60), at("best.pt", 1)}, Killed, nil},
		"raw bytes have shrunk":      {pair[:1], []File{short(at("model.pt", 60))}, Failed, []string{"model.pt"}},
		"a smaller final model":      {pair[:1], []File{short(at("model.pt", 60))}, Succeeded, nil},
		"numbered saves":             {nil, []File{at("e1.pt", 0), at("e2.pt", 0.3), torn(at("e3.pt", 0.6))}, Killed, []string{"e3.pt"}},
		"deleted to make room":       {[]File{at("e1.pt", 0)}, []File{torn(at("e2.pt", 60))}, Failed, []string{"e1.pt", "e2.pt"}},
		"killed after the deletion":  {[]File{at("e1.pt", 0)}, nil, Killed, []string{"e1.pt"}},
		"a torn plot":                {pair[:1], []File{at("model.pt", 60), torn(at("loss.png", 60.1))}, Killed, []string{"loss.png"}},
	} {
		if got := Undo(Change{Before: c.before, Now: c.now, HasPoint: true, Job: c.job}).Back; !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestRhythmFollowsThePauses(t *testing.T) {
	for pause, want := range map[time.Duration]time.Duration{300 * time.Millisecond: 200 * time.Millisecond, time.Hour: Settle} {
		var r Rhythm
		for i := range 50 {
			written := time.Unix(0, 0).Add(time.Duration(i) * pause)
			for quiet := time.Duration(0); quiet < pause && r.Observe(written, written.Add(quiet)) > 0; {
				quiet += 50 * time.Millisecond
			}
		}
		if got := r.Quiet(); got != want {
			t.Errorf("a save every %v ends after %v, want %v", pause, got, want)
		}
	}
}
