package metrics

import (
	"fmt"
	"hash/crc32"
	"slices"
)

// checksumOf returns the sum of the checksums of some records. Unlike one checksum of all, it does
// not depend on the order in which the levels of a column have grown.
func checksumOf(data []byte, recordSize int) (sum uint32) {
	for record := range slices.Chunk(data, recordSize) {
		sum += crc32.ChecksumIEEE(record)
	}
	return sum
}

// reopen trims a column. After a reboot it also compares all records with the checksum, because a
// power cut can leave holes in files of the right size.
func (c *column) reopen(rebooted bool) error {
	if err := c.trim(); err != nil || !rebooted {
		return err
	}
	var s scratch
	var sum uint32
	size := int64(pointSize)
	for level := 0; level <= maxLevel; level++ {
		n := records(c.n, level)
		for from := int64(0); from < n; from += scanPiece {
			if err := c.load(&s, level, from*size, min(n-from, scanPiece)*size); err != nil {
				return err
			}
			sum += checksumOf(s.data, int(size))
		}
		size = bucketSize
	}
	if sum != c.checksum {
		return fmt.Errorf("open series: %s: %w", c.path(0), errDamaged)
	}
	return nil
}
