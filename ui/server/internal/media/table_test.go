package media

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/deveronica/cvlab/ui/api"
)

// drawn formats the charts of a table: the cells as actual>predicted:count, and the average
// precision of each class.
func drawn(t api.Table) string {
	var parts []string
	if m := t.Confusion; m != nil {
		for _, c := range m.Cells {
			parts = append(parts, fmt.Sprintf("%s>%s:%v", m.Classes[c.Actual], m.Classes[c.Predicted], c.Count))
		}
	}
	for _, c := range t.Curves {
		parts = append(parts, fmt.Sprintf("AP(%s)=%.3f", c.Class, c.AP))
	}
	return strings.Join(parts, " ")
}

func TestTablesBecomeCharts(t *testing.T) {
	const pets, numbered = "cat>cat:5 cat>dog:1 dog>dog:7", "0>0:5 0>1:1 1>1:7"
	for _, c := range []struct{ file, text, want string }{
		{"out.csv", ",cat,dog\ncat,5,1\ndog,0,7\n", pets},
		{"out.csv", "actual,dog,cat,All\ncat,1,5,6\ndog,7,0,7\nAll,8,5,13\n", "cat>dog:1 cat>cat:5 dog>dog:7"},
		{"out.csv", "\"cat\",\"dog\"\n\"cat\",5,1\n\"dog\",0,7\n", pets},
		{"confusion.csv", "cat,dog\n5,1\n0,7\n", pets},
		{"confusion.csv", "0,1\n5,1\n0,7\n", numbered},
		{"cm.csv", ",0,1\n0,5,1\n1,0,7\n", numbered},
		{"cm.csv", "5.000e+00 1.000e+00\n0.000e+00 7.000e+00\n", numbered},
		{"cm.csv", "label,cat,dog\ncat,5,1\ndog,0,7\n", pets},
		{"cm.csv", ";a;b\na;1.500;2\nb;0;12\u00a0000\n", "a>a:1500 a>b:2 b>b:12000"},
		{"cm.csv", ",a,b\na,1.000,0.000\nb,nan,nan\n", "a>a:1"},
		{"out.tsv", "Actual\tPredicted\tnPredictions\ncat\tcat\t5\ncat\tdog\t1\ndog\tdog\t7\ndog\tcat\t0\n", pets},
		{"preds.csv", "id,y_true,y_pred\n1,tensor(0),0.0\n2,1,0\n", "0>0:1 1>0:1"},
		{"preds.csv", "epoch,label,pred\n1,a,b\n1,b,a\n2,a,a\n2,b,b\n", "a>a:1 b>b:1"},
		// The example from scikit-learn's documentation of average_precision_score.
		{"preds.csv", "label,score\n0,0.1\n0,0.4\n1,0.35\n1,0.8\n", "AP(1)=0.833"},
		{"preds.csv", "label,pred,prob\n0,0,0.1\n0,0,0.4\n1,0,0.35\n1,1,0.8\n", "0>0:2 1>0:1 1>1:1 AP(1)=0.833"},
		{"preds.csv", "label,pred,conf\n0,0,0.9\n0,0,0.6\n1,0,0.65\n1,1,0.8\n", "0>0:2 1>0:1 1>1:1 AP(0)=0.833 AP(1)=0.500"},
		{"preds.csv", "label,p_a,p_b\na,0.9,0.1\na,0.6,0.4\nb,0.65,0.35\nb,0.2,0.8\n", "a>a:2 b>a:1 b>b:1 AP(a)=0.833 AP(b)=0.833"},
		{"preds.csv", "label,score\n1,0.5\n0,0.5\n1,0.5\n0,0.5\n", "AP(1)=0.500"},
		{"pr.csv", "precision,recall\n0.5,1\n0.6667,1\n0.5,0.5\n1,0.5\n1,0\n", "AP()=0.833"},
		{"pr.csv", "class,recall,precision\ncar,50%,100%\ncar,100%,50%\n", "AP(car)=0.750"},

		{"results.csv", "epoch,precision,recall\n1,0.2,0.1\n2,0.5,0.4\n", ""},
		{"report.csv", "class,precision,recall\ncat,0.9,0.7\ndog,0.8,0.8\n", ""},
		{"depth.csv", "target,prediction\n1.5,1.4\n2.5,2.2\n", ""},
		{"corr.csv", ",a,b\na,1,0.3\nb,0.3,1\n", ""},
		{"points.csv", "1,2\n3,4\n", ""},
	} {
		if got := drawn(ReadTable(c.file, []byte(c.text), 0, 10)); got != c.want {
			t.Errorf("%s %q\n got %s\nwant %s", c.file, c.text, got, c.want)
		}
	}
}

