package metrics

import "testing"

func TestOverwritten(t *testing.T) {
	const (
		header = "epoch,loss,val_acc\n"
		first  = header + "1,0.912345,10\n"
		two    = first + "2,0.8,20\n"
		other  = first + "2,0.7,25\n"
	)
	for name, c := range map[string]struct {
		file     string
		versions []string
		want     bool
	}{
		"grows":           {"t.csv", []string{first, two, "", first, two + "3,0.7,30\n"}, false},
		"rounded":         {"t.csv", []string{two, header + "1,0.9123,10\n2,0.8,20\n"}, false},
		"latest rows":     {"t.csv", []string{two, header + "2,0.8,20\n3,0.7,30\n"}, false},
		"latest row":      {"history.json", []string{`{"loss": 0.9}`, `{"loss": 0.8}`}, false},
		"classes":         {"history.json", []string{`{"val_acc": [1, 2]}`, `{"val_acc": [3, 4]}`}, false},
		"another seed":    {"t.csv", []string{two, other}, true},
		"same first row":  {"t.csv", []string{two, "", header, first, other}, true},
		"another history": {"history.json", []string{`{"loss": [0.9, 0.8]}`, `{"loss": [0.7]}`}, true},
	} {
		p := newPlace(t)
		for _, text := range c.versions {
			p.write(c.file, text)
			p.update(true)
		}
		if got := p.run.Overwritten(c.file); got != c.want {
			t.Errorf("%s: overwritten is %t", name, got)
		}
	}
}
