package spec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
)

// Copy returns a config that is equivalent to a spec, for editing and resubmission: the submitted
// text, plus the command and options that the request specified separately. It omits dependencies,
// and variables that were not in the text, since those may be secrets.
func Copy(s *fsm.Spec) (string, error) {
	inText := &fsm.Spec{}
	if s.Config != "" {
		made, err := Make(Request{Config: s.Config}, nil)
		if err != nil {
			return "", err
		}
		inText = &made.Spec
	}
	var sets []string
	set := func(key string, value any) error {
		text, err := json.Marshal(value)
		if err != nil {
			return fmt.Errorf("write %s into a config: %w", key, err)
		}
		sets = append(sets, key+"="+string(text))
		return nil
	}
	if len(s.Command) > 0 && len(inText.Command) == 0 {
		if err := set(blockKey+".command", s.Command); err != nil {
			return "", err
		}
	}
	if d := s.Device; d.Node != inText.Device.Node {
		device := d.Node
		if len(d.Indexes) > 0 {
			device += ":" + strings.ReplaceAll(fmt.Sprint(d.Indexes), " ", ",")
		}
		if err := set(deviceKey, device); err != nil {
			return "", err
		}
	}
	said := map[string]json.RawMessage{}
	for _, p := range Asked(inText) {
		said[p.Key] = p.Value
		if !slices.ContainsFunc(Asked(s), func(x fsm.Param) bool { return x.Key == p.Key }) {
			sets = append(sets, blockKey+"."+p.Key+"=null")
		}
	}
	for _, p := range Asked(s) {
		if p.Key != "env" && p.Key != searchKey && !strings.HasPrefix(p.Key, "after") && !bytes.Equal(said[p.Key], p.Value) {
			sets = append(sets, blockKey+"."+p.Key+"="+string(p.Value))
		}
	}
	return withSets(s.Config, append(sets, waivedReservations(s)...), s.NeedsKit())
}
