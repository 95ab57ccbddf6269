package server

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"image"
	"image/png"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/deveronica/cvlab/ui/api"
)

// imageEvent returns a TensorBoard record with an image.
func imageEvent(step byte, tag string, data []byte) []byte {
	field := func(num protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), slices.Concat(parts...))
	}
	summed := func(b []byte) []byte {
		crc := crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))
		return binary.LittleEndian.AppendUint32(b, (crc>>15|crc<<17)+0xa282ead8)
	}
	body := append([]byte{2 << 3, step}, field(5, field(1, field(1, []byte(tag)), field(4, field(4, data))))...)
	return slices.Concat(summed(binary.LittleEndian.AppendUint64(nil, uint64(len(body)))), summed(body))
}

func TestEventImagesAreServedLikeFiles(t *testing.T) {
	var picture bytes.Buffer
	if err := png.Encode(&picture, image.NewGray(image.Rect(0, 0, 600, 300))); err != nil {
		t.Fatal(err)
	}
	picture.WriteString(canary(1)) // as in metadata
	events := slices.Concat(imageEvent(2, "val/pred", picture.Bytes()), imageEvent(9, "val/pred", picture.Bytes()))
	l := labWithMedia(t, map[string]string{"tb/events.out.tfevents.1.gpu": string(events)})
	var all api.Media
	within(t, "the listing ends", func() bool {
		all = decoded[api.Media](t, l.want(200, "GET", "/api/queue/1/media", tokenBob, ""))
		return !all.Listing
	})
	if len(all.Series) != 1 || all.Series[0].Dir != "tb/val" || !slices.Equal(all.Series[0].Steps, []float64{2, 9}) {
		t.Fatalf("series: %+v", all.Series)
	}
	name := all.Series[0].Newest.Path
	for _, route := range []string{"/api/queue/1/view/", "/api/queue/1/files/"} {
		if got := l.want(200, "GET", route+name, tokenAna, "").Body.Bytes(); !bytes.Equal(got, picture.Bytes()) {
			t.Errorf("%s returns %d bytes, want %d", route, len(got), picture.Len())
		}
		if strings.Contains(l.want(200, "GET", route+name, tokenBob, "").Body.String(), canary(1)) {
			t.Errorf("%s shows a secret to another user", route)
		}
		l.want(404, "GET", route+"tb/events.out.tfevents.1.gpu/step2_0-50.png", tokenAna, "")
	}
	if c, _, err := image.DecodeConfig(l.want(200, "GET", "/api/queue/1/view/"+name+"?size=100", tokenBob, "").Body); err != nil || c.Width != 100 {
		t.Errorf("the thumbnail is %d wide: %v", c.Width, err)
	}
	sum := decoded[api.FileSum](t, l.want(200, "GET", "/api/queue/1/files/"+name+"?from=4&sha256=20", tokenAna, ""))
	if want := fmt.Sprintf("%x", sha256.Sum256(picture.Bytes()[4:24])); sum.SHA256 != want {
		t.Errorf("the checksum is %s, want %s", sum.SHA256, want)
	}
	l.want(200, "PATCH", "/api/readers", tokenAna, `{"project": "cats", "private": true}`)
	l.want(403, "GET", "/api/queue/1/view/"+name, tokenBob, "")
	l.want(403, "GET", "/api/queue/1/files/"+name, tokenBob, "")
}
