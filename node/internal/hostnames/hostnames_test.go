package hostnames

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheFullNameIsLookedUpOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := ""
		lookups := 0
		n := &Names{hostname: "gpu3", known: []string{"gpu3", "cvlab.uni.example"}, lookup: func(host string) string {
			if lookups++; host != "gpu3" {
				t.Errorf("looked up %s", host)
			}
			return full
		}}
		check := func(host string, want bool, wantLookups int) {
			t.Helper()
			if got := n.Has(host); got != want || lookups != wantLookups {
				t.Errorf("Has(%s) = %v after %d lookups, want %v after %d", host, got, lookups, want, wantLookups)
			}
		}
		check("CVLAB.uni.example.", true, 0)
		check("other.example", false, 0)
		check("gpu3.cs.uni.example", false, 1) // DNS is not up yet
		full = "gpu3.cs.uni.example"
		check("gpu3.cs.uni.example", false, 1)
		<-time.After(lookupEvery)
		check("gpu3.cs.uni.example", true, 2)
		full = ""
		<-time.After(lookupEvery)
		check("gpu3.other.example", false, 3)
		check("gpu3.cs.uni.example", true, 3)
	})
}

func TestParse(t *testing.T) {
	for value, want := range map[string]string{
		"Cvlab.Uni.Example.":              "[cvlab.uni.example]",
		"https://cvlab.uni.example:8443/": "[cvlab.uni.example]",
		"a.example:443, b.example":        "[a.example b.example]",
		"2001:db8::1":                     "[2001:db8::1]",
		"https://www.uni.example/cvlab":   "has a path",
		"*.uni.example":                   "without wildcards",
		"연구실.example":                     "ASCII",
		"https://":                        "not a host name",
	} {
		if got := fmt.Sprint(Parse([]string{value})); !strings.Contains(got, want) {
			t.Errorf("Parse(%q) = %s, want %s", value, got, want)
		}
	}
}
