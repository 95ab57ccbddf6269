package spec

import (
	"fmt"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
)

// Flat gives the config that the experiment with an ordinal is handed as a flat list, to compare experiments by: one entry for each
// value that is no map, its key with the keys around it ("optimizer.lr"), in the order of the config. A list is one value, and device is left
// out. A spec without a config gives none. It fails as Render does.
func Flat(s *fsm.Spec, ordinal int) ([]fsm.Param, error) {
	text, err := Render(s, ordinal, Handed{})
	if err != nil || text == "" {
		return nil, err
	}
	root, err := load(text)
	if err != nil {
		return nil, fmt.Errorf("read the config of experiment %d of its sweep: %w", ordinal, err)
	}
	var list []fsm.Param
	flatten(root, "", func(key string, v *yamldoc.Value) { list = append(list, fsm.Param{Key: key, Value: v.JSON()}) })
	return list, nil
}
