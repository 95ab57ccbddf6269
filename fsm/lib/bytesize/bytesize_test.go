package bytesize

import "testing"

func TestFormats(t *testing.T) {
	for n, want := range map[uint64][6]string{
		0:          {"0 B", "0 B", "0 GiB", "0 MiB", "0 MiB", "0 MiB"},
		1023:       {"1023 B", "1023 B", "1 MiB", "0 MiB", "0 MiB", "1 MiB"},
		1024:       {"1.0 KiB", "1 KiB", "1 MiB", "0 MiB", "0 MiB", "1 MiB"},
		3 << 19:    {"1.5 MiB", "1.5 MiB", "1 MiB", "2 MiB", "1 MiB", "2 MiB"},
		512 * mib:  {"512.0 MiB", "512 MiB", "0.5 GiB", "512 MiB", "512 MiB", "512 MiB"},
		1000 * mib: {"1000.0 MiB", "1 GiB", "1 GiB", "1000 MiB", "1000 MiB", "1000 MiB"},
		24*gib - 1: {"24.0 GiB", "24 GiB", "24 GiB", "24 GiB", "23.9 GiB", "24 GiB"},
		2 << 40:    {"2.0 TiB", "2 TiB", "2048 GiB", "2048 GiB", "2048 GiB", "2048 GiB"},
	} {
		got := [6]string{Fixed(n), Short(n), GiB(n), Memory(n), MemoryBound(n, false), MemoryBound(n, true)}
		if got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
	if least, most := Short(int64(-5)), Fixed(^uint64(0)); least != "0 B" || most != "16384.0 PiB" {
		t.Errorf("the extremes are %q and %q", least, most)
	}
}
