package docs

import (
	"cmp"
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/yuin/goldmark/v2/ast"

	"github.com/deveronica/cvlab/fsm/message"
)

// pages returns the names of all pages in a language.
func pages(t *testing.T, l message.Language) []string {
	t.Helper()
	names, err := fs.Glob(files, string(l)+"/*.md")
	if err != nil || len(names) == 0 {
		t.Fatal(l, names, err)
	}
	for i, name := range names {
		names[i] = strings.TrimSuffix(path.Base(name), ".md")
	}
	return names
}

// pageFiles returns the files of the manual and of the contributor pages, such as "dev/code.md".
func pageFiles(t *testing.T) []string {
	t.Helper()
	names, err := filepath.Glob("*/*.md")
	if err != nil || len(names) == 0 {
		t.Fatal(names, err)
	}
	return names
}

func readPage(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestContentsHaveEveryPage(t *testing.T) {
	sections, err := Contents()
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, s := range sections {
		if s.English == "" || s.Korean == "" {
			t.Errorf("a section of contents.json has no title in one language: %+v", s)
		}
		listed = append(listed, s.Topics...)
	}
	there := pages(t, message.English)
	for _, topic := range listed {
		if !slices.Contains(there, topic) {
			t.Errorf("contents.json has %s, and there is no en/%s.md", topic, topic)
		}
	}
	for _, topic := range there {
		if n := len(slices.DeleteFunc(slices.Clone(listed), func(x string) bool { return x != topic })); n != 1 {
			t.Errorf("en/%s.md is %d times in contents.json, want once", topic, n)
		}
	}
	for _, topic := range pages(t, message.Korean) {
		if !slices.Contains(there, topic) {
			t.Errorf("ko/%s.md has no English page", topic)
		}
	}
}

func TestKoreanPagesHaveTheSameHeadings(t *testing.T) {
	for _, topic := range pages(t, message.Korean) {
		english, korean := outlines{}.of(message.English, topic), outlines{}.of(message.Korean, topic)
		if len(english) != len(korean) {
			t.Errorf("ko/%s.md has %d headings, en/%s.md %d: links lead to headings by their order", topic, len(korean), topic, len(english))
			continue
		}
		for i := range english {
			if english[i].node.Level != korean[i].node.Level {
				t.Errorf("%s: the heading %q has another level in Korean", topic, english[i].text)
			}
		}
	}
}

func TestEveryPageHasATitle(t *testing.T) {
	for _, l := range []message.Language{message.English, message.Korean} {
		for _, topic := range pages(t, l) {
			all := outlines{}.of(l, topic)
			if len(all) == 0 || all[0].node.Level != 1 || slices.ContainsFunc(all[1:], func(h heading) bool { return h.node.Level == 1 }) {
				t.Errorf("%s/%s.md: want one heading with a single #, first of all", l, topic)
			}
		}
	}
}

// Every link names an existing file and heading, so that it also works on GitHub.
func TestLinksLeadSomewhere(t *testing.T) {
	for _, file := range pageFiles(t) {
		for _, address := range links(readPage(t, file)) {
			if problem := broken(t, file, address); problem != "" {
				t.Errorf("%s links to %s: %s", file, address, problem)
			}
		}
	}
}

func links(source string) []string {
	var all []string
	// The callback never returns an error.
	_ = ast.Walk(parse(source), func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		switch n := n.(type) {
		case *ast.Link:
			if entering {
				all = append(all, n.Destination.Value([]byte(source)))
			}
		case *ast.Image:
			if entering {
				all = append(all, n.Destination.Value([]byte(source)))
			}
		}
		return ast.WalkContinue, nil
	})
	return all
}

