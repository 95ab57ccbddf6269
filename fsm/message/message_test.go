package message_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

func TestAMessageIsReadInBothLanguages(t *testing.T) {
	m := message.New("state.held_by", "user", "ana")
	if got := m.String(); got != "Held by ana" {
		t.Errorf("English: %q", got)
	}
	if got := m.In(message.Korean); got != "보류한 사람: ana" {
		t.Errorf("Korean: %q", got)
	}
}

// A stored message must round-trip to the same bytes, or replicas would diverge.
func TestMessagesKeepTheirBytes(t *testing.T) {
	inner := message.New("state.held_by", "user", "a < b")
	for _, m := range []message.Message{
		{}, message.Plain("exit code 1: {\"code\":\"x\"}"), message.New("state.restarted"), inner,
		message.New("x.y", "n", 3, "big", uint64(1)<<62, "f", 0.1, "for", 90*time.Second, "list", []string{"b", "a"}, "why", inner, "is", message.Word("held")),
	} {
		first, err := json.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		var back message.Message
		if err := json.Unmarshal(first, &back); err != nil {
			t.Fatalf("%s: %v", first, err)
		}
		if second, err := json.Marshal(back); err != nil || string(second) != string(first) || back != m {
			t.Errorf("%s became %s (%v)", first, second, err)
		}
	}
	// Key order and whitespace do not affect the message.
	var a, b message.Message
	if err := errors.Join(json.Unmarshal([]byte(`{"code":"x","args":{"b":1,"a":{"word":"held"}}}`), &a),
		json.Unmarshal([]byte(`{"args": {"a": {"word": "held"}, "b": 1}, "code": "x"}`), &b)); err != nil || a != b {
		t.Errorf("%v and %v differ (%v)", a, b, err)
	}
	for _, bad := range []string{`{"args":{}}`, `{"code":"x","more":1}`, `{"code":"x","args":[]}`, `3`} {
		if err := json.Unmarshal([]byte(bad), new(message.Message)); err == nil {
			t.Errorf("%s was read as a message", bad)
		}
	}
}

// Strings may contain JSON syntax characters, and arguments may nest lists and messages to any
// depth.
func TestArgumentsAreReadBack(t *testing.T) {
	odd := `a "b" \ {code} [x], <한글>:`
	state := message.New("plan.gpu_state_unknown", "state", odd)
	uses := []message.Message{message.New("plan.gpus_in_state", "count", 1, "state", state), message.Plain(odd), message.New("plan.somebody")}
	m := message.New("plan.with_uses", "uses", uses, "status", []any{})
	if got, want := m.String(), " (1 "+odd+"; "+odd+"; an unknown user)"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for v, want := range map[any]string{true: "true", -1.5e30: "-1.5e+30", message.Word("held"): "held", time.Minute: "1m0s", nil: ""} {
		if got := message.New("plan.gpu_state_unknown", "state", v).String(); got != want {
			t.Errorf("%v is written %q", v, got)
		}
	}
}

func TestDurationsUseTheUnitsOfTheLanguage(t *testing.T) {
	for _, c := range []struct{ value, en, ko string }{
		{"11h25m7s", "11h25m", "11시간 25분"},
		{"1h0m0s", "1h", "1시간"},
		{"5m2s", "5m", "5분"},
		{"4m59s", "4m59s", "4분 59초"},
		{"45s", "45s", "45초"},
		{"0s", "0s", "0초"},
		{"1.5s", "1.5s", "1.5s"},
		{"300ms", "300ms", "300ms"},
		{"hold", "hold", "hold"},
		{"", "", ""},
	} {
		for l, want := range map[message.Language]string{message.English: c.en, message.Korean: c.ko} {
			catalogue := message.NewCatalogue(l, map[string]string{"x.y": "{d~}"})
			if got := catalogue.Text(message.New("x.y", "d", c.value)); got != want {
				t.Errorf("%q in %s: got %q, want %q", c.value, l, got, want)
			}
		}
	}
}

