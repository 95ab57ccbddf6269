package powerloss

import "strings"

// Fault selects modifying operations that fail with ENOSPC. As on Linux, a failed fsync of a file
// loses its unsynced data, and the next one succeeds without it. The zero value selects none.
type Fault struct {
	// Match is a part of the description of the operations that count, such as "fsync packs/index".
	Match string
	// The first Skip of them succeed, and the next Count fail.
	Skip, Count int
}

// Fail replaces the disk's fault. It returns the operations that have failed since the last call.
func (d *Disk) Fail(f Fault) ([]string, error) {
	resp, err := d.call(request{Op: "fail", Fault: f})
	return resp.Failed, err
}

// fails counts an operation, and reports whether it must fail.
func (v *volume) fails(op string) bool {
	if !strings.Contains(op, v.fault.Match) || len(v.failed) == v.fault.Count {
		return false
	}
	if v.fault.Skip > 0 {
		v.fault.Skip--
		return false
	}
	v.failed = append(v.failed, op)
	return true
}
