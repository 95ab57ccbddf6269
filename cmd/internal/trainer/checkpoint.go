package trainer

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// ErrDamaged is under the error of a checkpoint whose bytes are not what was written.
var ErrDamaged = errors.New("damaged checkpoint")

// position is how far a run has come, in the middle of an epoch too.
type position struct {
	Epoch   int     `json:"epoch"`    // epochs completed
	Batch   int     `json:"batch"`    // batches done of the epoch after them
	Order   []int   `json:"order"`    // in which the samples are met in this epoch
	LossSum float64 `json:"loss_sum"` // over the samples met in this epoch
	Correct int     `json:"correct"`  // among them
	History []Row   `json:"history"`
}

// checkpoint is all that the rest of a run depends on.
type checkpoint struct {
	Widths    []int    `json:"widths"`
	Optimizer string   `json:"optimizer"`
	BatchSize int      `json:"batch_size"`
	At        position `json:"at"`
	RNG       []byte   `json:"rng"`

	tensors [][]float64 // parameters, then the optimizer's state
}

// The file: magic, length of the header (4 bytes), header in JSON, the tensors' numbers, SHA-256 of all before it. Little endian.
const (
	checkpointMagic = "cvlabck1"
	headerAt        = len(checkpointMagic) + 4
)

type checkpointHeader struct {
	checkpoint
	Lengths []int `json:"lengths"` // of the tensors
}

func (c checkpoint) encode() ([]byte, error) {
	h := checkpointHeader{checkpoint: c}
	for _, t := range c.tensors {
		h.Lengths = append(h.Lengths, len(t))
	}
	header, err := json.Marshal(h)
	if err != nil {
		return nil, fmt.Errorf("encode the checkpoint: %w", err)
	}
	out := binary.LittleEndian.AppendUint32([]byte(checkpointMagic), uint32(len(header)))
	out = append(out, header...)
	for _, t := range c.tensors {
		for _, v := range t {
			out = binary.LittleEndian.AppendUint64(out, math.Float64bits(v))
		}
	}
	sum := sha256.Sum256(out)
	return append(out, sum[:]...), nil
}

// decodeCheckpoint checks the sum before it looks at anything else. Errors wrap ErrDamaged and say what is wrong.
func decodeCheckpoint(data []byte) (checkpoint, error) {
	if len(data) < headerAt+sha256.Size || string(data[:len(checkpointMagic)]) != checkpointMagic {
		return checkpoint{}, fmt.Errorf("%w: it is not a checkpoint, or is truncated", ErrDamaged)
	}
	body, sum := data[:len(data)-sha256.Size], data[len(data)-sha256.Size:]
	if want := sha256.Sum256(body); !bytes.Equal(sum, want[:]) {
		return checkpoint{}, fmt.Errorf("%w: its checksum does not match", ErrDamaged)
	}
	size := uint64(binary.LittleEndian.Uint32(body[len(checkpointMagic):]))
	rest := body[headerAt:]
	if size > uint64(len(rest)) {
		return checkpoint{}, fmt.Errorf("%w: its header is longer than the file", ErrDamaged)
	}
	var h checkpointHeader
	if err := json.Unmarshal(rest[:size], &h); err != nil {
		return checkpoint{}, fmt.Errorf("%w: its header is not readable: %w", ErrDamaged, err)
	}
	numbers := rest[size:]
	for _, n := range h.Lengths {
		if n < 0 || n > len(numbers)/8 {
			return checkpoint{}, fmt.Errorf("%w: it has fewer numbers than its header specifies", ErrDamaged)
		}
		t := make([]float64, n)
		for i := range t {
			t[i] = math.Float64frombits(binary.LittleEndian.Uint64(numbers[8*i:]))
		}
		h.tensors, numbers = append(h.tensors, t), numbers[8*n:]
	}
	if len(numbers) > 0 {
		return checkpoint{}, fmt.Errorf("%w: it has more numbers than its header specifies", ErrDamaged)
	}
	return h.checkpoint, nil
}

// fits says why the position cannot be one of a run over n samples in batches batches, or nil.
func (p position) fits(n, batches int) error {
	if p.Epoch < 0 || p.Batch < 0 || p.Batch >= batches || len(p.History) != p.Epoch || p.Correct < 0 {
		return fmt.Errorf("%w: impossible position: epoch %d, batch %d", ErrDamaged, p.Epoch, p.Batch)
	}
	sorted := slices.Sorted(slices.Values(p.Order))
	for i, v := range sorted {
		if i != v {
			return fmt.Errorf("%w: its sample order is not a permutation", ErrDamaged)
		}
	}
	if len(sorted) != n {
		return fmt.Errorf("it was created with %d training samples, but this program has %d", len(sorted), n)
	}
	return nil
}

// keepNewest is how many checkpoints stay besides the best one. More than one, since the newest may turn out damaged.
const keepNewest = 3

