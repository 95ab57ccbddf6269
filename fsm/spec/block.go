package spec

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/units"
)

// block is what the cvlab: block of a config, or a request beside it, says.
type block struct {
	// spec has what is stored as it is said.
	spec fsm.Spec
	// device and gpus are wishes for a slot; gpus is nil where no number is said.
	device wish
	gpus   *wish
	whole  bool // sweep: false
	// saidCPUs and saidMemory distinguish an explicit 0, which overrides #SBATCH lines.
	saidCPUs, saidMemory bool
	// search is nil for a grid.
	search *searchBlock
	// places tell where the values stand.
	places map[string]*yaml.Node
}

// runs says whether there is a command.
func (b *block) runs() bool {
	return len(b.spec.Command) > 0 || b.spec.Shell != "" || b.spec.Script != ""
}

// readBlock reads the cvlab: block; all that is wrong with it goes into the report.
func readBlock(root *yamldoc.Value, r *report) *block {
	b := &block{places: map[string]*yaml.Node{}}
	p := root.Get(blockKey)
	if p == nil || p.Val.IsNull() {
		return b
	}
	if !p.Val.IsMap() {
		r.add(at(p.Val.Place(), Problem{Key: blockKey, Message: message.New("config.block_not_map"), Hint: message.New("config.hint_block")}))
		return b
	}
	keys := map[string]Option{}
	for _, o := range options() {
		if key, in := strings.CutPrefix(o.Config, blockKey+"."); in {
			keys[key] = o
		}
	}
	for _, e := range p.Val.Pairs {
		key := blockKey + "." + e.Key.Value
		option, known := keys[e.Key.Value]
		if !known {
			names := slices.Sorted(maps.Keys(keys))
			hint := message.New("config.hint_known_keys", "keys", strings.Join(names, ", "))
			if n := Nearest(e.Key.Value, names); n != "" {
				hint = message.New("config.hint_nearest", "key", n)
			}
			r.add(at(e.Key, Problem{Key: key, Message: message.New("config.unknown_key"), Hint: hint}))
			continue
		}
		if e.Val.IsNull() { // a key that is there without a value says nothing
			continue
		}
		b.places[option.Key] = e.Val.Place()
		if option.Key == searchKey { // it has keys of its own, each with its own place
			b.search = readSearch(e, r)
		} else if err := option.read(b, e.Val); err != nil {
			r.add(at(e.Val.Place(), Problem{Key: key, Message: message.Of(err), Hint: option.Values}))
		}
	}
	return b
}

// wholeNumber reads a whole number within limits. YAML numbers such as 1e2, 0x10 or .inf are not what somebody means here.
func wholeNumber(v *yamldoc.Value, least, most int) (int, error) {
	n, err := strconv.ParseInt(v.Text, 10, 64)
	switch {
	case !v.IsScalar() || err != nil:
		return 0, message.Err("config.not_integer", "value", quoted(v), "min", least, "max", most)
	case n < int64(least) || n > int64(most):
		return 0, message.Err("config.out_of_range", "value", quoted(v), "min", least, "max", most)
	}
	return int(n), nil
}

// oneOf reads one of some words.
func oneOf(words ...string) func(v *yamldoc.Value) (string, error) {
	return func(v *yamldoc.Value) (string, error) {
		if v.IsScalar() && slices.Contains(words, v.Text) {
			return v.Text, nil
		}
		return "", message.Err("config.not_one_of", "value", quoted(v), "values", strings.Join(words, ", "))
	}
}

// quoted shows a value as an argument of a message.
func quoted(v *yamldoc.Value) any {
	switch v.Kind {
	case yaml.SequenceNode:
		return message.New("config.list")
	case yaml.MappingNode:
		return message.New("config.map")
	}
	return usertext.Quote(v.Text)
}

func readCommand(b *block, v *yamldoc.Value) error {
	switch {
	case v.IsScalar():
		if strings.TrimSpace(v.Text) == "" {
			return message.Err("config.command_empty")
		}
		b.spec.Shell = v.Text
		return checkArgv([]string{v.Text})
	case v.IsList():
		var argv []string
		for i, item := range v.Items {
			if !item.IsScalar() || item.IsNull() {
				return message.Err("config.command_word_not_text", "index", i+1)
			}
			argv = append(argv, item.Text)
		}
		b.spec.Command = argv
		return checkWords(argv)
	}
	return message.Err("config.not_command", "value", quoted(v))
}

