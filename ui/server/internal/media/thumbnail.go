package media

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	_ "image/gif" // for image.Decode
	"image/jpeg"
	"image/png"
	"io"
	"sync"

	"golang.org/x/image/draw"
	"golang.org/x/sync/semaphore"
)

// Limits of thumbnails.
const (
	MaxMegapixels = 64       // of the original; decoding takes up to 8 B/pixel
	MaxImageBytes = 64 << 20 // of the original
	MaxThumbnail  = 1024     // pixels per side

	keptBytes  = 16 << 20 // per cache generation
	smallBytes = 4 << 20  // animations up to this size stay animated
	headBytes  = 64 << 10
	decoders   = 4 // small images decoded concurrently
)

// ErrTooLarge is returned for an image that would take too much memory or time.
var ErrTooLarge = errors.New("the image is too large for a thumbnail")

// Thumbnail is a small copy of an image. If Data is empty, the original should be shown: it is
// already small, is an animation, or has a format that only browsers decode.
type Thumbnail struct {
	Type string
	Data []byte
}

// Thumbnails creates thumbnails and caches recently used ones. The zero value is ready to use.
type Thumbnails struct {
	once   sync.Once
	pixels *semaphore.Weighted // currently being decoded

	mu           sync.Mutex
	newer, older map[string]Thumbnail
	size         int // bytes in newer
}

// Of returns a thumbnail of at most side pixels in each dimension. key must change whenever the
// file or side does.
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
		t.older = t.newer
		t.newer = map[string]Thumbnail{}
		t.size = 0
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
	data := make([]byte, size) // one read, since the file may be remote
	if _, err := io.ReadFull(io.NewSectionReader(file, 0, size), data); err != nil {
		return Thumbnail{}, fmt.Errorf("read image: %w", err)
	}
	// The run may have replaced the image in the meantime with one whose size has not been checked.
	if again, _, err := image.DecodeConfig(bytes.NewReader(data)); err != nil || again.Width != config.Width || again.Height != config.Height {
		return Thumbnail{}, nil
	}
	whole, _, err := image.Decode(bytes.NewReader(data))
	if err != nil || whole.Bounds().Empty() {
		return Thumbnail{}, nil // incomplete or unsupported: let the browser try
	}
	return encode(shrink(whole, side))
}

// losesInCopy reports whether a thumbnail would lose an image's animation or its Exif rotation.
func losesInCopy(format string, head []byte) bool {
	before, _, _ := bytes.Cut(head, []byte("IDAT"))
	isAnimated := format == "gif" || (format == "png" && bytes.Contains(before, []byte("acTL")))
	mayBeRotated := format == "jpeg" && bytes.Contains(head[:min(len(head), 64)], []byte("Exif"))
	return isAnimated || mayBeRotated
}

// shrink scales an image to at most side pixels in each dimension. Its filter weighs every pixel of
// the original, so that thin lines and boxes stay visible.
func shrink(from image.Image, side int) *image.RGBA {
	bounds := from.Bounds()
	longer := max(bounds.Dx(), bounds.Dy(), side)
	width := max(1, bounds.Dx()*side/longer)
	height := max(1, bounds.Dy()*side/longer)
	to := image.NewRGBA(image.Rect(0, 0, width, height))
	draw.BiLinear.Scale(to, to.Rect, from, bounds, draw.Src, nil)
	return to
}

func encode(small *image.RGBA) (Thumbnail, error) {
	var b bytes.Buffer
	var err error
	kind := "image/jpeg"
	if small.Opaque() {
		err = jpeg.Encode(&b, small, &jpeg.Options{Quality: 88})
	} else {
		kind = "image/png"
		err = png.Encode(&b, small)
	}
	if err != nil {
		return Thumbnail{}, fmt.Errorf("encode thumbnail: %w", err)
	}
	return Thumbnail{Type: kind, Data: b.Bytes()}, nil
}
