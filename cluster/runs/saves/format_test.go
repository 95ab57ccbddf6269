package saves

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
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
		"loss.png":          png,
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

const png = "\x89PNG\r\n\x1a\n\x00\x00\x00\x02IDATxxsum.\x00\x00\x00\x00IENDsum."

func TestUnusualFilesAreNotTorn(t *testing.T) {
	archive := torchFile(t, "0", "1")
	padding := strings.Repeat("x", 1<<17)
	for name, content := range map[string]string{
		"step_1/__0_0.distcp": archive + archive + padding,
		"shards.pt":           "PK\x03\x04" + padding + archive[len(archive)-22:],
		"records.pack":        archive + padding,
		"annotated.png":       png + padding,
		"train.bin":           "\x80\x02B\xff\xff\xff\x00tokens",
		"printed.json":        "{'interval': '[0, 1)'}",
	} {
		if Check(name, strings.NewReader(content), int64(len(content))) == Torn {
			t.Errorf("%s is taken for torn", name)
		}
	}
}
