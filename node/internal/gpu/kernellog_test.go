//go:build full

package gpu

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The lines come from the kernel logs of machines whose GPUs had these faults.
func TestFaultsInTheKernelsLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kmsg")
	write := func(line string) {
		t.Helper()
		f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteString("3,1802,28173645,-;" + line + "\n SUBSYSTEM=pci\n DEVICE=+pci:0000:3b:00.0\n"); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	write("NVRM: Xid (PCI:0000:3b:00): 79, pid=1, name=before, GPU has fallen off the bus.")
	k := openKernelLog(path)
	defer k.close()
	at := func() int { k.read(); return k.faults["0000:3b:00"] }
	if x := at(); x != 0 {
		t.Errorf("a fault from before this node started counts: %d", x)
	}
	for _, c := range []struct {
		line string
		xid  int
	}{
		{"NVRM: Xid (PCI:0000:3b:00): 31, pid=2361, name=python, Ch 00000008, intr 00000000. MMU Fault: ENGINE GRAPHICS", 0},
		{"NVRM: Xid (PCI:0000:3b:00): 13, pid='<unknown>', name=<unknown>, Graphics SM Warp Exception", 0},
		{"NVRM: Xid (PCI:0000:3b:00): 43, pid=2361, name=python, Ch 00000008", 0},
		{"NVRM: Xid (PCI:0000:3b:00): 119, pid=2361, name=python, Timeout after 6s of waiting for RPC response from GPU1 GSP!", 119},
		{"NVRM: Xid (PCI:0000:3b:00): 154, GPU recovery action changed from 0x0 (None) to 0x1 (GPU Reset Required)", 119},
		{"NVRM: Xid (PCI:0000:3b:00): 154, GPU recovery action changed from 0x1 (GPU Reset Required) to 0x0 (None)", 0},
		{"NVRM: Xid (PCI:0000:af:00): 48, pid=2361, An uncorrectable double bit error (DBE) has been detected on GPU", 0},
		{"NVRM: Xid (PCI:0000:3b:00): 154, GPU recovery action changed from 0x0 (None) to 0x2 (Node Reboot Required)", 154},
		{"NVRM: Xid (PCI:0000:3b:00): 79, pid='<unknown>', name=<unknown>, GPU has fallen off the bus.", 79},
		{"NVRM: Xid (PCI:0000:3b:00): 45, pid=2361, name=python, Ch 00000008", 79},
	} {
		write(c.line)
		if x := at(); x != c.xid {
			t.Errorf("after %q: %d, want %d", c.line, x, c.xid)
		}
	}
	if k.faults["0000:af:00"] != 48 {
		t.Errorf("the other card: %v", k.faults)
	}
	g := GPU{State: OK}
	condition{}.settle(&g, 1, 79)
	if g.State != Lost || !strings.Contains(g.Trouble.String(), "GPU 1 has fallen off the bus") {
		t.Errorf("%s: %s", g.State, g.Trouble)
	}
}

func TestAKernelLogThatIsNotShownHasNoFaults(t *testing.T) {
	k := openKernelLog(filepath.Join(t.TempDir(), "none"))
	k.read()
	k.close()
	if len(k.faults) != 0 {
		t.Error(k.faults)
	}
}