func TestTablesAreReadAsPeopleSaveThem(t *testing.T) {
	const plain = "label,prediction,score\n고양이,고양이,0.9\n고양이,개,0.6\n개,개,0.55\n새,새,0.7\n"
	want := drawn(ReadTable("p.csv", []byte(plain), 0, 10))
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(plain, ",", "\t"))
	for name, text := range map[string]string{
		"BOM and CRLF": "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"), "UTF-16": wide,
		"decimal commas": "sep=;\n" + strings.NewReplacer(",", ";", ".", ",").Replace(plain), "spaces": strings.ReplaceAll(plain, ",", " , "),
		"a title": "Results of Friday,,\n,,\n" + plain + "\n\n", "a comment": "# seed 3\n" + plain, "a last separator": strings.ReplaceAll(plain, "\n", ",\n"),
		"other names": strings.Replace(plain, "label,prediction,score", `"True Label","Predicted Label",Confidence`, 1),
	} {
		if got := ReadTable("p.csv", []byte(text), 0, 10); drawn(got) != want || want == "" || got.Total != 4 || len(got.Notes) > 0 {
			t.Errorf("with %s: %s, %d rows, %v; want %s", name, drawn(got), got.Total, got.Notes, want)
		}
	}
}

func TestWhatIsLeftOutIsSaidWithItsLine(t *testing.T) {
	for text, want := range map[string]string{
		"label,pred,score\na,a,0.9\nb,b,high\n":  `confusion.csv, line 3: "high" in column score`,
		"label,pred\na,a\n\nb,b,c\nb,b\n":        "line 4: the row has 3 cells",
		"label,pred\na,a\nb,\n":                  "line 3: column pred is empty",
		",cat,dog\ncat,5,x\ndog,0,7\n":           `line 2: "x" in column dog`,
		"1,2,3\n4,5,6\n":                         "is not a valid confusion matrix",
		strings.Repeat("a,b\n", MaxTableBytes/3): "exceeds 32 MiB",
	} {
		if notes := ReadTable("confusion.csv", []byte(text), 0, 10).Notes; len(notes) != 1 || !strings.Contains(notes[0].Text, want) {
			t.Errorf("%.40q gives %+v, want %s", text, notes, want)
		}
	}
}

func FuzzReadTable(f *testing.F) {
	for _, text := range []string{"", ",", "\"", "a\n", "All\nAll\n", ",a,b\na,1,2\nb,3,4\n", "label,pred,score\na,b,1\n", "label,p_a,p_b\na,1,2\nb,nan,1\n", "recall;precision\n0;1\n1;0,5\n", "label,score\n0,1\n1,2\n1,x\n"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got := ReadTable("confusion.csv", data, 0, 10)
		if _, err := json.Marshal(got); err != nil {
			t.Fatal(err)
		}
		if m := got.Confusion; m != nil {
			for _, c := range m.Cells {
				if min(c.Actual, c.Predicted) < 0 || max(c.Actual, c.Predicted) >= len(m.Classes) {
					t.Fatalf("%+v is no cell of %q", c, m.Classes)
				}
			}
		}
		for _, c := range got.Curves {
			if c.AP < 0 || c.AP > 1.000001 {
				t.Fatalf("the average precision is %v", c.AP)
			}
		}
	})
}
