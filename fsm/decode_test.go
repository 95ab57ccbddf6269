package fsm

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/deveronica/cvlab/fsm/fastjson"
)

// agree demands that both decoders make the same of what encoding/json has written.
func agree(t *testing.T, data []byte, fresh func() any) {
	t.Helper()
	value := fresh()
	if fastjson.StrictStandard(data, value) != nil {
		return
	}
	written, err := json.Marshal(value)
	if err != nil {
		return
	}
	fast, standard := fresh(), fresh()
	if a, b := fastjson.Strict(written, fast), fastjson.StrictStandard(written, standard); (a == nil) != (b == nil) {
		t.Fatalf("%s: %v, but encoding/json says %v", written, a, b)
	}
	// A number that is not one never equals itself, so then the texts decide.
	a, _ := json.Marshal(fast)
	b, _ := json.Marshal(standard)
	if !bytes.Equal(a, b) || !reflect.DeepEqual(fast, standard) && !bytes.Contains(written, []byte("null")) {
		t.Fatalf("%s is read as\n%#v, by encoding/json as\n%#v", written, fast, standard)
	}
}

func agreeOnEntry(t *testing.T, data []byte) {
	t.Helper()
	agree(t, data, func() any { return new(envelope) })
	if env := new(envelope); fastjson.StrictStandard(data, env) == nil && newCommand(env.Kind) != nil {
		agree(t, env.Body, func() any { return newCommand(env.Kind) })
	}
}

func FuzzDecodersAgree(f *testing.F) {
	paths, err := filepath.Glob("testdata/wire/*.json")
	if err != nil || len(paths) == 0 {
		f.Fatalf("no goldens: %v", err)
	}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Add([]byte(`{"kind":"submit","by":"\ud83d\ude00 \ud800 한 \u0000 \u2028 \"\\\/","at":"2026-03-01T12:00:00.000000001Z","body":{"spec":{"env":{"":"<"},"command":[],"after":[18446744073709551615]}}}`))
	f.Fuzz(agreeOnEntry)
}

func TestDecodersAgreeOnARecordedLog(t *testing.T) {
	file, err := os.Open("testdata/recorded/9.log.gz")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	log, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, MaxEntry+1)
	for lines.Scan() {
		agreeOnEntry(t, lines.Bytes())
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
}
