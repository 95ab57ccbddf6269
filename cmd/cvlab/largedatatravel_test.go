//go:build integration

package main

import (
	"testing"
	"time"
)

func TestLargeTravelOfADataset(t *testing.T) {
	datasetTravels(t, dataScale{small: 200_000, large: 2 << 30, rate: "100MiB", patience: 20 * time.Minute})
}
