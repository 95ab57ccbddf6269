package formats

import (
	"bytes"
	"math"
	"slices"
	"strings"
)

// Normalizer turns the records of one file into points. A reader adds the named values of a row or
// line and calls emit; the normalizer decides their split, name, step and epoch. The zero value is
// ready to use.
type Normalizer struct {
	Keys KeySet
	// Printed is set for lines of output. Their epoch is not a series, and their split may be the
	// name of a logger, so it never overrides the split in a name.
	Printed bool
	Rows    int

	// The current record.
	Data  []Datum
	Split string // from a column or tag; "" for none
	wall  float64

	labels  map[string]*Label
	streams map[string]*stream // by split
	steps   StepCount
	at      Point     // position of the latest record that had a counter
	counted bool      // at is valid
	repeats bool      // see Findings
	seeds   []float64 // see Findings
}

// Datum is one named value of a record.
type Datum struct {
	*Label
	Value float64
	blank bool // an empty cell
	null  bool
}

// Label is what the name of a column or key implies.
type Label struct {
	name       string
	rank       int      // 1 + index in countNames; 0 if it is not a counter
	epoch      bool     // counts epochs
	local      bool     // counts steps, perhaps from the start of each epoch
	hidden     bool     // never a series
	wall       bool     // may hold a timestamp
	splits     bool     // may hold a split
	heldOut    bool     // names the validation or test split
	result     bool     // measures the model, unlike a time or a learning rate
	shared     bool     // one series for all splits
	repetition bool     // numbers a seed or a fold
	first      *float64 // if so, its first value

	// The series of its latest value, which saves a lookup per cell.
	stream *stream
	track  *track
}

// stream is the state of the records of one split.
type stream struct {
	name   string // of its row counter
	rows   int
	begun  int // the latest row in which a series started
	tracks map[*Label]*track
}

// track is the state of one series.
type track struct {
	key string
	gap
	nulled, sparse bool // it had a null; a number followed
}

func newLabel(name string) *Label {
	plain := PlainName(name)
	split := SplitIn(name)
	return &Label{
		name: name, rank: 1 + slices.Index(CountNames(), plain), epoch: IsEpoch(plain), hidden: IsCount(plain),
		local: slices.Contains([]string{"step", "steps", "iter", "iteration"}, plain),
		wall:  slices.Contains(wallNames(), plain), splits: slices.Contains(splitNames(), plain),
		heldOut: HeldOut(split), result: Worth(name) <= 1, repetition: plain == "seed" || plain == "fold",
	}
}

// Label returns the label for a name.
func (n *Normalizer) Label(name string) *Label {
	l := n.labels[name]
	if l == nil {
		l = newLabel(name)
		if n.labels == nil {
			n.labels = map[string]*Label{}
		}
		if len(n.labels) < 4*MaxKeys && len(name) <= MaxKey {
			n.labels[name] = l
		}
	}
	return l
}

func (n *Normalizer) noteRepetition(l *Label, v float64) {
	if l.first == nil {
		l.first = new(v)
		if len(n.seeds) < 2 { // a seed and a fold
			n.seeds = append(n.seeds, v)
		}
	}
	n.repeats = n.repeats || v != *l.first
}

// Number adds a number to the current record.
func (n *Normalizer) Number(l *Label, v float64) {
	if l.repetition && Finite(v) {
		n.noteRepetition(l, v)
	}
	if l.wall && dateOf(v) > 0 { // otherwise it is a duration
		n.wall = dateOf(v)
	} else if l.rank == 0 || Finite(v) {
		n.Data = append(n.Data, Datum{Label: l, Value: v})
	}
}

// text adds a cell to the current record and reports whether it was understood. If comma is set, a
// comma is the decimal separator.
func (n *Normalizer) text(l *Label, cell []byte, comma bool) bool {
	cell = bytes.TrimSpace(cell)
	if len(cell) == 0 {
		n.Data = append(n.Data, Datum{Label: l, blank: true})
		return true
	}
	v, ok := ParseValue(cell, comma)
	if l.rank > 0 && (!ok || !Finite(v)) {
		v, ok = stepOf(cell, comma)
	}
	switch {
	case ok:
		n.Number(l, v)
	case l.wall:
		v = wallTime(cell)
		if v > 0 {
			n.wall = v
		}
		l.wall = v > 0 || (n.Rows > 0 && n.at.Wall > 0) // trying each layout for each row is slow
		return v > 0
	case l.splits || l.rank > 0: // a last row may have "test" in place of its epoch
		split := splitOfCell(string(cell))
		if split != "" {
			n.Split = split
		}
		return split != ""
	default:
		return false
	}
	return true
}

// counter returns the value that counts the current record, or nil.
func (n *Normalizer) counter() (best *Datum) {
	for i := range n.Data {
		d := &n.Data[i]
		counts := d.rank > 0 && !d.blank && !d.null
		if counts && (best == nil || d.rank < best.rank) {
			best = d
		}
	}
	return best
}

