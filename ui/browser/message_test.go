//go:build full

package browser

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

// The web UI renders a message in each language exactly as the binary does, for any arguments.
func TestPagesRenderMessagesLikeTheBinary(t *testing.T) {
	x := newLab(t).open("/")
	x.module("messages", `import { plain, render } from "./i18n/message"; export const say = async (language, all) => {
		const templates = await (await fetch("/" + language + ".json")).json();
		return all.map((m) => plain(render(m, templates, language === "ko")));
	}`)
	for _, l := range []message.Language{message.English, message.Korean} {
		said := sampleMessages(t, l)
		list, err := json.Marshal(said)
		if err != nil {
			t.Fatal(err)
		}
		for i, got := range eval[[]string](x, "messages.say("+quoted(string(l))+", "+string(list)+")") {
			if want := said[i].In(l); got != want {
				t.Errorf("%s: the web UI renders %q, want %q", said[i].AppendJSON(nil), got, want)
			}
		}
	}
}

// sampleMessages returns every message of a language with arguments of every kind.
func sampleMessages(t *testing.T, l message.Language) []message.Message {
	templates, err := message.Source(l)
	if err != nil {
		t.Fatal(err)
	}
	held := message.New("state.held_by", "user", "ana")
	values := []any{
		"11h25m7s", "5m2s", "1m30s", "0s", "1.5s",
		"ana", "민지", "서준", "gpu-1", "gpu-2", "", "RuntimeError: CUDA out of memory", 0, 1, 2, 10, 2.5, 1e-7, true, nil, message.Word("held"), message.Word("unheard"),
		held, message.Plain("loss is NaN"), message.New("newer.code", "n", 1), []string{"gpu-1"}, []string{"a", "b", "수민"}, []message.Message{held, held}, []message.Word{"low", "high"}, []string{},
	}
	said := []message.Message{held, message.New("newer.code"), message.New("newer.code", "user", "ana"), message.New("state.held_by")}
	place := regexp.MustCompile(`\{([a-z0-9_]+)[|},;~]`)
	for _, code := range slices.Sorted(maps.Keys(templates)) {
		places := place.FindAllStringSubmatch(templates[code], -1)
		for i := range values {
			var args []any
			for j, p := range places {
				args = append(args, p[1], values[(i+j)%len(values)])
			}
			if said = append(said, message.New(code, args...)); len(args) == 0 {
				break
			}
		}
	}
	return said
}
