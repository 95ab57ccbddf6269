package metrics

import (
	"bytes"
	"math"
	"slices"
	"strings"
)

// normalizer turns the records of one file into points. A reader adds the named values of a row or
// line and calls emit; the normalizer decides their split, name, step and epoch. The zero value is
// ready to use.
type normalizer struct {
	keys keySet
	// printed is set for lines of output. Their epoch is not a series, and their split may be the
	// name of a logger, so it never overrides the split in a name.
	printed bool
	rows    int

	// The current record.
	data  []datum
	split string // from a column or tag; "" for none
	wall  float64

	labels  map[string]*label
	streams map[string]*stream // by split
	steps   stepCount
	at      Point // position of the latest record that had a counter
	counted bool  // at is valid
}

// datum is one named value of a record.
type datum struct {
	*label
	value float64
	blank bool // an empty cell
	null  bool
}

// label is what the name of a column or key implies.
type label struct {
	name    string
	rank    int  // 1 + index in countNames; 0 if it is not a counter
	epoch   bool // counts epochs
	local   bool // counts steps, perhaps from the start of each epoch
	hidden  bool // never a series
	wall    bool // may hold a timestamp
	splits  bool // may hold a split
	heldOut bool // names the validation or test split
	result  bool // measures the model, unlike a time or a learning rate
	shared  bool // one series for all splits

	// The series of its latest value, which saves a lookup per cell.
	stream *stream
	track  *track
}

// stream is the state of the records of one split.
type stream struct {
	name   string // of its row counter
	rows   int
	begun  int // the latest row in which a series started
	tracks map[*label]*track
}

// track is the state of one series.
type track struct {
	key string
	gap
	nulled, sparse bool // it had a null; a number followed
}

func newLabel(name string) *label {
	plain, split := plainName(name), splitIn(name)
	return &label{
		name: name, rank: 1 + slices.Index(countNames(), plain), epoch: isEpoch(plain), hidden: isCount(plain),
		local: slices.Contains([]string{"step", "steps", "iter", "iteration"}, plain),
		wall:  slices.Contains(wallNames(), plain), splits: slices.Contains(splitNames(), plain),
		heldOut: heldOut(split), result: worth(name) <= 1,
	}
}

// label returns the label for a name.
func (n *normalizer) label(name string) *label {
	l := n.labels[name]
	if l == nil {
		l = newLabel(name)
		if n.labels == nil {
			n.labels = map[string]*label{}
		}
		if len(n.labels) < 4*MaxKeys && len(name) <= MaxKey {
			n.labels[name] = l
		}
	}
	return l
}

// number adds a number to the current record.
func (n *normalizer) number(l *label, v float64) {
	if l.wall && dateOf(v) > 0 { // otherwise it is a duration
		n.wall = dateOf(v)
	} else if l.rank == 0 || finite(v) {
		n.data = append(n.data, datum{label: l, value: v})
	}
}

// text adds a cell to the current record and reports whether it was understood. If comma is set, a
// comma is the decimal separator.
func (n *normalizer) text(l *label, cell []byte, comma bool) bool {
	cell = bytes.TrimSpace(cell)
	if len(cell) == 0 {
		n.data = append(n.data, datum{label: l, blank: true})
		return true
	}
	v, ok := value(cell, comma)
	if l.rank > 0 && (!ok || !finite(v)) {
		v, ok = stepOf(cell, comma)
	}
	switch {
	case ok:
		n.number(l, v)
	case l.wall:
		v = wallTime(cell)
		if v > 0 {
			n.wall = v
		}
		l.wall = v > 0 || n.rows > 0 && n.at.Wall > 0 // trying each layout for each row is slow
		return v > 0
	case l.splits || l.rank > 0: // a last row may have "test" in place of its epoch
		split := splitOfCell(string(cell))
		if split != "" {
			n.split = split
		}
		return split != ""
	default:
		return false
	}
	return true
}

// counter returns the value that counts the current record, or nil.
func (n *normalizer) counter() (best *datum) {
	for i := range n.data {
		if d := &n.data[i]; d.rank > 0 && !d.blank && !d.null && (best == nil || d.rank < best.rank) {
			best = d
		}
	}
	return best
}

// evaluates reports whether the current record has only validation or test results.
func (n *normalizer) evaluates() (only bool) {
	if n.split != "" {
		return heldOut(splitIn(n.split))
	}
	for _, d := range n.data {
		if !d.blank && !d.null {
			if d.result && !d.heldOut {
				return false
			}
			only = only || d.heldOut
		}
	}
	return only
}

// place returns the position of the current record, which is the latest row of s.
func (n *normalizer) place(by *datum, s *stream) Point {
	p := Point{Step: float64(s.rows), Epoch: math.NaN(), Wall: noTime()}
	if n.wall > 0 {
		p.Wall = n.wall
	}
	if by == nil {
		if n.counted && n.evaluates() { // such as the test after the last epoch
			p.Step, p.Epoch = n.at.Step, n.at.Epoch
		} else {
			p.counter = s.name
		}
		return p
	}
	skipped := false // the file's step column is empty in this row
	for _, d := range n.data {
		if d.epoch && !d.blank && !d.null {
			p.Epoch = d.value
		}
		skipped = skipped || d.blank && d.rank > 0 && d.rank < by.rank
	}
	p.Step = by.value
	switch {
	case skipped && n.counted:
		p.Step = n.at.Step
	case !by.local:
	case !math.IsNaN(p.Epoch) && !n.evaluates():
		p.Step = n.steps.train(by.value, p.Epoch)
	case !math.IsNaN(p.Epoch) && n.split != "":
		p.Step = n.steps.evaluate(by.value, p.Epoch, by.name == "iter")
	case n.counted && by.value == n.at.Epoch && by.value < n.steps.last:
		p.Epoch = by.value // mmengine counts validations in epochs
	default:
		p.Step += n.steps.offset
	}
	if math.IsNaN(p.Epoch) && n.counted && p.Step == n.at.Step {
		p.Epoch = n.at.Epoch
	}
	n.at, n.counted = p, true
	return p
}

