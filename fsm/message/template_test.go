package message

import "testing"

// Messages quote configs, which contain braces of their own.
func TestOnlyNamesInBracesArePlaces(t *testing.T) {
	for text, want := range map[string]string{
		"":                                  "",
		"close every [ and {, and }":        "close every [ and {, and }",
		"write cvlab: {priority: high}, {}": "write cvlab: {priority: high}, {}",
		"did you mean {{key}}?":             "did you mean {<key>}?",
		"{{{key}}} is None, {sweep: no":     "{{<key>}} is None, {sweep: no",
		"{n} {n|GPU|GPUs}":                  "<n> <n: GPU or GPUs>",
		"{n":                                "{n",
		"{n|a":                              "{n|a",
	} {
		got := ""
		for _, p := range parse(text) {
			switch {
			case p.chooses:
				got += "<" + p.name + ": " + p.one + " or " + p.other + ">"
			case p.name != "":
				got += "<" + p.name + ">"
			default:
				got += p.text
			}
		}
		if got != want {
			t.Errorf("%s was read as %s, want %s", text, got, want)
		}
	}
}
