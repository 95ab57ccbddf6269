package media

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"image"
	"image/color"
	"image/color/palette"
	"image/gif"
	"image/png"
	"testing"
)

// striped returns an image with alternating black and white columns.
func striped(t *testing.T, width, height int) []byte {
	t.Helper()
	m := image.NewGray(image.Rect(0, 0, width, height))
	for i := 0; i < len(m.Pix); i += 2 {
		m.Pix[i] = 255
	}
	var b bytes.Buffer
	if err := png.Encode(&b, m); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestThumbnails(t *testing.T) {
	var all Thumbnails
	of := func(key string, data []byte) (Thumbnail, error) {
		return all.Of(t.Context(), key, bytes.NewReader(data), int64(len(data)), 100)
	}
	large := striped(t, 800, 200)
	made, err := of("large", large)
	if err != nil {
		t.Fatal(err)
	}
	small, _, err := image.Decode(bytes.NewReader(made.Data))
	if err != nil {
		t.Fatal(err)
	}
	if grey := color.GrayModel.Convert(small.At(50, 10)).(color.Gray).Y; small.Bounds().Size() != image.Pt(100, 25) || grey < 120 || grey > 135 {
		t.Errorf("the thumbnail is %v with the shade %d, want 100 × 25 and the mean of black and white", small.Bounds().Size(), grey)
	}
	if again, _ := of("large", nil); !bytes.Equal(again.Data, made.Data) {
		t.Error("the thumbnail was not kept")
	}

	var moving bytes.Buffer
	if err := gif.Encode(&moving, image.NewPaletted(image.Rect(0, 0, 300, 300), palette.Plan9), nil); err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"small": striped(t, 28, 28), "animation": moving.Bytes(), "svg": []byte("<svg/>"), "half written": large[:len(large)/2], "empty": nil} {
		if got, err := of(name, data); err != nil || got.Data != nil {
			t.Errorf("%s: %d bytes, %v; want the original", name, len(got.Data), err)
		}
	}

	huge := bytes.Clone(large) // a small file that declares ten gigapixels
	binary.BigEndian.PutUint32(huge[16:], 100_000)
	binary.BigEndian.PutUint32(huge[20:], 100_000)
	binary.BigEndian.PutUint32(huge[29:], crc32.ChecksumIEEE(huge[12:29]))
	if _, err := of("huge", huge); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a huge image gives %v", err)
	}
}
