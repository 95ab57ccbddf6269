package config

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestUserFlags(t *testing.T) {
	if words, err := UserFlags(nil); err != nil || words != nil {
		t.Errorf("without a file: %q, %v", words, err)
	}
	const text = "token: secret\ncpu_slots: 371\nlabels: {zone: b, rack: 2}\nplain_http: true\nkit: {command: uv run main.py}\n"
	words, err := UserFlags([]byte(text))
	want := []string{"--plain-http=true", "--label=zone=b", "--label=rack=2", "--cpu-slots=371", "--kit-command=uv run main.py"}
	if d := cmp.Diff(want, words); d != "" || err != nil {
		t.Errorf("error %v, flags (-want +got):\n%s", err, d)
	}
}