// evaluates reports whether the current record has only validation or test results.
func (n *Normalizer) evaluates() (only bool) {
	if n.Split != "" {
		return HeldOut(SplitIn(n.Split))
	}
	for _, d := range n.Data {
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
func (n *Normalizer) place(by *Datum, s *stream) Point {
	p := Point{Step: float64(s.rows), Epoch: math.NaN(), Wall: NoTime()}
	if n.wall > 0 {
		p.Wall = n.wall
	}
	if by == nil {
		if n.counted && n.evaluates() { // such as the test after the last epoch
			p.Step = n.at.Step
			p.Epoch = n.at.Epoch
		} else {
			p.Counter = s.name
		}
		return p
	}
	skipped := false // the file's step column is empty in this row
	for _, d := range n.Data {
		if d.epoch && !d.blank && !d.null {
			p.Epoch = d.Value
		}
		skipped = skipped || (d.blank && d.rank > 0 && d.rank < by.rank)
	}
	p.Step = by.Value
	switch {
	case skipped && n.counted:
		p.Step = n.at.Step
	case !by.local:
	case !math.IsNaN(p.Epoch) && !n.evaluates():
		p.Step = n.steps.Train(by.Value, p.Epoch)
	case !math.IsNaN(p.Epoch) && n.Split != "":
		p.Step = n.steps.evaluate(by.Value, p.Epoch, by.name == "iter")
	case n.counted && by.Value == n.at.Epoch && by.Value < n.steps.last:
		p.Epoch = by.Value // mmengine counts validations in epochs
	default:
		p.Step += n.steps.offset
	}
	if math.IsNaN(p.Epoch) && n.counted && p.Step == n.at.Step {
		p.Epoch = n.at.Epoch
	}
	n.at = p
	n.counted = true
	return p
}

// Emit passes the points of the current record to sink and starts the next record.
func (n *Normalizer) Emit(sink Sink) {
	s := n.streams[n.Split]
	if s == nil {
		s = (&stream{name: "rows " + n.Split, tracks: map[*Label]*track{}})
		if n.streams == nil {
			n.streams = map[string]*stream{}
		}
		if len(n.streams) < MaxKeys {
			n.streams[n.Split] = s
		}
	}
	n.Rows++
	s.rows++
	by := n.counter()
	p := n.place(by, s)
	for i := range n.Data {
		d := &n.Data[i]
		if d == by || d.hidden || (d.epoch && n.Printed) {
			continue
		}
		if d.stream != s {
			d.stream = s
			d.track = s.tracks[d.Label]
		}
		t := d.track
		switch {
		case t == nil && (d.blank || d.null):
			continue
		case t == nil:
			t = (&track{key: d.name})
			if !d.shared {
				t.key = n.Key(n.Split, d.name)
			}
			if !n.Keys.Allows(t.key) {
				continue
			}
			s.begun = s.rows
			d.track = t
			if len(s.tracks) < 4*MaxKeys {
				s.tracks[d.Label] = t
			}
		case d.blank:
			t.miss(p, s.rows, s.begun, func(p Point) { sink(t.key, p) })
			continue
		case d.null && t.sparse: // in this series, null means not measured
			continue
		}
		t.meet(s.rows)
		t.sparse = t.sparse || (t.nulled && !d.null)
		t.nulled = d.null
		p.Value = d.Value
		sink(t.key, p)
	}
	n.discard()
}

// Key returns the name of a series in a split. Two splits never share a series: eval_loss in the
// Rows of "test" is test/eval_loss.
func (n *Normalizer) Key(split, name string) string {
	own := SplitIn(name)
	namesOtherSplit := split != "" && own != "" && !strings.HasPrefix(split, own[:3])
	if namesOtherSplit && (!n.Printed || (own == "eval" && strings.HasPrefix(split, "test"))) {
		return split + "/" + name
	}
	return Qualified(split, "/", name)
}

// discard starts the next record.
func (n *Normalizer) discard() {
	n.Data = n.Data[:0]
	n.Split = ""
	n.wall = 0
}

// StepCount converts steps that restart in each epoch into steps since the start of the run.
type StepCount struct {
	epoch       float64 // of the latest training record
	first, last float64 // its first and latest step, as written
	interval    float64 // between training records
	offset      float64 // steps before this epoch
	offsets     map[float64]float64
}

func (c *StepCount) Train(step, epoch float64) float64 {
	switch {
	case c.offsets == nil:
		c.offsets = map[float64]float64{}
		c.first = step
	case epoch < c.epoch: // resumed from an earlier epoch
		c.offset = c.offsets[epoch]
		c.first = step
	case epoch > c.epoch:
		areWholeEpochs := epoch == math.Trunc(epoch) && c.epoch == math.Trunc(c.epoch)
		stepsRestart := step < c.last || (step == c.first && step > 0)
		if areWholeEpochs && stepsRestart {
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
	c.epoch = epoch
	c.last = step
	return c.offset + step
}

// evaluate places a validation record. A step that does not continue the training counts validation
// batches, so the record belongs at the latest training step. If sized is set, the step may be the
// size of the validation set, as in OpenMMLab's logs, and so may also be too high.
func (c *StepCount) evaluate(step, epoch float64, sized bool) float64 {
	countsBatches := step < c.last || (sized && step > c.last+c.interval)
	if epoch == c.epoch && c.offsets != nil && countsBatches {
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

// SplitWord returns the name prefix for a word that names a split, or "".
func SplitWord(word string) string {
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

func HeldOut(split string) bool { return split != "" && !strings.HasPrefix(split, "train") }

func Words(name string) []string {
	return strings.FieldsFunc(name, func(r rune) bool { return strings.ContainsRune("/_-. ()", r) })
}

// SplitIn returns the first split that a name mentions, or "".
func SplitIn(name string) string {
	for _, word := range Words(name) {
		if split := SplitWord(word); split != "" {
			return split
		}
	}
	return ""
}

// splitOfCell returns the name prefix for a cell such as "Val" or "test_unseen", or "".
func splitOfCell(cell string) string {
	const longest = 32
	cell = strings.Trim(string(Legible([]byte(cell))), `"'`)
	if split := SplitWord(cell); split != "" || len(cell) > longest || SplitIn(cell) == "" || strings.Contains(cell, "/") {
		return split
	}
	return PlainName(cell)
}

// Qualified prefixes a split to a name that does not have one already.
func Qualified(split, separator, name string) string {
	if split == "" || (SplitWord(split) != "" && SplitIn(name) != "") {
		return name
	}
	return split + separator + name
}