// checkArgv refuses what no program can be started with.
func checkArgv(argv []string) error {
	if len(argv) == 0 || strings.TrimSpace(argv[0]) == "" {
		return message.Err("config.command_empty")
	}
	total := 0
	for i, a := range argv {
		if strings.IndexByte(a, 0) >= 0 {
			return message.Err("config.command_word_nul", "index", i+1)
		}
		total += len(a) + 1
	}
	if total > maxCommand {
		return message.Err("config.command_too_long", "size", total, "limit", maxCommand)
	}
	return nil
}

// checkWords refuses, beyond that, a command line in one pair of quotes: no program has such a name.
func checkWords(argv []string) error {
	if err := checkArgv(argv); err != nil {
		return err
	}
	program, rest, more := strings.Cut(argv[0], " ")
	if more && program != "" && strings.TrimSpace(rest) != "" && !strings.Contains(program, "/") {
		return message.Err("config.command_is_one_word", "value", usertext.Quote(argv[0]), "program", message.Clip(program, 60))
	}
	return nil
}

func readDevice(b *block, v *yamldoc.Value) (err error) {
	b.device, err = wishOf(v)
	return err
}

func readGPUs(b *block, v *yamldoc.Value) error {
	n, err := wholeNumber(v, 0, MaxGPUs)
	if err != nil {
		return err
	}
	b.gpus = &wish{cpu: n == 0, counted: n > 0, count: n}
	return nil
}

func askedGPUs(s *fsm.Spec) any {
	if s.Device.Kind == fsm.DeviceAuto {
		return nil
	}
	return s.Device.Count
}

func readMemory(b *block, v *yamldoc.Value) (err error) {
	if !v.IsScalar() {
		return message.Err("config.not_size", "value", quoted(v))
	}
	b.spec.Device.Memory, err = units.ParseGPUMemory(v.Text)
	return err
}

func askedMemory(s *fsm.Spec) any { return units.FormatSize(s.Device.Memory) }

func readPriority(v *yamldoc.Value) (fsm.Priority, error) {
	word, err := oneOf("low", "normal", "high", "urgent")(v)
	if err != nil {
		return fsm.Normal, err
	}
	return fsm.ParsePriority(word)
}

func readTimeLimit(b *block, v *yamldoc.Value) error {
	if !v.IsScalar() {
		return message.Err("config.not_duration", "value", quoted(v))
	}
	d, err := units.ParseDuration(v.Text)
	b.spec.TimeLimit = fsm.Duration(d)
	return err
}

func askedTimeLimit(s *fsm.Spec) any { return units.FormatDuration(time.Duration(s.TimeLimit)) }

// The shortest and the longest lease. A shorter one would freeze experiments for a slow disk or an election.
const (
	minLease = time.Minute
	maxLease = 7 * 24 * time.Hour
)

func readLease(v *yamldoc.Value) (string, error) {
	if v.IsScalar() && v.Text == fsm.LeaseHold {
		return fsm.LeaseHold, nil
	}
	if !v.IsScalar() {
		return "", message.Err("config.not_duration", "value", quoted(v))
	}
	d, err := units.ParseDuration(v.Text)
	if err != nil {
		return "", err
	}
	if d < minLease || d > maxLease {
		return "", message.Err("config.lease_out_of_range", "value", quoted(v), "min_minutes", int(minLease/time.Minute), "max_days", int(maxLease/(24*time.Hour)))
	}
	return d.String(), nil
}

// listOf gives the items of a list, or a single value as a list of one.
func listOf(v *yamldoc.Value) []*yamldoc.Value {
	if v.IsList() {
		return v.Items
	}
	return []*yamldoc.Value{v}
}

