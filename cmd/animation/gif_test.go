//go:build full

package main

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"image/gif"
	"slices"
	"testing"
	"time"
)

func TestEncodedFramesPlayBack(t *testing.T) {
	var frames []frame
	for i := range 3 { // a red dot moves over a black background
		picture := image.NewRGBA(image.Rect(0, 0, 4, 2))
		draw.Draw(picture, picture.Bounds(), image.Black, image.Point{}, draw.Src)
		picture.Set(i, 1, color.RGBA{R: 200, A: 255})
		frames = append(frames, frame{picture, frameTime * time.Duration(i+1)})
	}
	data, err := encode(frames)
	if err != nil {
		t.Fatal(err)
	}
	decoded, err := gif.DecodeAll(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	if want := []int{25, 50, 75}; !slices.Equal(decoded.Delay, want) {
		t.Fatalf("delays are %v, want %v", decoded.Delay, want)
	}
	screen := image.NewRGBA(frames[0].Bounds())
	for i, picture := range decoded.Image {
		draw.Draw(screen, screen.Bounds(), picture, image.Point{}, draw.Over)
		if !bytes.Equal(screen.Pix, frames[i].Image.(*image.RGBA).Pix) {
			t.Errorf("frame %d is shown as %v", i, screen.Pix)
		}
		if _, _, _, alpha := picture.At(0, 0).RGBA(); i > 0 && alpha != 0 {
			t.Errorf("frame %d repeats an unchanged pixel", i)
		}
	}
}
