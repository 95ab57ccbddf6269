package spec_test

import (
	"errors"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// The YAML library's messages for common mistakes map to codes, so that they can be translated.
func TestUsualMistakesHaveCodes(t *testing.T) {
	for text, code := range map[string]string{
		"a: - 1":                  "config.yaml_item_not_allowed",
		`a: "C:\path"`:            "config.yaml_unknown_escape",
		"a: [,]":                  "config.yaml_expected_value",
		"run_name: {{lr}}_{{wd}}": "config.yaml_expected_key",
		"{a: 1} x":                "config.yaml_expected_document_start",
		"a: 1\nb\nc: 2":           "config.yaml_expected_colon",
		"- a\nb: 1":               "config.yaml_expected_dash",
		"a: \a":                   "config.yaml_control_character",
		"a: !foo!bar x":           "config.yaml_unknown_tag",
		"a: ? b":                  "config.yaml_key_not_allowed",
		"a: *":                    "config.yaml_expected_anchor_name",
		"a: |x":                   "config.yaml_expected_line_break",
		"a: @x":                   "config.yaml_unexpected_character",
		"a: 1\n\tb: 2":            "config.yaml_tab",
		"a: \"x":                  "config.yaml_unexpected_end",
		"a: {b: 1":                "config.yaml_expected_comma_or_brace",
		"a: [1":                   "config.yaml_expected_comma_or_bracket",
		"a: 1\n  b: 2":            "config.yaml_colon_not_allowed",
		"a: 1\n---\nb: 2":         "config.yaml_second_document",
	} {
		_, err := parse(text, spec.Request{})
		bad, ok := errors.AsType[*spec.Error](err)
		if !ok {
			t.Errorf("%q: %v, want an *Error", text, err)
			continue
		}
		if want := message.New("config.invalid_yaml", "error", message.New(code)); bad.Problems[0].Message != want {
			t.Errorf("%q: %v, want %v", text, bad.Problems[0].Message, want)
		}
	}
}

// PyYAML accepts a comment without a space before it, and stored configs may have one.
func TestCommentDirectlyAfterAValue(t *testing.T) {
	made, err := parse("lr: [0.1, 0.2]# tried\ncvlab: {command: 'train {lr}'}# short\n", spec.Request{})
	if err != nil || made.Count != 2 {
		t.Errorf("got %+v, %v, want 2 runs", made, err)
	}
}

func TestProblemsAreReadInKorean(t *testing.T) {
	for text, want := range map[string][2]string{
		"device: [0, 1]\ncvlab: {gpus: 3}": {"GPU 3개를 요청했지만 device는 GPU 2개를 요청함", "둘 중 하나를 지우세요"},
		"cvlab: {env: [A]}":                {"리스트: 맵(키: 값)이 아님", "{WANDB_MODE: offline}처럼 이름과 값으로 쓰세요"},
		"a: *x":                            {"YAML 문법 오류: 앵커 'x'가 없음", "* 나 & 로 시작하는 문자열은 따옴표로 묶으세요"},
	} {
		_, err := parse(text, spec.Request{})
		bad, ok := errors.AsType[*spec.Error](err)
		if !ok {
			t.Errorf("%q: %v, want an *Error", text, err)
			continue
		}
		if p := bad.Problems[0]; p.Message.In(message.Korean) != want[0] || p.Hint.In(message.Korean) != want[1] {
			t.Errorf("%q: %s (%s), want %s", text, p.Message.In(message.Korean), p.Hint.In(message.Korean), want)
		}
	}
}