func readAfter(v *yamldoc.Value) ([]uint64, error) {
	var ids []uint64
	for _, item := range listOf(v) {
		n, err := strconv.ParseUint(item.Text, 10, 63)
		if err != nil || !item.IsScalar() {
			return nil, message.Err("config.not_experiment", "value", quoted(item))
		}
		ids = append(ids, n)
	}
	// Impossible numbers are refused, repeats dropped.
	if len(ids) > MaxAfter {
		return nil, message.Err("config.too_many_dependencies", "count", len(ids), "limit", MaxAfter)
	}
	var out []uint64
	for _, id := range ids {
		if id == 0 || id > 1<<63-1 {
			return nil, message.Err("config.experiment_out_of_range", "id", id)
		}
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out, nil
}

func readBool(v *yamldoc.Value) (bool, error) {
	if !v.IsScalar() || v.Tag != "!!bool" {
		return false, message.Err("config.not_boolean", "value", quoted(v))
	}
	return yamldoc.PyTrue().MatchString(v.Text), nil
}

func readResumable(v *yamldoc.Value) (*bool, error) {
	resumable, err := readBool(v)
	return &resumable, err
}

func readSweep(b *block, v *yamldoc.Value) error {
	sweep, err := readBool(v)
	b.whole = err == nil && !sweep
	return err
}

func readNotify(v *yamldoc.Value) ([]string, error) {
	items := listOf(v)
	if len(items) > maxNotify {
		return nil, message.Err("config.too_many_urls", "count", len(items), "limit", maxNotify)
	}
	var all []string
	for _, item := range items {
		if _, err := channel.Parse(item.Text); err != nil || !item.IsScalar() {
			return nil, message.Err("config.not_url", "value", quoted(item))
		}
		all = append(all, item.Text)
	}
	return all, nil
}

func readNotifyOn(v *yamldoc.Value) ([]fsm.Event, error) {
	var all []fsm.Event
	for _, item := range listOf(v) {
		e := fsm.Event(item.Text)
		if !slices.Contains(fsm.Events(), e) {
			return nil, message.Err("config.event_unknown", "value", quoted(item))
		}
		all = append(all, e)
	}
	return all, nil
}

// texts reads a map of scalars, each as it was written.
func texts(v *yamldoc.Value) (map[string]string, error) {
	if !v.IsMap() {
		return nil, message.Err("config.not_map", "value", quoted(v))
	}
	out := map[string]string{}
	for _, p := range v.Pairs {
		switch {
		case !p.Val.IsScalar():
			return nil, message.Err("config.value_not_text", "key", usertext.Quote(p.Key.Value), "value", quoted(p.Val))
		case p.Val.IsNull():
			out[p.Key.Value] = ""
		default:
			out[p.Key.Value] = p.Val.Text
		}
	}
	return out, nil
}

// joined gives a map with more in it, without changing it.
func joined(m, more map[string]string) map[string]string {
	if len(more) == 0 {
		return m
	}
	all := maps.Clone(more)
	for key, text := range m { // any order
		if _, said := more[key]; !said {
			all[key] = text
		}
	}
	return all
}

func readWhere(b *block, v *yamldoc.Value) error {
	out, err := texts(v)
	if err != nil {
		return err
	}
	for _, p := range v.Pairs {
		key, text := p.Key.Value, out[p.Key.Value]
		switch {
		case key == "" || len(key) > maxLabel || usertext.HasControl(key):
			return message.Err("config.invalid_label", "label", usertext.Quote(key))
		case text == "" || len(text) > maxLabel || usertext.HasControl(text):
			return message.Err("config.invalid_label_value", "value", usertext.Quote(text), "label", key)
		}
	}
	b.spec.Where = joined(b.spec.Where, out)
	return nil
}

func readEnv(b *block, v *yamldoc.Value) error {
	out, err := texts(v)
	if err != nil {
		return err
	}
	b.spec.Env = joined(b.spec.Env, out)
	return checkEnv(b.spec.Env)
}

func askedEnv(s *fsm.Spec) any { return slices.Sorted(maps.Keys(s.Env)) }

// checkEnv refuses names that no environment can have, and those that are cvlab's own.
func checkEnv(env map[string]string) error {
	var names []string
	for name := range env { // any order: sorted below
		names = append(names, name)
	}
	slices.Sort(names)
	total := 0
	for _, name := range names {
		total += len(name) + len(env[name]) + 2
		switch {
		case name == "" || strings.ContainsAny(name, "=\x00") || usertext.HasControl(name):
			return message.Err("config.invalid_env_name", "name", usertext.Quote(name))
		case strings.HasPrefix(name, "CVLAB_") && name != "CVLAB_HOOKS":
			return message.Err("config.reserved_env_name", "name", message.Clip(name, 60))
		case strings.IndexByte(env[name], 0) >= 0:
			return message.Err("config.env_value_nul", "name", message.Clip(name, 60))
		}
	}
	if total > maxEnv {
		return message.Err("config.env_too_large", "size", total, "limit", maxEnv)
	}
	return nil
}

// readWord reads a text that becomes one word of a command line, such as a path or a name.
func readWord(v *yamldoc.Value) (string, error) {
	if !v.IsScalar() || v.Text == "" || len(v.Text) > maxWord || usertext.HasControl(v.Text) || strings.HasPrefix(v.Text, "-") {
		return "", message.Err("config.not_word", "value", quoted(v))
	}
	return v.Text, nil
}

// maxWord is longer than any path that Linux takes.
const maxWord = 4096
