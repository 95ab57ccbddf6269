package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm"
)

func TestIDs(t *testing.T) {
	for _, c := range []struct {
		args string
		want []uint64
		err  string
	}{
		{"3", []uint64{3}, ""},
		{"#3", []uint64{3}, ""},
		{"3 5-7", []uint64{3, 5, 6, 7}, ""},
		{"3,5-7 9", []uint64{3, 5, 6, 7, 9}, ""},
		{"7-7", []uint64{7}, ""},
		{"#5-#6", []uint64{5, 6}, ""},
		{"7-5", nil, "range"},
		{"1-10001", nil, "at most 10000"},
		{"0", nil, "Invalid run ID"},
		{"-1", nil, "Invalid run ID"},
		{"1-", nil, "Invalid run ID"},
		{"1,,2", nil, "Invalid run ID"},
		{"train", nil, "cvlab queue"},
		{"18446744073709551616", nil, "Invalid run ID"},
		{"18446744073709551614-18446744073709551615", []uint64{1<<64 - 2, 1<<64 - 1}, ""},
	} {
		t.Run(c.args, func(t *testing.T) {
			got, err := ParseIDs(strings.Fields(c.args))
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) || ExitCode(err) != exitcode.Usage {
					t.Fatalf("got %v, %v; want a usage error with %q", got, err, c.err)
				}
				return
			}
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("got %v, %v; want %v", got, err, c.want)
			}
		})
	}
	if list, err := ParseIDs([]string{"1-10000"}); err != nil || len(list) != 10000 {
		t.Errorf("the largest range gives %d, %v", len(list), err)
	}
}

func TestStatuses(t *testing.T) {
	got, err := ParseStatuses([]string{"pending,running", "held"})
	if want := []fsm.Status{fsm.Pending, fsm.Running, fsm.Held}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	_, err = ParseStatuses([]string{"done"})
	if err == nil || ExitCode(err) != exitcode.Usage {
		t.Fatalf("an unknown status gives %v, want a usage error", err)
	}
	for _, s := range fsm.Statuses() {
		if !strings.Contains(err.Error(), string(s)) {
			t.Errorf("%q does not name %s", err, s)
		}
	}
}

func TestPairs(t *testing.T) {
	got, err := ParsePairs("env", []string{"A=1", "B=x=y", "C="})
	if err != nil || len(got) != 3 || got["A"] != "1" || got["B"] != "x=y" || got["C"] != "" {
		t.Errorf("got %v, %v", got, err)
	}
	if got, err := ParsePairs("env", nil); got != nil || err != nil {
		t.Errorf("nothing gives %v, %v", got, err)
	}
	for _, bad := range []string{"A", "=1", ""} {
		if _, err := ParsePairs("label", []string{bad}); err == nil || ExitCode(err) != exitcode.Usage || !strings.Contains(err.Error(), "--label") {
			t.Errorf("%q gives %v, want a usage error that names the flag", bad, err)
		}
	}
}
