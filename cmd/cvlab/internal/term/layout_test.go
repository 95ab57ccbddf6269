package term

import (
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func runsTable(w io.Writer) *Table {
	t := NewTable(w, "ID", "NAME", "STATUS", "USER", "DISK", "KIT", "NOTE")
	t.Optional("KIT", "DISK", "USER").Truncated("NAME")
	t.Row("7", "분할 모델 [lr=0.00125 seed=1]", "failed", "ana", "16.8 GiB", "-", "Out of GPU memory: tried to allocate 20.0 MiB")
	t.Row("12", "vit", "running", "bob", "1.0 KiB", "-", "epoch 3 of 9")
	return t
}

func TestTableLayout(t *testing.T) {
	for width, want := range map[int]string{
		120: `
ID  NAME                           STATUS   USER  DISK      NOTE
7   분할 모델 [lr=0.00125 seed=1]  failed   ana   16.8 GiB  Out of GPU memory: tried to allocate 20.0 MiB
12  vit                            running  bob   1.0 KiB   epoch 3 of 9`,
		70: `
ID  NAME             STATUS   USER  NOTE
7   분할 모델 [lr=…  failed   ana   Out of GPU memory: tried to
                                    allocate 20.0 MiB
12  vit              running  bob   epoch 3 of 9`,
		32: `
ID  NAME             STATUS
7   분할 모델 [lr=…  failed
12  vit              running

ID  NOTE
7   Out of GPU memory: tried to
    allocate 20.0 MiB
12  epoch 3 of 9`,
	} {
		if diff := cmp.Diff(strings.Split(want, "\n")[1:], runsTable(&Buffer{Width: width}).Lines()); diff != "" {
			t.Errorf("%d columns (-want +got):\n%s", width, diff)
		}
	}
}

func TestTableFitsEveryWidth(t *testing.T) {
	for width := 2; width < 130; width++ {
		for _, oneLine := range []bool{false, true} {
			table := runsTable(&Buffer{Width: width, Color: true})
			table.OneLine = oneLine
			lines := table.Lines()
			if oneLine && len(lines) != 3 {
				t.Errorf("%d columns: %d lines, want one for each row", width, len(lines))
			}
			for _, line := range lines {
				if Columns(line) > width {
					t.Errorf("%d columns: too wide: %q", width, line)
				}
				for start, number := range map[string]string{"0.0": "0.00125|20.0 MiB", "16": "16.8 GiB"} {
					a, b, _ := strings.Cut(number, "|")
					whole := strings.Contains(line, a) || (b != "" && strings.Contains(line, b))
					if width >= minWidth && strings.Contains(line, start) && !whole {
						t.Errorf("%d columns: broken number: %q", width, line)
					}
				}
			}
		}
	}
}

func TestTableInPipeIsComplete(t *testing.T) {
	var out strings.Builder
	table := runsTable(&out)
	table.Paint(Red)
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
	want := `ID  NAME                           STATUS   USER  DISK      KIT  NOTE
7   분할 모델 [lr=0.00125 seed=1]  failed   ana   16.8 GiB  -    Out of GPU memory: tried to allocate 20.0 MiB
12  vit                            running  bob   1.0 KiB   -    epoch 3 of 9
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestTableStyles(t *testing.T) {
	table := NewTable(&Buffer{Color: true}, "NAME", "STATUS")
	table.Row("failed\x1b[31m", "2 running, 1 failed")
	table.Row("b", "failed")
	table.Paint(Faint, "STATUS")
	want := []string{
		"\x1b[1mNAME\x1b[0m         \x1b[1mSTATUS\x1b[0m",
		"failed\ufffd[31m  2 \x1b[36mrunning\x1b[0m, 1 \x1b[31mfailed\x1b[0m",
		"b            \x1b[2mfailed\x1b[0m",
	}
	if diff := cmp.Diff(want, table.Lines()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestPrintText(t *testing.T) {
	const text = "the run needs 16.0 GiB\x1b of memory"
	screen := &Buffer{Width: 24}
	pipe := &strings.Builder{}
	PrintText(screen, "why  ", text)
	PrintText(pipe, "why  ", text)
	if got, want := pipe.String(), "why  the run needs 16.0 GiB\ufffd of memory\n"; got != want {
		t.Errorf("in a pipe: got %q, want %q", got, want)
	}
	screen.Reset()
	PrintText(screen, "why  ", "the run needs 16.0 GiB of memory")
	if got, want := screen.String(), "why  the run needs\n     16.0 GiB of memory\n"; got != want {
		t.Errorf("on a terminal: got %q, want %q", got, want)
	}
}
