package media

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/draw"
	_ "image/gif" // for image.Decode
	"image/jpeg"
	"image/png"
	"io"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Limits of thumbnails.
const (
	MaxMegapixels = 64       // of the original; a decoder needs up to 8 bytes for each pixel
	MaxImageBytes = 64 << 20 // of the original
	MaxThumbnail  = 1024     // pixels each way

	keptBytes  = 16 << 20 // of one generation of the cache
	smallBytes = 4 << 20  // an animation up to this size stays one
	headBytes  = 64 << 10
	decoders   = 4 // small images that are decoded at once
)

// ErrTooLarge refuses an image that would take too much memory or time.
var ErrTooLarge = errors.New("the image is too large for a thumbnail")

// Thumbnail is a small copy of an image. Without Data the original is to be shown: it is small already, an animation, or of a format
// that only browsers read.
type Thumbnail struct {
	Type string
	Data []byte
}

// Thumbnails makes thumbnails and keeps those that were asked for lately. The zero value is ready.
type Thumbnails struct {
	once   sync.Once
	pixels *semaphore.Weighted // being decoded

	mu           sync.Mutex
	newer, older map[string]Thumbnail
	size         int // of newer
}

// Of gives an image with at most side pixels each way. The key must change with the file and the side.
func (t *Thumbnails) Of(ctx context.Context, key string, file io.ReaderAt, size int64, side int) (Thumbnail, error) {
	t.once.Do(func() { t.pixels = semaphore.NewWeighted(MaxMegapixels * 1e6) })
	if made, found := t.cached(key); found {
		return made, nil
	}
	if size > MaxImageBytes {
		return Thumbnail{}, ErrTooLarge
	}
	made, err := t.make(ctx, file, size, side)
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.keep(key, made)
	}
	return made, err
}

func (t *Thumbnails) cached(key string) (Thumbnail, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	made, found := t.newer[key]
	if !found {
		if made, found = t.older[key]; found {
			t.keep(key, made)
		}
	}
	return made, found
}

func (t *Thumbnails) keep(key string, made Thumbnail) {
	if t.newer == nil || t.size > keptBytes {
		t.older, t.newer, t.size = t.newer, map[string]Thumbnail{}, 0
	}
	t.newer[key] = made
	t.size += len(key) + len(made.Data)
}

func (t *Thumbnails) make(ctx context.Context, file io.ReaderAt, size int64, side int) (Thumbnail, error) {
	head := make([]byte, min(size, headBytes))
	if _, err := io.ReadFull(io.NewSectionReader(file, 0, size), head); err != nil {
		return Thumbnail{}, fmt.Errorf("read image: %w", err)
	}
	rest := io.NewSectionReader(file, int64(len(head)), size-int64(len(head)))
	config, format, err := image.DecodeConfig(io.MultiReader(bytes.NewReader(head), rest))
	pixels := int64(config.Width) * int64(config.Height)
	switch {
	case err != nil:
		return Thumbnail{}, nil
	case config.Width > 1<<20 || config.Height > 1<<20 || pixels > MaxMegapixels*1e6:
		return Thumbnail{}, ErrTooLarge
	case pixels == 0, size <= smallBytes && (max(config.Width, config.Height) <= side || losesInCopy(format, head)):
		return Thumbnail{}, nil
	}
	weight := max(pixels, size, MaxMegapixels*1e6/decoders)
	weight = min(weight, MaxMegapixels*1e6)
	if err := t.pixels.Acquire(ctx, weight); err != nil {
		return Thumbnail{}, fmt.Errorf("wait for thumbnail: %w", err)
	}
	defer t.pixels.Release(weight)
	data := make([]byte, size) // in one piece, since the file may lie on another machine
	if _, err := io.ReadFull(io.NewSectionReader(file, 0, size), data); err != nil {
		return Thumbnail{}, fmt.Errorf("read image: %w", err)
	}
	// The run may have written another image meanwhile, whose size nobody has checked.
	if again, _, err := image.DecodeConfig(bytes.NewReader(data)); err != nil || again.Width != config.Width || again.Height != config.Height {
		return Thumbnail{}, nil
	}
	whole, _, err := image.Decode(bytes.NewReader(data))
	if err != nil || whole.Bounds().Empty() {
		return Thumbnail{}, nil // half written, or beyond this decoder: browsers show what they can
	}
	return encode(shrink(whole, side))
}

// losesInCopy says whether a thumbnail would lose the motion of an image, or the rotation that a camera has noted.
func losesInCopy(format string, head []byte) bool {
	before, _, _ := bytes.Cut(head, []byte("IDAT"))
	return format == "gif" || format == "png" && bytes.Contains(before, []byte("acTL")) || format == "jpeg" && bytes.Contains(head[:min(len(head), 64)], []byte("Exif"))
}

// shrink averages the pixels that each new pixel covers, so that thin lines and boxes stay visible.
func shrink(from image.Image, side int) *image.RGBA {
	b := from.Bounds()
	longer := max(b.Dx(), b.Dy(), side)
	w, h := max(1, b.Dx()*side/longer), max(1, b.Dy()*side/longer)
	to, row := image.NewRGBA(image.Rect(0, 0, w, h)), image.NewRGBA(image.Rect(0, 0, b.Dx(), 1))
	sums := make([]uint64, 4*w)
	for y := range h {
		clear(sums)
		top, bottom := y*b.Dy()/h, (y+1)*b.Dy()/h
		for line := top; line < bottom; line++ {
			draw.Draw(row, row.Rect, from, b.Min.Add(image.Pt(0, line)), draw.Src)
			for x := range w {
				sum := sums[4*x : 4*x+4]
				for i, v := range row.Pix[4*(x*b.Dx()/w) : 4*((x+1)*b.Dx()/w)] {
					sum[i&3] += uint64(v)
				}
			}
		}
		for i, sum := range sums {
			x := i / 4
			covered := uint64((bottom - top) * ((x+1)*b.Dx()/w - x*b.Dx()/w))
			to.Pix[y*to.Stride+i] = uint8(sum / covered)
		}
	}
	return to
}

func encode(small *image.RGBA) (Thumbnail, error) {
	var b bytes.Buffer
	var err error
	kind := "image/jpeg"
	if small.Opaque() {
		err = jpeg.Encode(&b, small, &jpeg.Options{Quality: 88})
	} else {
		kind, err = "image/png", png.Encode(&b, small)
	}
	if err != nil {
		return Thumbnail{}, fmt.Errorf("encode thumbnail: %w", err)
	}
	return Thumbnail{Type: kind, Data: b.Bytes()}, nil
}
