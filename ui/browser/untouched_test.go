//go:build full

package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// submitUntouched submits the form that selector matches as it is, waits for its requests, and
// fails the test if one is rejected or if the replicated state has changed.
//
// source is the form's file in ui/src. It must be a string literal, because
// TestEveryFormIsSubmitted searches for it; append "#NAME" to tell several forms of one file apart.
// Fill in the required fields first, and give the other fields stored values that are not their
// defaults.
//
// allowed lists the changes that are the form's purpose, in the terms of a snapshot: "reservations"
// allows new records in that table, and "experiments.priority" allows that field to change.
func (x *tab) submitUntouched(source, selector string, allowed ...string) {
	x.t.Helper()
	x.see(selector)
	x.settle()
	before := x.lab.records(allowed)
	for _, problem := range eval[[]string](x, fmt.Sprintf(submitAndWait, quoted(selector))) {
		x.t.Errorf("%s: %s", source, problem)
	}
	after := x.lab.records(allowed)
	for table, records := range before {
		for _, r := range records {
			if !slices.Contains(after[table], r) {
				x.t.Errorf("%s: changed or deleted a record in %s: %s", source, table, r)
			}
		}
	}
	for table, records := range after {
		for _, r := range records {
			if !slices.Contains(before[table], r) && !slices.Contains(allowed, table) {
				x.t.Errorf("%s: wrote a record in %s: %s", source, table, r)
			}
		}
	}
}

// submitAndWait submits a form and returns the problems, once no write has been in flight for two
// frames.
const submitAndWait = `(async () => {
	const form = document.querySelector(%s).closest("form"), problems = [], writes = [], original = fetch;
	if (!form) return ["the selector matches no form"];
	const invalid = form.querySelector(":is(input, select, textarea):invalid");
	if (invalid) return ["the browser does not submit the form: " + invalid.name + ": " + invalid.validationMessage];
	window.fetch = (url, options) => {
		const response = original(url, options);
		if ((options?.method ?? "GET") !== "GET") writes.push(response.then(async (r) => {
			const body = await r.clone().text();
			if (!r.ok) problems.push(options.method + " " + url + ": " + body);
		}));
		return response;
	};
	form.requestSubmit();
	do {
		await Promise.all(writes.splice(0));
		await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
	} while (writes.length);
	window.fetch = original;
	return problems;
})()`

// records returns the records of the state by table, as JSON without the fields that any write
// changes and without the fields in ignored.
func (l *lab) records(ignored []string) map[string][]string {
	l.t.Helper()
	var snapshot bytes.Buffer
	if err := l.state.View().Write(&snapshot); err != nil {
		l.t.Fatal(err)
	}
	ignored = slices.Concat(ignored, []string{
		"meta.time", "meta.audited", "meta.key_seq", "meta.keys", "meta.mark_index", "meta.marked_at", "meta.keep_index",
		"meta.experiments", "meta.reservations", "meta.reports", "meta.views", "meta.notifications",
		"meta.identity_provider.by", "meta.identity_provider.at", "experiments.modify_index",
	})
	tables := map[string][]string{}
	for lines := json.NewDecoder(&snapshot); lines.More(); {
		var line struct {
			Table  string
			Record map[string]any
		}
		lines.UseNumber()
		if err := lines.Decode(&line); err != nil {
			l.t.Fatal(err)
		}
		if line.Table == "" || line.Table == "audit" || line.Table == "keys" {
			continue
		}
		for _, field := range ignored {
			if path, found := strings.CutPrefix(field, line.Table+"."); found {
				deleteField(line.Record, path)
			}
		}
		record, err := json.Marshal(line.Record)
		if err != nil {
			l.t.Fatal(err)
		}
		tables[line.Table] = append(tables[line.Table], string(record))
	}
	return tables
}

// deleteField deletes the field at a dotted path.
func deleteField(record map[string]any, path string) {
	name, rest, nested := strings.Cut(path, ".")
	if !nested {
		delete(record, name)
	} else if inner, ok := record[name].(map[string]any); ok {
		deleteField(inner, rest)
	}
}

// TestEveryFormIsSubmitted checks that a test calls submitUntouched for each form in ui/src. It
// reads only source files, and needs no browser.
func TestEveryFormIsSubmitted(t *testing.T) {
	tests, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	call := regexp.MustCompile(`submitUntouched\("(([^"#]+)[^"]*)"`)
	seen := map[string]bool{}
	tested := map[string]int{}
	for _, name := range tests {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range call.FindAllStringSubmatch(string(text), -1) {
			if !seen[m[1]] {
				seen[m[1]] = true
				tested[m[2]]++
			}
		}
	}
	form, selectDefault := regexp.MustCompile(`<form\s`), regexp.MustCompile(`<select\s[^>]*defaultValue`)
	src := os.DirFS("../src")
	err = fs.WalkDir(src, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".tsx") {
			return err
		}
		text, err := fs.ReadFile(src, path)
		// Signing out leaves the page, so TestSettingsFormsChangeNothingElse checks it separately.
		forms := len(form.FindAll(text, -1)) - bytes.Count(text, []byte(`action="/logout"`))
		if forms > tested[path] {
			t.Errorf("%s has %d forms, but tests call submitUntouched for %d", path, forms, tested[path])
		}
		if selectDefault.Match(text) {
			t.Errorf("%s: defaultValue has no effect on a select; use parts/select", path)
		}
		delete(tested, path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for path := range tested {
		t.Errorf("a test submits a form of %s, which does not exist", path)
	}
}
