package docs

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

func TestAliasesLeadSomewhere(t *testing.T) {
	all, err := readAliases()
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range []message.Language{message.English, message.Korean} {
		manual, err := Manual(l)
		if err != nil {
			t.Fatal(err)
		}
		exists := map[string]bool{}
		served := 0
		for _, c := range manual {
			for _, p := range c.Pages {
				exists[p.Topic] = true
				served += len(p.Aliases)
				for _, n := range p.Body {
					exists[p.Topic+"#"+n.Attributes["id"]] = true
				}
			}
		}
		for name, place := range all {
			if exists[name] {
				t.Errorf("%s: the alias %s hides a part of the manual", l, name)
			}
			if !exists[place] {
				t.Errorf("%s: the alias %s leads to %s, which does not exist", l, name, place)
			}
		}
		if served != len(all) {
			t.Errorf("%s: the web UI gets %d of %d aliases", l, served, len(all))
		}
	}
}

func TestFormerTopicsResolve(t *testing.T) {
	const topics = `api assistants checklists cli cluster code commands configs containers data
		environments figures from-cvlab-kit from-slurm glossary gpus guarantees install interactive
		network notifications options pages reports resources results resuming rules scheduling
		search service settings several-gpus sharing sign-in stalls storage sweeps tables
		time-slicing trackers troubleshooting tutorial upgrading usage`
	for topic := range strings.FieldsSeq(topics) {
		if _, err := Read(message.English, topic); err != nil {
			t.Errorf("%s: %v", topic, err)
		}
	}
}

func TestReadReturnsTheSectionOfAnAlias(t *testing.T) {
	for place, want := range map[string][]string{
		"upgrading":                   {"upgrade", "state-versions", "after-an-upgrade"},
		"network#firewall":            {"firewall"},
		"figures#latency":             {"benchmarks-and-contributor-pages"},
		"cluster#back-up-and-restore": {"back-up-and-restore"},
	} {
		page, err := Read(message.Korean, place)
		var got []string
		for _, n := range page.Body {
			if id := n.Attributes["id"]; id != "" {
				got = append(got, id)
			}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s has the headings %q, want %q: %v", place, got, want, err)
		}
	}
	if _, err := Read(message.English, "nonsense"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an unknown topic: %v", err)
	}
}
