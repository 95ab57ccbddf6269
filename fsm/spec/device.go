package spec

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// wish is what one way of asking for a device says. Several are laid over each other: the config's device, its cvlab.gpus,
// and the options of the request.
type wish struct {
	cpu     bool
	counted bool // count was said, rather than left to us
	count   int
	node    string
	indexes []int
}

var (
	nodeName  = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
	indexText = lazyregexp.New(`^(?:(?:cuda|gpu):)?([0-9]{1,4})$`)
)

// parseDevice reads a device as a config or an option gives it.
func parseDevice(s string) (wish, error) {
	s = strings.TrimSpace(s)
	switch strings.ToLower(s) {
	case "", "any", "auto", "cuda", "gpu":
		return wish{}, nil
	case "cpu":
		return wish{cpu: true}, nil
	}
	if w, ok, err := parseCards(s); ok {
		w.indexes = nil // index 1 of any node means nothing
		return w, err
	}
	node, cards, hasCards := strings.Cut(s, ":")
	if !nodeName().MatchString(node) || len(node) > maxLabel || strings.Trim(node, "0123456789") == "" {
		return wish{}, message.Err("config.not_device", "value", usertext.Quote(s))
	}
	if !hasCards {
		return wish{node: node}, nil
	}
	if strings.EqualFold(node, "cuda") || strings.EqualFold(node, "gpu") || strings.EqualFold(node, "cpu") {
		return wish{}, message.Err("config.not_device", "value", usertext.Quote(s))
	}
	if cards == "cpu" {
		return wish{node: node, cpu: true}, nil
	}
	w, ok, err := parseCards(cards)
	if !ok {
		return wish{}, message.Err("config.not_gpus_of_node", "value", usertext.Quote(s))
	}
	w.node = node
	return w, err
}

// parseCards reads 1, cuda:1, [0, 1] or cuda:[0,1]; ok is false for anything else.
func parseCards(s string) (w wish, ok bool, err error) {
	if m := indexText().FindStringSubmatch(s); m != nil {
		w, err := wishFor([]string{s})
		return w, true, err
	}
	list := strings.TrimPrefix(strings.TrimPrefix(s, "cuda:"), "gpu:")
	if !strings.HasPrefix(list, "[") || !strings.HasSuffix(list, "]") {
		return wish{}, false, nil
	}
	list = strings.TrimSpace(list[1 : len(list)-1])
	if list == "" {
		return wish{}, true, message.Err("config.gpu_list_empty")
	}
	w, err = wishFor(strings.Split(list, ","))
	return w, true, err
}

// wishFor makes a wish of the texts of GPU indexes.
func wishFor(texts []string) (wish, error) {
	if len(texts) > MaxGPUs {
		return wish{}, message.Err("config.too_many_gpus", "count", len(texts), "limit", MaxGPUs)
	}
	w := wish{counted: true, count: len(texts)}
	for _, t := range texts {
		m := indexText().FindStringSubmatch(strings.Trim(strings.TrimSpace(t), `"'`))
		if m == nil {
			return wish{}, message.Err("config.not_gpu_index", "value", usertext.Quote(strings.TrimSpace(t)))
		}
		n, _ := strconv.Atoi(m[1]) // four digits at most
		if slices.Contains(w.indexes, n) {
			return wish{}, message.Err("config.duplicate_gpu", "index", n)
		}
		w.indexes = append(w.indexes, n)
	}
	return w, nil
}

// wishOf reads the device of a config.
func wishOf(v *yamldoc.Value) (wish, error) {
	switch {
	case v.IsNull():
		return wish{}, nil
	case v.Kind == yaml.SequenceNode && len(v.Items) == 0: // an empty list
		return wish{}, message.Err("config.gpu_list_empty")
	case len(v.Items) > 0:
		texts := make([]string, len(v.Items))
		for i, item := range v.Items {
			if !item.IsScalar() || item.Text == "" {
				return wish{}, message.Err("config.item_not_gpu_index", "item", i+1)
			}
			texts[i] = item.Text
		}
		return wishFor(texts)
	case !v.IsScalar():
		return wish{}, message.Err("config.device_is_map")
	case v.Tag == "!!bool" || v.Tag == "!!float" || strings.HasPrefix(v.Text, "-"):
		return wish{}, message.Err("config.not_device", "value", usertext.Quote(v.Text))
	}
	return parseDevice(v.Text)
}

// over lays a stronger wish over a weaker one. Naming only a node keeps how many GPUs were asked for.
func (w wish) over(weak wish) wish {
	switch {
	case w.cpu || w.counted:
		if w.node == "" {
			// How many was said anew; where stays. Indexes stay only if they were meant for as many GPUs.
			w.node, w.indexes = weak.node, nil
			if w.counted && len(weak.indexes) == w.count {
				w.indexes = weak.indexes
			}
		}
		return w
	case w.node != "":
		weak.indexes = nil
		weak.node = w.node
		return weak
	}
	return weak
}

// contradicts says whether two wishes of the same strength cannot both be met.
func (w wish) contradicts(o wish) bool {
	said := func(w wish) bool { return w.cpu || w.counted }
	return said(w) && said(o) && (w.cpu != o.cpu || w.count != o.count)
}

func (w wish) said() message.Message {
	switch {
	case w.cpu:
		return message.New("config.cpu_slot")
	case w.count == 1:
		return message.New("config.one_gpu")
	}
	return message.New("config.gpus", "count", w.count)
}

// choose writes the wish into the slot that the state machine stores.
func (w wish) choose(d *fsm.Device) {
	d.Kind, d.Count, d.Node, d.Indexes = fsm.DeviceAuto, 1, w.node, nil
	switch {
	case w.cpu:
		d.Kind, d.Count = fsm.DeviceCPU, 0
	case w.counted:
		d.Kind, d.Count = fsm.DeviceGPU, w.count
		if w.node != "" {
			d.Indexes = w.indexes
		}
	}
}

// wishIn gives the wish that a slot came from.
func wishIn(d fsm.Device) wish {
	w := wish{node: d.Node, indexes: d.Indexes}
	switch d.Kind {
	case fsm.DeviceCPU:
		w.cpu = true
	case fsm.DeviceGPU:
		w.counted, w.count = true, d.Count
	}
	return w
}