// emit passes the points of the current record to sink and starts the next record.
func (n *normalizer) emit(sink Sink) {
	s := n.streams[n.split]
	if s == nil {
		s = (&stream{name: "rows " + n.split, tracks: map[*label]*track{}})
		if n.streams == nil {
			n.streams = map[string]*stream{}
		}
		if len(n.streams) < MaxKeys {
			n.streams[n.split] = s
		}
	}
	n.rows++
	s.rows++
	by := n.counter()
	p := n.place(by, s)
	for i := range n.data {
		d := &n.data[i]
		if d == by || d.hidden || d.epoch && n.printed {
			continue
		}
		if d.stream != s {
			d.stream, d.track = s, s.tracks[d.label]
		}
		t := d.track
		switch {
		case t == nil && (d.blank || d.null):
			continue
		case t == nil:
			t = (&track{key: d.name})
			if !d.shared {
				t.key = n.key(n.split, d.name)
			}
			if !n.keys.allows(t.key) {
				continue
			}
			s.begun, d.track = s.rows, t
			if len(s.tracks) < 4*MaxKeys {
				s.tracks[d.label] = t
			}
		case d.blank:
			t.miss(p, s.rows, s.begun, func(p Point) { sink(t.key, p) })
			continue
		case d.null && t.sparse: // in this series, null means not measured
			continue
		}
		t.meet(s.rows)
		t.sparse, t.nulled = t.sparse || t.nulled && !d.null, d.null
		p.Value = d.value
		sink(t.key, p)
	}
	n.discard()
}

// key returns the name of a series in a split. Two splits never share a series: eval_loss in the
// rows of "test" is test/eval_loss.
func (n *normalizer) key(split, name string) string {
	own := splitIn(name)
	if split != "" && own != "" && !strings.HasPrefix(split, own[:3]) && (!n.printed || own == "eval" && strings.HasPrefix(split, "test")) {
		return split + "/" + name
	}
	return qualified(split, "/", name)
}

// discard starts the next record.
func (n *normalizer) discard() { n.data, n.split, n.wall = n.data[:0], "", 0 }

// stepCount converts steps that restart in each epoch into steps since the start of the run.
type stepCount struct {
	epoch       float64 // of the latest training record
	first, last float64 // its first and latest step, as written
	interval    float64 // between training records
	offset      float64 // steps before this epoch
	offsets     map[float64]float64
}

func (c *stepCount) train(step, epoch float64) float64 {
	switch {
	case c.offsets == nil:
		c.offsets, c.first = map[float64]float64{}, step
	case epoch < c.epoch: // resumed from an earlier epoch
		c.offset, c.first = c.offsets[epoch], step
	case epoch > c.epoch:
		if epoch == math.Trunc(epoch) && c.epoch == math.Trunc(c.epoch) && (step < c.last || step == c.first && step > 0) {
			c.offset += c.last
			if step == 0 {
				c.offset += c.interval
			}
			c.offsets[epoch] = c.offset
		}
		c.first = step
	}
	if step > c.last {
		c.interval = step - c.last
	}
	c.epoch, c.last = epoch, step
	return c.offset + step
}

// evaluate places a validation record. A step that does not continue the training counts validation
// batches, so the record belongs at the latest training step. If sized is set, the step may be the
// size of the validation set, as in OpenMMLab's logs, and so may also be too high.
func (c *stepCount) evaluate(step, epoch float64, sized bool) float64 {
	if epoch == c.epoch && c.offsets != nil && (step < c.last || sized && step > c.last+c.interval) {
		step = c.last
	}
	return c.offsets[epoch] + step
}

// splitNames returns the names of columns that may hold a split.
func splitNames() []string {
	return []string{
		"mode", "split", "phase", "stage", "subset", "set", "dataset", "data", "partition", "part", "loader", "type", "kind", "tag", "prefix",
		"data_split", "dataset_split", "split_name", "event", "구분", "단계",
	}
}

// splitWord returns the name prefix for a word that names a split, or "".
func splitWord(word string) string {
	word = strings.ToLower(word)
	switch word {
	case "train", "training", "val", "valid", "validation", "test", "testing", "eval", "dev":
		return word
	case "trn", "학습", "훈련":
		return "train"
	case "validate", "validating", "검증":
		return "val"
	case "evaluate", "evaluating", "evaluation", "평가":
		return "eval"
	case "테스트":
		return "test"
	}
	return ""
}

func heldOut(split string) bool { return split != "" && !strings.HasPrefix(split, "train") }

func words(name string) []string {
	return strings.FieldsFunc(name, func(r rune) bool { return strings.ContainsRune("/_-. ()", r) })
}

// splitIn returns the first split that a name mentions, or "".
func splitIn(name string) string {
	for _, word := range words(name) {
		if split := splitWord(word); split != "" {
			return split
		}
	}
	return ""
}

// splitOfCell returns the name prefix for a cell such as "Val" or "test_unseen", or "".
func splitOfCell(cell string) string {
	const longest = 32
	cell = strings.Trim(string(legible([]byte(cell))), `"'`)
	if split := splitWord(cell); split != "" || len(cell) > longest || splitIn(cell) == "" || strings.Contains(cell, "/") {
		return split
	}
	return plainName(cell)
}

// qualified prefixes a split to a name that does not have one already.
func qualified(split, separator, name string) string {
	if split == "" || splitWord(split) != "" && splitIn(name) != "" {
		return name
	}
	return split + separator + name
}
