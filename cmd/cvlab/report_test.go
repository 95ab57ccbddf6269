//go:build full

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestReportsAndViewsFromTheCommandLine(t *testing.T) {
	l := newLab(t, 1)
	m, _ := l.leader()
	m.must("run", "--no-code", "--project", "cats", "--", "sh", "-c", `printf 'step,val_acc\n1,0.5\n2,0.75\n' > metrics.csv`)
	m.must("wait", "1")
	file := func(name, text string) string {
		path := filepath.Join(l.dir, name)
		l.must(os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	windows, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("# 주간 보고\r\n\r\n```chart\r\nproject: cats\r\nmetric: val_acc\r\n```\r\n")
	l.must(err)
	wrong, right := file("wrong.md", windows), file("right.md", "\ufeff```chart\nproject: cats\nmetrics: val_acc\n```\n")
	html := filepath.Join(l.dir, "out.html")
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"report list", "No reports", 0},
		{"report save --dry-run " + wrong, "wrong.md:5: unknown option metric; did you mean metrics?", exitUsage},
		{"report save " + file("euc-kr.md", "ok\n\xc1\xd6\xb0\xa3\n"), "euc-kr.md:2: invalid UTF-8", exitUsage},
		{"report save " + wrong, "Saved report 1, revision 1: 주간 보고 (/reports/1) " + wrong + ":5:", 0},
		{"report save --id 1 --project cats " + right, "revision 2: 주간 보고", 0},
		{"report save --id 1 --revision 1 " + wrong, "saved revision 2 in the meantime", 1},
		{"report show 1", "# 주간 보고 ```chart project: cats metrics: val_acc ``` Revision 2 by", 0},
		{"report export 1 --language ko -o " + html, "Wrote " + html, 0},
		{"project readers cats --private", "cats", 0},
		{"report export 1 -o -", `<path class="line"`, 0},
		{"report save " + right, "Saved report 2", 0},
		{"report export 2 -o -", "No matching runs yet</p></div> </main></body></html> The export omits the private runs of cats. To include them, add --include-private", 0},
		{"report export 2 -o - --include-private", `<path class="line"`, 0},
		{"report rm 1", "cvlab report restore 1", 0},
		{"report list --deleted", "주간 보고", 0},
		{"report restore 1", "restored report 1", 0},
		{"report list --project cats", "cats 2", 0},
		{"report show one", "Invalid report ID", exitUsage},
		{"view save Failed /queue?state=failed", "Saved view 1", 0},
		{"view list", "/queue?state=failed", 0},
		{"view rm 1", "deleted view 1", 0},
		{"view list", "No shared saved views", 0},
	} {
		stdout, stderr, code := m.cvlab(strings.Fields(c.args)...)
		if got := strings.Join(strings.Fields(stdout+stderr), " "); code != c.code || !strings.Contains(got, c.want) {
			t.Errorf("cvlab %s: exit code %d, %q; want %d, %q", c.args, code, got, c.code, c.want)
		}
	}
	if page, err := os.ReadFile(html); err != nil || !strings.Contains(string(page), `<path class="line"`) || !strings.Contains(string(page), ">스텝<") {
		t.Errorf("the exported file has no curve: %s, %v", page, err)
	}
}
