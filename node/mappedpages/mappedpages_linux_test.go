package mappedpages

import (
	"slices"
	"testing"
)

func TestOnlyUnchangedPagesOfTheFileAreReleased(t *testing.T) {
	mapping := func(head, anonymous, swap string) string {
		return head + "\nRss:  64 kB\nAnonymous:  " + anonymous + " kB\nSwap:  " + swap + " kB\nVmFlags: rd mr\n"
	}
	smaps := mapping("00001000-00002000 r-xp 00000000 fe:00 7    /opt/my lab/cvlab", "0", "0") +
		mapping("00002000-00003000 r--p 00001000 fe:00 7    /opt/my lab/cvlab", "0", "0") +
		mapping("00003000-00004000 r--p 00002000 fe:00 7    /opt/my lab/cvlab", "4", "0") + // relocated by the loader
		mapping("00004000-00005000 r--p 00003000 fe:00 7    /opt/my lab/cvlab", "0", "4") + // the same, and swapped out
		mapping("00005000-00006000 rw-p 00004000 fe:00 7    /opt/my lab/cvlab", "0", "0") +
		mapping("00006000-00007000 r--s 00000000 fe:00 9    /var/lib/cvlab/raft/raft.db", "0", "0") +
		mapping("00007000-00008000 r--p 00000000 00:00 0 ", "0", "0")
	if got, want := unchangedMappings(smaps, "/opt/my lab/cvlab"), []addressRange{{0x1000, 0x2000}, {0x2000, 0x3000}}; !slices.Equal(got, want) {
		t.Errorf("released: %x, want %x", got, want)
	}
}
