package spec

import (
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// mistake returns a problem if a config names no agent, so that cvlab-kit cannot start it on any
// machine. The problem names the tool if the config clearly belongs to another one. A config with
// an agent yields the zero Problem.
func mistake(root *value) Problem {
	if p := root.get("agent"); p != nil && !p.val.isNull() {
		return Problem{}
	}
	if tool, hint := toolOf(root); tool != "" {
		return Problem{Message: message.New("config.of_another_tool", "tool", tool), Hint: hint}
	}
	return Problem{Message: message.New("config.nothing_to_run"), Hint: message.New("config.hint_nothing_to_run")}
}

// toolOf recognizes other tools' configs by their keys.
func toolOf(root *value) (string, message.Message) {
	has := func(keys ...string) bool {
		for _, key := range keys {
			if root.get(key) == nil {
				return false
			}
		}
		return true
	}
	run := message.New("config.hint_command_for_tool")
	switch {
	case has("method", "parameters") || has("program", "parameters"):
		return "a W&B sweep", message.New("config.hint_wandb")
	case has("backbone", "head"), has("nc", "names"), has("nc", "anchors"):
		return "YOLO", run
	case has("_BASE_"), has("MODEL") && root.get("MODEL").val.isMap():
		return "detectron2", run
	case has("defaults") && root.get("defaults").val.isList():
		return "Hydra", run
	case has("_base_"):
		return "mmengine", run
	}
	capitals := 0
	for _, p := range root.pairs {
		if key := p.key.Value; len(key) > 2 && key == strings.ToUpper(key) && key != strings.ToLower(key) && p.val.isMap() {
			capitals++
		}
	}
	if capitals > 1 { // yacs, which many vision projects use
		return "yacs", run
	}
	return "", message.Message{}
}
