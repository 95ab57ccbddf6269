package replicasync

import (
	"slices"
	"strings"
	"testing"
)

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		name     string
		own      string
		voters   string // digests of voters 0, 1, …; "-" if unknown
		want     conclusion
		majority string
	}{
		{"all agree", "a", "aaa", agrees, ""},
		{"another voter differs", "a", "aab", agrees, ""},
		{"one voter is silent", "a", "aa-", agrees, ""},
		{"the only voter", "a", "a", agrees, ""},
		{"a voter differs", "a", "abb", outvoted, "12"},
		{"a non-voter differs", "x", "bbb", outvoted, "012"},
		{"a non-voter and a voter differ alike", "a", "bab", outvoted, "02"},
		{"two of five differ", "a", "acbbb", outvoted, "234"},
		{"all three differ", "a", "abc", disputed, ""},
		{"two voters", "a", "ab", disputed, ""},
		{"one against one, the third is silent", "a", "ab-", disputed, ""},
		{"a majority of the responses is not enough", "a", "abb--", disputed, ""},
		{"two against two", "a", "aabb", disputed, ""},
		{"a non-voter against the only voter", "x", "a", disputed, ""},
		{"no other response", "a", "a--", undecided, ""},
		{"too few agree", "a", "aa---", undecided, ""},
		{"no voters yet", "a", "", undecided, ""},
	} {
		digests := map[string]string{}
		for i, digest := range c.voters {
			if digest != '-' {
				digests[string(rune('0'+i))] = string(digest)
			}
		}
		got, majority := judge(c.own, digests, len(c.voters))
		if got != c.want || !slices.Equal(majority, strings.Split(c.majority, "")) {
			t.Errorf("%s: verdict %d by %v, want %d by %q", c.name, got, majority, c.want, c.majority)
		}
	}
}
