package media

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

const pngMagic = "\x89PNG\r\n\x1a\n"

func nested(num protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), slices.Concat(parts...))
}

func framed(body []byte) []byte {
	head := binary.LittleEndian.AppendUint64(nil, uint64(len(body)))
	return binary.LittleEndian.AppendUint32(append(binary.LittleEndian.AppendUint32(head, formats.RecordSum(head)), body...), formats.RecordSum(body))
}

// record returns an event with one value.
func record(step uint64, tag string, value []byte) []byte {
	body := protowire.AppendVarint(protowire.AppendTag(nil, eventStep, protowire.VarintType), step)
	return framed(append(body, nested(eventSummary, nested(summaryValue, nested(valueTag, []byte(tag)), value))...))
}

func torchImage(data string) []byte { return nested(valueImage, nested(imageEncoded, []byte(data))) }

func tensor(texts ...string) []byte {
	var parts [][]byte
	for _, text := range texts {
		parts = append(parts, nested(tensorStrings, []byte(text)))
	}
	return nested(valueTensor, parts...)
}

// counted counts the bytes that are read from a file.
type counted struct {
	*bytes.Reader
	n int
}

func (c *counted) ReadAt(p []byte, at int64) (int, error) {
	c.n += len(p)
	return c.Reader.ReadAt(p, at)
}

func (*counted) Close() error { return nil }

func eventFile(name string, data []byte) (*runs.Reader, *counted) {
	c := &counted{Reader: bytes.NewReader(data)}
	return &runs.Reader{Path: name, Size: int64(len(data)), Version: "1.", Content: c}, c
}

func scan(t testing.TB, x *EventIndex, f *runs.Reader) {
	t.Helper()
	// The deadline has passed, so a long file takes several calls.
	for done := false; !done; {
		var err error
		if done, err = x.Scan(f, 1000, time.Time{}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestImagesInEventFiles(t *testing.T) {
	want := []string{pngMagic + "a", "GIF89a-clip", pngMagic + "b", "\xff\xd8\xff-jpeg-c", pngMagic + "d"}
	data := slices.Concat(
		record(0, "val/pred", torchImage(want[0])), bytes.Repeat(record(1, "notes", tensor("just some text")), 100),
		record(5, "val/pred", torchImage(want[1])), record(3, "batch", tensor("16", "16", want[2], want[3])),
		record(4, "../../up", torchImage(want[4])),
	)
	// The file grows in pieces that end anywhere.
	var x EventIndex
	for n := 0; n < len(data)+7; n += 7 {
		f, _ := eventFile("logs/events.out.tfevents.1.gpu", data[:min(n, len(data))])
		scan(t, &x, f)
	}
	if got := told(Group(nil, 1, x.Images...)); got != "logs step: 3=batch 3=batch (2) 4=up | logs/val step: 0=pred 5=pred" {
		t.Fatalf("series: %s", got)
	}
	for i, image := range x.Images {
		e, _ := ParseEmbedded(image.path())
		events, _ := eventFile(e.File, data)
		f, err := e.In(events)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(f); err != nil || string(got) != want[i] {
			t.Errorf("%s has %q: %v", image.path(), got, err)
		}
	}
	for _, name := range []string{"step0_0-100.png", "step0_999999-8.png", "step0_999999999999999999-999999999999999999.png"} {
		e, _ := ParseEmbedded("events.out.tfevents.1/" + name)
		events, _ := eventFile(e.File, data)
		if _, err := e.In(events); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAScanSkipsImagesAndOldRecords(t *testing.T) {
	large := record(1, "a", torchImage(pngMagic+strings.Repeat("x", 1<<20)))
	var x EventIndex
	for _, c := range []struct{ images, most int }{{8, 9 * windowSize}, {9, 2 * windowSize}} {
		f, read := eventFile("events.out.tfevents.1", bytes.Repeat(large, c.images))
		if scan(t, &x, f); len(x.Images) != c.images || read.n > c.most {
			t.Errorf("read %d bytes for %d of %d images", read.n, len(x.Images), c.images)
		}
	}
	f, _ := eventFile("events.out.tfevents.1", large)
	if scan(t, &x, f); len(x.Images) != 1 {
		t.Errorf("a rewritten file has %d images", len(x.Images))
	}
}

func TestAResumedRunContinuesItsEventImages(t *testing.T) {
	var images []EventImage
	for i, steps := range [][]uint64{{1, 2, 3}, {3, 4}} {
		var data []byte
		for _, step := range steps {
			data = append(data, record(step, "x", torchImage(pngMagic))...)
		}
		var x EventIndex
		f, _ := eventFile("lightning_logs/version_"+"01"[i:i+1]+"/events.out.tfevents.1", data)
		scan(t, &x, f)
		images = append(images, x.Images...)
	}
	if got := told(Group(nil, 2, images...)); got != "lightning_logs/version_1 step: 1=x 2=x 3=x 4=x" {
		t.Errorf("series: %s", got)
	}
}

func FuzzEventImages(f *testing.F) {
	seed := record(3, "a/b", tensor("1", "1", pngMagic))
	f.Add(seed[formats.RecordHead : len(seed)-formats.RecordTail])
	f.Fuzz(func(t *testing.T, body []byte) {
		var x EventIndex
		file, _ := eventFile("events.out.tfevents.1", framed(body))
		scan(t, &x, file)
		for _, s := range Group(nil, 1, x.Images...) {
			for _, image := range s.All {
				e, ok := ParseEmbedded(image.Path)
				if _, err := e.In(file); !ok || err != nil {
					t.Errorf("%s cannot be opened: %v", image.Path, err)
				}
			}
		}
	})
}