func broken(t *testing.T, from, address string) string {
	t.Helper()
	if strings.HasPrefix(address, "https://") {
		return ""
	}
	if strings.Contains(address, "://") || strings.HasPrefix(address, "/") {
		return "write https://… for another site, and a path from this file for anything else"
	}
	file, id, _ := strings.Cut(address, "#")
	file = filepath.Join(filepath.Dir(from), cmp.Or(file, filepath.Base(from)))
	if _, err := os.Stat(file); err != nil {
		return "there is no such file"
	}
	if id == "" || filepath.Ext(file) != ".md" {
		return ""
	}
	source := readPage(t, file)
	var ids []string
	for _, h := range headingsOf(parse(source), []byte(source)) {
		ids = append(ids, h.id)
	}
	if !slices.Contains(ids, id) {
		return "the page has only the headings #" + strings.Join(ids, " #")
	}
	return ""
}

func TestManual(t *testing.T) {
	for _, l := range []message.Language{message.English, message.Korean} {
		manual, err := Manual(l)
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		for _, c := range manual {
			n += len(c.Pages)
			for _, p := range c.Pages {
				if c.Title == "" || p.Title == "" || len(p.Body) < 3 {
					t.Errorf("%s/%s.md: section %q, title %q, %d elements", l, p.Topic, c.Title, p.Title, len(p.Body))
				}
			}
		}
		if n != len(pages(t, message.English)) {
			t.Errorf("%s: %d pages", l, n)
		}
	}
}

// Page content is rendered the same way in the web UI and on GitHub.
func TestElements(t *testing.T) {
	source := "Ports <8000> &amp; `a < b` of [gpu](runs.md#gpus), [its design](../../../fsm/DESIGN.md) and [포트](../ko/cluster.md#방화벽).\n\n![A picture](../pictures/queue.png)"
	body, err := outlines{}.body(message.English, "install", source, parse(source))
	if err != nil {
		t.Fatal(err)
	}
	got, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	want := `[["p",{},"Ports \u003c8000\u003e \u0026 ",["code",{},"a \u003c b"]," of ",["a",{"href":"/help/runs#gpus"},"gpu"],", ","its design"," and ",["a",{"href":"/help/cluster#firewall"},"포트"],"."],"\n",["p",{},["img",{"alt":"A picture","src":"/help/pictures/queue.png"}]],"\n"]`
	if string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// GitHub hides <NAME> outside of code.
func TestPagesHaveNoHTML(t *testing.T) {
	for _, file := range pageFiles(t) {
		source := readPage(t, file)
		err := ast.Walk(parse(source), func(n ast.Node, _ bool) (ast.WalkStatus, error) {
			if k := n.Kind(); k == ast.KindRawHTML || k == ast.KindHTMLBlock {
				t.Errorf("%s has HTML in %q: write it as code", file, plain(n.Parent(), []byte(source)))
			}
			return ast.WalkContinue, nil
		})
		if err != nil {
			t.Error(err)
		}
	}
}

// Messages and the web UI link only to existing parts of the manual.
func TestHelpLeadsSomewhere(t *testing.T) {
	places := map[string]string{}
	table, err := os.ReadFile("../../fsm/message/help.json")
	if err != nil {
		t.Fatal(err)
	}
	var messages map[string]string
	if err := json.Unmarshal(table, &messages); err != nil || len(messages) == 0 {
		t.Fatal(len(messages), err)
	}
	texts, err := message.Source(message.English)
	if err != nil {
		t.Fatal(err)
	}
	areas := map[string]bool{}
	for code := range texts {
		area, _, _ := strings.Cut(code, ".")
		areas[area] = true
	}
	for code, place := range messages {
		places[place] = "fsm/message/help.json, " + code
		if texts[code] == "" && !areas[code] {
			t.Errorf("fsm/message/help.json: there is no message %s", code)
		}
	}
	err = filepath.WalkDir("../src", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		source, err := os.ReadFile(name)
		for _, m := range regexp.MustCompile(`(?:\bhelp(?:=|: )"|"/help/)([a-z][^" ]*)"`).FindAllSubmatch(source, -1) {
			places[string(m[1])] = name
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for place, from := range places {
		if _, err := Read(message.English, place); err != nil {
			t.Errorf("%s: %v", from, err)
		}
	}
}
