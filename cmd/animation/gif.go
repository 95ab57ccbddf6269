//go:build full

package main

import (
	"bytes"
	"cmp"
	"fmt"
	"image"
	"image/color"
	"image/gif"
	"maps"
	"slices"
	"time"
)

// frame is a screenshot and the time for which it is shown.
type frame struct {
	image.Image
	shown time.Duration
}

func (f frame) pixel(x, y int) color.RGBA { return color.RGBAModel.Convert(f.At(x, y)).(color.RGBA) }

// paletteOf chooses up to 255 colors, the most frequent first, followed by the transparent one.
// Rare colors that resemble a chosen one are skipped, so that the grays at the edges of text do not
// use up the palette.
func paletteOf(frames []frame) color.Palette {
	counts := map[color.RGBA]int{}
	for _, f := range frames {
		for y := range f.Bounds().Dy() {
			for x := range f.Bounds().Dx() {
				counts[f.pixel(x, y)]++
			}
		}
	}
	colors := slices.SortedFunc(maps.Keys(counts), func(a, b color.RGBA) int { return cmp.Compare(counts[b], counts[a]) })
	var palette color.Palette
	for i, c := range colors {
		near := func(other color.Color) bool {
			o := other.(color.RGBA)
			r := int(c.R) - int(o.R)
			g := int(c.G) - int(o.G)
			b := int(c.B) - int(o.B)
			return r*r+g*g+b*b < 12*12
		}
		if len(palette) < 255 && (i < 32 || !slices.ContainsFunc(palette, near)) {
			palette = append(palette, c)
		}
	}
	return append(palette, color.Transparent)
}

// encode returns a looping GIF, in which each frame holds only the pixels that have changed.
func encode(frames []frame) ([]byte, error) {
	palette := paletteOf(frames)
	transparent := uint8(len(palette) - 1)
	bounds := frames[0].Bounds()
	out := gif.GIF{Config: image.Config{ColorModel: palette, Width: bounds.Dx(), Height: bounds.Dy()}}
	indexes := map[color.RGBA]uint8{}
	screen := bytes.Repeat([]byte{transparent}, bounds.Dx()*bounds.Dy())
	for _, f := range frames {
		next := image.NewPaletted(bounds, palette)
		for i := range next.Pix {
			c := f.pixel(i%bounds.Dx(), i/bounds.Dx())
			index, known := indexes[c]
			if !known {
				index = uint8(palette[:transparent].Index(c))
				indexes[c] = index
			}
			if next.Pix[i] = transparent; screen[i] != index {
				next.Pix[i], screen[i] = index, index
			}
		}
		out.Image = append(out.Image, next)
		out.Delay = append(out.Delay, int(f.shown/(10*time.Millisecond)))
		out.Disposal = append(out.Disposal, gif.DisposalNone)
	}
	var data bytes.Buffer
	if err := gif.EncodeAll(&data, &out); err != nil {
		return nil, fmt.Errorf("encode the animation: %w", err)
	}
	return data.Bytes(), nil
}
