package trainer

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"path/filepath"
	"slices"
	"strconv"
)

// Layout of the sheets of sample digits that show training progress.
const (
	digitSide    = 8
	sheetColumns = 12
	sheetRows    = 8
	cellSide     = digitSide + 2
	sampledTimes = 20 // per run, regardless of the number of epochs
)

// writeSamples saves an image of the first validation digits, with misclassified ones in red, and a
// table of the predictions for all of them.
func (r *run) writeSamples() error {
	every := (r.cfg.Epochs + sampledTimes - 1) / sampledTimes
	if (r.at.Epoch-1)%every != 0 && r.at.Epoch != r.cfg.Epochs {
		return nil
	}
	sheet := image.NewPaletted(image.Rect(0, 0, sheetColumns*cellSide, sheetRows*cellSide), sheetColors())
	table := []byte("image,label,prediction,score\n")
	for i := range r.val.Len() {
		x, label := r.val.At(i)
		_, right := r.model.forward(x, label)
		scores := r.model.act[len(r.model.act)-1]
		best := slices.Max(scores)
		table = fmt.Appendf(table, "%d,%d,%d,%s\n", i, label, slices.Index(scores, best), strconv.FormatFloat(best, 'f', 4, 64))
		if i < sheetColumns*sheetRows {
			drawDigit(sheet, i, x, right)
		}
	}
	var picture bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&picture, sheet); err != nil {
		return fmt.Errorf("draw the samples: %w", err)
	}
	dir := filepath.Join(r.places.logs, r.cfg.RunName)
	if err := writeFile(filepath.Join(dir, "samples", fmt.Sprintf("epoch_%03d.png", r.at.Epoch)), picture.Bytes()); err != nil {
		return err
	}
	return writeFile(filepath.Join(dir, "predictions.csv"), table)
}

// sheetColors returns the shades for a correctly classified digit, followed by those for a
// misclassified one.
func sheetColors() (colors color.Palette) {
	for _, paper := range []color.RGBA{{R: 24, G: 28, B: 32}, {R: 170, G: 30, B: 24}} {
		for shade := range digitMax + 1 {
			ink := func(from uint8) uint8 { return from + uint8(int(255-from)*shade/digitMax) }
			colors = append(colors, color.RGBA{R: ink(paper.R), G: ink(paper.G), B: ink(paper.B), A: 255})
		}
	}
	return colors
}

func drawDigit(sheet *image.Paletted, place int, pixels []float64, right bool) {
	for y := range cellSide {
		for x := range cellSide {
			shade := uint8(0)
			if x > 0 && x <= digitSide && y > 0 && y <= digitSide {
				shade = uint8(math.Round(pixels[(y-1)*digitSide+x-1] * digitMax))
			}
			if !right {
				shade += digitMax + 1
			}
			sheet.SetColorIndex(place%sheetColumns*cellSide+x, place/sheetColumns*cellSide+y, shade)
		}
	}
}
