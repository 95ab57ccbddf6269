package message_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestKoreanIsIdiomatic(t *testing.T) {
	mistakes := []struct {
		pattern *regexp.Regexp
		advice  string
	}{
		{regexp.MustCompile(`이\(가\)|가\(이\)|을\(를\)|를\(을\)|은\(는\)|는\(은\)|와\(과\)|과\(와\)|\(으\)로|\(이\)[가-힣]`), "put a noun between the placeholder and its particle"},
		{regexp.MustCompile(`에폭`), "write 에포크"},
		{regexp.MustCompile(`최고`), "write 최적, because the best loss is the lowest, or 최대"},
		{regexp.MustCompile(`이후까지|할인받|바쁜 코어|잃어버린 시도|자리를 (내[주줍줌준어]|양보)`), "this is a literal translation"},
	}
	// The manual quotes what programs print as code.
	code := regexp.MustCompile("`[^`]*`")
	for _, pattern := range []string{"ko/*.json", "../../ui/src/i18n/ko/*.ts", "../../ui/docs/ko/*.md"} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no files match %s: %v", pattern, err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for i, line := range strings.Split(string(text), "\n") {
				prose := code.ReplaceAllString(line, "")
				for _, m := range mistakes {
					if found := m.pattern.FindString(prose); found != "" {
						t.Errorf("%s:%d has %s: %s", file, i+1, found, m.advice)
					}
				}
			}
		}
	}
}