func TestTimesUseTheClockOfTheReader(t *testing.T) {
	at := time.Date(2026, 3, 1, 11, 44, 5, 0, time.FixedZone("", 9*60*60))
	lost := message.New("condition.outage_at", "node", "gpu2", "time", message.Time(at))
	m := message.Decode(message.New("api.requeued", "reason", lost).Encode())
	if got, want := m.String(), "Requeued: gpu2 went offline at 2026-03-01 02:44 UTC"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	local := message.English.WithClock(func(t time.Time) string { return t.In(at.Location()).Format(time.TimeOnly) })
	if got, want := local.Text(m), "Requeued: gpu2 went offline at 11:44:05"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestErrorsSayTheirMessage(t *testing.T) {
	cause := errors.New("disk")
	err := fmt.Errorf("%w", message.Err("state.held_by", "user", "ana").Because(cause))
	if got := message.Of(err); got.Code() != "state.held_by" || !errors.Is(err, cause) {
		t.Errorf("%v", got)
	}
	if got := message.Of(fmt.Errorf("hold: %w", err)); got != message.Plain("hold: Held by ana") {
		t.Errorf("%#v", got)
	}
}

var (
	place  = regexp.MustCompile(`\{(\w+)[,;~]?[|}]`)
	hangul = regexp.MustCompile(`[가-힣]`)
)

func places(text string) []string {
	var names []string
	for _, m := range place.FindAllStringSubmatch(text, -1) {
		names = append(names, m[1])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Both languages have every message, with the same arguments.
func TestLanguagesSayTheSame(t *testing.T) {
	en, ko := catalogue(t, message.English), catalogue(t, message.Korean)
	for code, text := range en {
		other, known := ko[code]
		if !known {
			t.Errorf("%s has no Korean: add it to fsm/message/ko", code)
			continue
		}
		// An argument that English needs, such as one for a plural, may be unused in Korean.
		for _, name := range places(other) {
			if !slices.Contains(places(text), name) {
				t.Errorf("%s: the Korean has an argument %s, which the English has not", code, name)
			}
		}
	}
	for code, text := range ko {
		if _, known := en[code]; !known && !strings.HasPrefix(code, "words.") {
			t.Errorf("%s has no English: %s", code, text)
		}
	}
	for code, text := range en {
		if hangul.MatchString(text) {
			t.Errorf("%s: the English is Korean", code)
		}
	}
}

func catalogue(t *testing.T, l message.Language) map[string]string {
	t.Helper()
	all, err := message.Source(l)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// takesCode reports whether a function's first argument is a message's code.
func takesCode(function ast.Expr) bool {
	f, ok := function.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	of, named := f.X.(*ast.Ident)
	return named && of.Name == "message" && (f.Sel.Name == "New" || f.Sel.Name == "Err")
}

// The catalog contains exactly the messages that the code uses, with the arguments that the code
// passes.
func TestTheCatalogueIsWhatTheProgramSays(t *testing.T) {
	en := catalogue(t, message.English)
	said := map[string]bool{}
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains([]string{"testdata", "third_party", "node_modules", ".git"}, d.Name()) {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
				if code, err := strconv.Unquote(lit.Value); err == nil && en[code] != "" {
					said[code] = true // also counts codes passed through a variable
				}
			}
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) == 0 || call.Ellipsis.IsValid() {
				return true
			}
			lit, literal := call.Args[0].(*ast.BasicLit)
			if !literal || !takesCode(call.Fun) {
				return true
			}
			code, _ := strconv.Unquote(lit.Value)
			where := set.Position(call.Pos())
			if en[code] == "" {
				t.Errorf("%s: %s is not in fsm/message/en", where, code)
				return true
			}
			var given []string
			for i := 1; i < len(call.Args); i += 2 {
				if name, ok := call.Args[i].(*ast.BasicLit); ok {
					text, _ := strconv.Unquote(name.Value)
					given = append(given, text)
				}
			}
			for _, want := range places(en[code]) {
				if !slices.Contains(given, want) {
					t.Errorf("%s: %s wants an argument %s", where, code, want)
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	// Only releases say these, or have stored them.
	for _, code := range []string{
		"exit.traceback", "layer.kept", "api.secret_set_short", "api.code_all_private", "api.copy_config", "api.environment_private",
		"api.preempt_backfill", "api.preempt_option", "resume.may_be_paused", "resume.hint_may_be_paused",
		"environment.not_copied", "plan.lacks_without_copy",
	} {
		said[code] = true
	}
	for code := range en {
		area, _, _ := strings.Cut(code, ".")
		// Options and settings have their own table tests.
		if !said[code] && !slices.Contains([]string{"words", "option", "setting"}, area) {
			t.Errorf("nothing says %s: remove it from fsm/message/en and ko", code)
		}
	}
}

// Some code depends on the English text of a message rather than on its code.
func TestTextsThatCodeDependsOn(t *testing.T) {
	// API clients, released ones too, detect support for drain --now by this word.
	for code, want := range map[string]bool{"api.drained_now": true, "api.drained": false} {
		if got := message.New(code, "node", "gpu1").String(); strings.Contains(got, "stopped") != want {
			t.Errorf(`%s is %q; it must contain "stopped" only for drain --now`, code, got)
		}
	}
	// An attempt's outcome omits a reason that equals the name of its class.
	if got := message.New("job.cancelled").String(); got != "cancelled" {
		t.Errorf("job.cancelled is %q, want %q", got, "cancelled")
	}
}