// maxCheckpointBytes bounds what is read into memory; the largest model here makes some 70 MB.
const maxCheckpointBytes = 256 << 20

var storedName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^epoch_(\d{4,9})(?:_batch_(\d{4,9}))?\.ckpt$`) })

// stored is a checkpoint file of a directory, by its name.
type stored struct {
	name         string
	epoch, batch int
}

func (s stored) compare(o stored) int {
	return cmp.Or(cmp.Compare(s.epoch, o.epoch), cmp.Compare(s.batch, o.batch))
}

func storedAt(p position) stored {
	s := stored{epoch: p.Epoch, batch: p.Batch, name: fmt.Sprintf("epoch_%04d.ckpt", p.Epoch)}
	if p.Batch > 0 {
		s.name = fmt.Sprintf("epoch_%04d_batch_%04d.ckpt", p.Epoch, p.Batch)
	}
	return s
}

// listStored returns the checkpoints of a directory, the oldest first. A directory that is not there has none.
func listStored(dir string) ([]stored, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the checkpoints: %w", err)
	}
	var out []stored
	for _, e := range entries {
		m := storedName().FindStringSubmatch(e.Name())
		if m == nil || !e.Type().IsRegular() {
			continue
		}
		epoch, _ := strconv.Atoi(m[1]) // the pattern has at most nine digits
		batch, _ := strconv.Atoi(m[2])
		out = append(out, stored{name: e.Name(), epoch: epoch, batch: batch})
	}
	slices.SortFunc(out, stored.compare)
	return out, nil
}

// saveCheckpoint writes c into dir and then prunes it. Nothing is removed before the new one is on the disk.
func saveCheckpoint(dir string, c checkpoint) (path string, err error) {
	data, err := c.encode()
	if err != nil {
		return "", err
	}
	now := storedAt(c.At)
	path = filepath.Join(dir, now.name)
	if err := writeFile(path, data); err != nil {
		return "", err
	}
	if err := prune(dir, c.At, now); err != nil {
		return "", err
	}
	return path, nil
}

// prune removes what nobody needs any more: all but the newest and the best, and those of a later position, which belong to a
// run that this one has replaced.
func prune(dir string, at position, now stored) error {
	list, err := listStored(dir)
	if err != nil {
		return err
	}
	best := storedAt(position{Epoch: bestStep(at.History)}).name
	older := slices.DeleteFunc(slices.Clone(list), func(s stored) bool { return s.compare(now) > 0 })
	keep := older[max(0, len(older)-keepNewest):]
	// What a killed process has left half written has no other owner.
	gone, err := filepath.Glob(filepath.Join(dir, ".epoch_*.ckpt.*"))
	if err != nil {
		return fmt.Errorf("list unfinished checkpoints: %w", err)
	}
	for _, s := range list {
		if s.name != best && !slices.Contains(keep, s) {
			gone = append(gone, filepath.Join(dir, s.name))
		}
	}
	for _, path := range gone {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove an old checkpoint: %w", err)
		}
	}
	return nil
}

// loadCheckpoint reads a checkpoint file, or the newest undamaged one of a directory. Each damaged one that is passed over
// is given to damaged. If none is left, or the path is that of a damaged file, the error wraps ErrDamaged and names it.
func loadCheckpoint(path string, damaged func(error)) (c checkpoint, from string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return checkpoint{}, "", fmt.Errorf("resume: %w", err)
	}
	if !info.IsDir() {
		c, err := readCheckpoint(path)
		return c, path, err
	}
	list, err := listStored(path)
	if err != nil {
		return checkpoint{}, "", err
	}
	if len(list) == 0 {
		return checkpoint{}, "", fmt.Errorf("resume: no checkpoint (such as epoch_0001.ckpt) in %s", path)
	}
	for i, s := range slices.Backward(list) {
		from = filepath.Join(path, s.name)
		c, err = readCheckpoint(from)
		if err == nil || i == 0 || !errors.Is(err, ErrDamaged) {
			return c, from, err
		}
		damaged(err)
	}
	return c, from, err
}

func readCheckpoint(path string) (checkpoint, error) {
	f, err := os.Open(path)
	if err != nil {
		return checkpoint{}, fmt.Errorf("resume: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxCheckpointBytes+1))
	if err != nil {
		return checkpoint{}, fmt.Errorf("resume from %s: %w", path, err)
	}
	if len(data) > maxCheckpointBytes {
		return checkpoint{}, fmt.Errorf("resume from %s: %w: it is larger than any that this program writes", path, ErrDamaged)
	}
	c, err := decodeCheckpoint(data)
	if err != nil {
		return checkpoint{}, fmt.Errorf("resume from %s: %w", path, err)
	}
	return c, nil
}

// writeFile replaces a file as a whole, in a directory that is made when it is missing.
func writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("create the directory of %s: %w", filepath.Base(path), err)
	}
	return atomicfile.Write(path, data, 0o644)
}
