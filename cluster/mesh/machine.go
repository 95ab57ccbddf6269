package mesh

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// Marks are what tells one machine from another. A node's key is bound to those of the machine it was made on, so that a
// copied disk does not speak as the node it was copied from. Empty marks are not known.
type Marks struct {
	// MachineID is /etc/machine-id: of the installed system.
	MachineID string `json:"machine_id,omitempty"`
	// Board is the UUID of the mainboard; only root can read it.
	Board string `json:"board,omitempty"`
	// MACs are the addresses of the network cards, in order.
	MACs []string `json:"macs,omitempty"`
}

// ReadMarks reads the marks of this machine. stand is what tests say instead.
func ReadMarks(stand string) Marks {
	if stand != "" {
		return Marks{MachineID: stand, Board: stand, MACs: []string{stand}}
	}
	return readMarks("/")
}

func readMarks(root string) Marks {
	word := func(path string) string {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return ""
		}
		return strings.TrimSpace(string(text))
	}
	m := Marks{MachineID: word("etc/machine-id"), Board: word("sys/class/dmi/id/product_uuid")}
	cards, err := filepath.Glob(filepath.Join(root, "sys/class/net/*/device"))
	if err != nil {
		return m
	}
	for _, card := range cards { // virtual interfaces have no device, and new addresses at every boot
		if mac := word(filepath.Join("sys/class/net", filepath.Base(filepath.Dir(card)), "address")); mac != "" && mac != "00:00:00:00:00:00" {
			m.MACs = append(m.MACs, mac)
		}
	}
	slices.Sort(m.MACs)
	return m
}

// Other says whether these are surely the marks of another machine: at least two kinds are known of both and differ, and no mark of the
// hardware is the same. One that differs is a new network card, a reinstalled system or a new mainboard. The ID of the system proves nothing
// where it is the same: many programs copy it with the disk.
func (m Marks) Other(o Marks) bool {
	differ := 0
	if m.MachineID != "" && o.MachineID != "" && m.MachineID != o.MachineID {
		differ++
	}
	if unique(m.Board) && unique(o.Board) {
		if strings.EqualFold(m.Board, o.Board) {
			return false
		}
		differ++
	}
	if len(m.MACs) > 0 && len(o.MACs) > 0 {
		if slices.ContainsFunc(m.MACs, func(mac string) bool { return slices.Contains(o.MACs, mac) }) {
			return false
		}
		differ++
	}
	return differ >= 2
}

// unique says whether the UUID of a mainboard tells it from others. Some makers give all of them the same one, or none.
func unique(board string) bool {
	digits := strings.ReplaceAll(strings.ToLower(board), "-", "")
	return digits != "" && digits != "03000200040005000006000700080009" && strings.Trim(digits, digits[:1]) != ""
}

// Digests gives marks that can be compared and not read, for other members.
func (m Marks) Digests() []string {
	var all []string
	add := func(kind, mark string) {
		if mark != "" {
			sum := sha256.Sum256([]byte("cvlab machine " + mark))
			all = append(all, kind+" "+hex.EncodeToString(sum[:6]))
		}
	}
	add(markSystem, m.MachineID)
	if unique(m.Board) {
		add(markBoard, strings.ToLower(m.Board))
	}
	for _, mac := range m.MACs {
		add(markCard, mac)
	}
	return all
}

// Kinds of digests. Disks are copied and systems installed anew; mainboard and network cards are the machine.
const (
	markSystem = "system"
	markBoard  = "board"
	markCard   = "card"
)

// SameHardware says whether two lists of digests are of one machine, if both name parts that can be compared.
func SameHardware(a, b []string) (same, known bool) {
	for _, x := range a {
		kind, _, _ := strings.Cut(x, " ")
		if kind == markSystem {
			continue
		}
		if slices.Contains(b, x) {
			return true, true
		}
		known = known || slices.ContainsFunc(b, func(y string) bool { return strings.HasPrefix(y, kind+" ") })
	}
	return false, known
}

func (m Marks) equal(o Marks) bool {
	return m.MachineID == o.MachineID && m.Board == o.Board && slices.Equal(m.MACs, o.MACs)
}

// ErrCopied refuses a key that belongs to another machine.
var ErrCopied = errors.New("this disk appears to be copied from another machine")

// BindMachine compares a machine's marks with those kept at path beside the key, and keeps them. The error wraps ErrCopied
// when the key was made on another machine. Marks that are missing or damaged are made anew; known is false then.
func BindMachine(path string, now Marks) (known bool, err error) {
	was, err := readBinding(path)
	switch {
	case err == nil && was.Other(now):
		return true, fmt.Errorf("%w: %s is bound to machine %s, and this is machine %s", ErrCopied, path, was.short(), now.short())
	case err == nil && was.equal(now):
		return true, nil
	}
	return err == nil, RebindMachine(path, now)
}

// RebindMachine binds a key to this machine, whatever it was bound to before.
func RebindMachine(path string, now Marks) error {
	body, err := json.MarshalIndent(now, "", "  ")
	if err != nil {
		return fmt.Errorf("bind the node to this machine: %w", err)
	}
	if err := atomicfile.Write(path, Seal(append(body, '\n')), 0o600); err != nil {
		return fmt.Errorf("bind the node to this machine: %w", err)
	}
	return nil
}

func readBinding(path string) (Marks, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Marks{}, err
	}
	return decodeMarks(text)
}

func decodeMarks(text []byte) (Marks, error) {
	var m Marks
	body, sealed, err := Unseal(text)
	if err == nil && !sealed {
		err = ErrSeal
	}
	if err == nil {
		err = json.Unmarshal(body, &m)
	}
	return m, err
}

func (m Marks) short() string {
	for _, s := range append([]string{m.MachineID, m.Board}, m.MACs...) {
		if s != "" {
			return s
		}
	}
	return "unknown"
}
