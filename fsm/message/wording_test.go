package message_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

func TestOneWordForEachConcept(t *testing.T) {
	retired := regexp.MustCompile(`(?i)\b(experiments?|jobs?|nodes?|devices?|unreachable|clone)\b|노드|장치|` +
		`token create --user|cvlab (gpu list|media|ckpt ls)|--environment`)
	// Argument names, config keys, variables and the terms of other programs keep their spelling.
	literal := regexp.MustCompile(`\{\w+|\b(device|nodes): |/experiments|accounts node|up --environment|` +
		`Slurm jobs?|job\.sh|--job-name|--device`)
	allowed := map[string][]string{
		"experiment": {"api.kit_cancelled", "api.kit_experiments"}, // responses of cvlab-kit's API
		"job":        {"hydra.cannot_list", "hydra.sequential", "option.hydra_sweep"},
		"node": {
			"api.reserve_fields",                             // a JSON field
			"setting.accounts", "state.account_rule_unknown", // a setting's value
			"config.yaml_expected_value", // YAML's term
		},
		"device": {
			"api.not_regular_file", "container.no_fuse", // files in /dev; the rest name the config key
			"config.device_is_map", "config.gpus_contradict_device", "config.nodes_on_one_node",
			"config.not_device", "option.nodes", "state.device_unknown",
		},
		"장치": {"api.not_regular_file", "container.no_fuse"},
	}
	for _, l := range []message.Language{message.English, message.Korean} {
		for code, text := range catalogue(t, l) {
			for _, word := range retired.FindAllString(literal.ReplaceAllString(text, ""), -1) {
				if !slices.Contains(allowed[strings.TrimSuffix(strings.ToLower(word), "s")], code) {
					t.Errorf("%s (%s) uses the retired term %q: %s", code, l, word, text)
				}
			}
		}
	}
}
