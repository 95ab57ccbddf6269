package main

import "testing"

func TestPackageVersionNamesTheCommitOrTag(t *testing.T) {
	for module, want := range map[string]string{
		"v0.0.0-20270105092434-23094862bb2e":       "0.0.20270105092434+23094862bb2e",
		"v0.0.0-20270105092434-23094862bb2e+dirty": "0.0.20270105092434+23094862bb2e.dirty",
		"v1.2.0":  "1.2.0",
		"(devel)": "",
	} {
		if got, err := packageVersion(module); got != want || (err != nil) != (want == "") {
			t.Errorf("packageVersion(%q) = %q, %v; want %q", module, got, err, want)
		}
	}
}
