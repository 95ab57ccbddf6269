package present

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// DiffRow returns a comparison row whose key is a literal name.
func DiffRow(key, a, b string) api.DiffValue { return api.DiffValue{Key: key, A: a, B: b} }

// diffOf returns a comparison row whose key, and often its values, are catalog messages.
func diffOf(key, a, b message.Message) api.DiffValue {
	var v api.DiffValue
	v.Key = v.Codes.Say("key", key)
	v.A = v.Codes.Say("a", a)
	v.B = v.Codes.Say("b", b)
	return v
}

// Differing returns the rows whose two sides differ.
func Differing(rows ...api.DiffValue) []api.DiffValue {
	return api.NonNil(slices.DeleteFunc(rows, func(v api.DiffValue) bool { return v.A == v.B }))
}

// ConfigDiff returns the differences between the submissions of two experiments.
func (s *Presenter) ConfigDiff(a, b *fsm.Experiment) ([]api.DiffValue, error) {
	specA, specB := s.Spec(a), s.Spec(b)
	flatA, err := Settings(specA, a.Ordinal)
	if err != nil {
		return nil, err
	}
	flatB, err := Settings(specB, b.Ordinal)
	if err != nil {
		return nil, err
	}
	rows := Differing(
		diffOf(message.New("api.diff_command"), message.Plain(commandOf(specA, a.Ordinal)), message.Plain(commandOf(specB, b.Ordinal))),
		diffOf(message.New("api.diff_device"), deviceMessage(specA.Device), deviceMessage(specB.Device)),
		diffOf(message.New("api.diff_environment"), message.Plain(strings.Join(Spec(specA).Env, " ")), message.Plain(strings.Join(Spec(specB).Env, " "))),
	)
	flat := [][]fsm.Param{flatA, flatB}
	s.Actual([]*fsm.Experiment{a, b}, flat)
	configs := Differences([]uint64{a.ID, b.ID}, flat)
	for _, key := range configs.Keys {
		if key == "command" && commandOf(specA, a.Ordinal) != commandOf(specB, b.Ordinal) {
			continue // already the first row
		}
		rows = append(rows, DiffRow(key, valueOf(configs.Runs[0].Values, key), valueOf(configs.Runs[1].Values, key)))
	}
	return rows, nil
}

// valueOf returns the value of a key as JSON, or "" if the key is missing.
func valueOf(values api.Params, key string) string {
	for _, v := range values {
		if v.Key == key {
			return string(v.Value)
		}
	}
	return ""
}

func commandOf(s *fsm.Spec, ordinal int) string {
	argv, err := spec.Argv(s, ordinal, "")
	if err != nil || len(argv) == 0 {
		return "cvlab-kit"
	}
	return strings.Join(argv, " ")
}

// MachineDiff returns the differences between the machines and GPUs on which two experiments ran.
func (s *Presenter) MachineDiff(a, b *fsm.Experiment) []api.DiffValue {
	nodeA, cardsA := s.ranOn(a)
	nodeB, cardsB := s.ranOn(b)
	return Differing(diffOf(message.New("api.diff_node"), message.Plain(nodeA), message.Plain(nodeB)), diffOf(message.New("api.diff_gpus"), message.Plain(cardsA), message.Plain(cardsB)))
}

// ranOn returns the names of the node and the GPUs of the newest attempt.
func (s *Presenter) ranOn(e *fsm.Experiment) (node, cards string) {
	a := s.View.Attempt(e.Token)
	if a == nil {
		return "", ""
	}
	var nodes, names []string
	for _, p := range a.Parts() {
		nodes = append(nodes, cmp.Or(s.NodeName(p.Node), p.Node))
		for _, uuid := range p.GPUs {
			names = append(names, s.cardName(p.Node, uuid))
		}
	}
	if len(names) == 0 {
		names = []string{"CPU"}
	}
	return strings.Join(nodes, ", "), strings.Join(names, ", ")
}

func (s *Presenter) cardName(node, uuid string) string {
	if n := s.View.Node(node); n != nil {
		for _, g := range n.GPUs {
			if g.UUID == uuid {
				return g.Name
			}
		}
	}
	return uuid
}

// ResultDiff returns the differences between the outcomes of two experiments.
func (s *Presenter) ResultDiff(a, b *fsm.Experiment) []api.DiffValue {
	one, two := s.Experiment(a), s.Experiment(b)
	return Differing(
		diffOf(message.New("api.diff_status"), StatusMessage(one.Status), StatusMessage(two.Status)),
		diffOf(message.New("api.diff_exit_code"), message.Plain(exitText(one)), message.Plain(exitText(two))),
		diffOf(message.New("api.diff_outcome"), one.Codes.Of("message", one.Message), two.Codes.Of("message", two.Message)),
		diffOf(message.New("api.diff_duration"), message.Plain(tookText(one)), message.Plain(tookText(two))),
		diffOf(message.New("api.diff_attempts"), message.Plain(strconv.Itoa(one.Attempt)), message.Plain(strconv.Itoa(two.Attempt))),
	)
}

func exitText(e api.Experiment) string {
	if e.ExitCode == nil {
		return ""
	}
	return strconv.Itoa(*e.ExitCode)
}

func tookText(e api.Experiment) string {
	if e.StartedAt == nil || e.EndedAt == nil {
		return ""
	}
	return e.EndedAt.Sub(*e.StartedAt).Round(time.Second).String()
}

// Settings returns the settings that an experiment was submitted with, including its command.
func Settings(sp *fsm.Spec, ordinal int) ([]fsm.Param, error) {
	list, err := spec.Flat(sp, ordinal)
	if err != nil {
		return nil, fmt.Errorf("compare configs: %w", err)
	}
	if sp.NeedsKit() {
		return list, nil
	}
	argv, err := spec.Argv(sp, ordinal, "")
	if err != nil {
		return nil, fmt.Errorf("compare commands: %w", err)
	}
	text, err := json.Marshal(strings.Join(argv, " "))
	if err != nil {
		return nil, fmt.Errorf("compare commands: %w", err)
	}
	return append(list, fsm.Param{Key: "command", Value: text}), nil
}

// Differences separates the keys that have the same value in all the experiments from those that
// differ.
func Differences(ids []uint64, flat [][]fsm.Param) api.Differences {
	type key struct {
		value json.RawMessage
		times int
		other bool
	}
	keys := map[string]*key{}
	var order []string
	for _, list := range flat {
		for _, p := range list {
			k := keys[p.Key]
			if k == nil {
				k = &key{value: p.Value}
				keys[p.Key] = k
				order = append(order, p.Key)
			}
			k.times++
			k.other = k.other || !bytes.Equal(k.value, p.Value)
		}
	}
	same := func(name string) bool { return keys[name].times == len(flat) && !keys[name].other }
	out := api.Differences{Keys: []string{}, Same: api.Params{}, Runs: make([]api.Different, len(ids))}
	for _, name := range order {
		if same(name) {
			out.Same = append(out.Same, fsm.Param{Key: name, Value: keys[name].value})
		} else {
			out.Keys = append(out.Keys, name)
		}
	}
	for i, list := range flat {
		out.Runs[i] = api.Different{Experiment: ids[i], Values: api.Params{}}
		for _, p := range list {
			if !same(p.Key) {
				out.Runs[i].Values = append(out.Runs[i].Values, p)
			}
		}
	}
	return out
}
