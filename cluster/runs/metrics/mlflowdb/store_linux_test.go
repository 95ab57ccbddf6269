package mlflowdb

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// mlflowSchema has the columns of MLflow's tables that are read.
const mlflowSchema = `PRAGMA synchronous = OFF;
CREATE TABLE runs (run_uuid VARCHAR(32) PRIMARY KEY, name VARCHAR(250), start_time BIGINT);
CREATE TABLE tags (key VARCHAR(250), value VARCHAR(8000), run_uuid VARCHAR(32), PRIMARY KEY (key, run_uuid));
CREATE TABLE metrics (key VARCHAR(250), value FLOAT, timestamp BIGINT, run_uuid VARCHAR(32), step BIGINT, is_nan BOOLEAN,
	PRIMARY KEY (key, timestamp, step, run_uuid, value, is_nan));`

// mlflowBegan is when the attempt of a tracker began, in ms.
const mlflowBegan = 1_000_000

type datedDir struct{ metrics.Dir }

func (datedDir) Began() time.Time { return time.UnixMilli(mlflowBegan) }

// mlflowTracker writes a store as MLflow does, and reads it.
type mlflowTracker struct {
	*testing.T
	dir   string
	db    *sqlite3.Conn // nil for a file store
	run   *metrics.Run
	now   time.Time
	clock int64 // ms
}

func newMLflow(t testing.TB, journal string) *mlflowTracker {
	m := &mlflowTracker{dir: t.TempDir(), clock: mlflowBegan}
	m.T, _ = t.(*testing.T)
	var err error
	if m.run, err = metrics.Open(datedDir{metrics.Dir(m.dir)}, filepath.Join(t.TempDir(), "m"), Read); err != nil {
		t.Fatal(err)
	}
	if journal != "files" {
		if m.db, err = sqlite3.Open(filepath.Join(m.dir, "mlflow.db")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = m.db.Close() })
		if err := m.db.Exec("PRAGMA journal_mode = " + journal + ";" + mlflowSchema); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func eachMLflowStore(t *testing.T, test func(*mlflowTracker)) {
	for _, kind := range []string{"files", "delete", "wal"} {
		t.Run(kind, func(t *testing.T) { test(newMLflow(t, kind)) })
	}
}

func (m *mlflowTracker) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *mlflowTracker) append(id, name, text string) {
	file := filepath.Join(m.dir, "logs/mlruns/0", id, name)
	m.must(os.MkdirAll(filepath.Dir(file), 0o700))
	f, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	m.must(err)
	_, err = f.WriteString(text)
	m.must(err)
	m.must(f.Close())
}

func (m *mlflowTracker) start(name, parent string) (id string) {
	m.clock++
	id = fmt.Sprintf("%032x", math.MaxInt32-m.clock) // IDs do not sort by time
	if m.db == nil {
		m.append(id, "meta.yaml", fmt.Sprintf("run_name: %s\nstart_time: %d\n", name, m.clock))
		m.append(id, "tags/mlflow.parentRunId", parent)
		return id
	}
	m.must(m.db.Exec(fmt.Sprintf(`INSERT INTO runs VALUES ('%s', '%s', %d)`, id, name, m.clock)))
	if parent != "" {
		m.must(m.db.Exec(fmt.Sprintf(`INSERT INTO tags VALUES ('mlflow.parentRunId', '%s', '%s')`, parent, id)))
	}
	return id
}

func (m *mlflowTracker) log(id, key string, step int, value float64) {
	m.clock++
	if m.db == nil {
		m.append(id, "metrics/"+key, strings.ToLower(fmt.Sprintln(m.clock, value, step)))
		return
	}
	isNaN := math.IsNaN(value)
	if isNaN {
		value = 0
	}
	m.must(m.db.Exec(fmt.Sprintf(`INSERT INTO metrics VALUES ('%s', %v, %d, '%s', %d, %t)`, key, min(value, math.MaxFloat64), m.clock, id, step, isNaN)))
}

// read updates the run and lists its values.
func (m *mlflowTracker) read(complete bool) string {
	m.Helper()
	m.now = m.now.Add(time.Hour)
	_, err := m.run.Update(m.Context(), m.now, complete)
	m.must(err)
	var all []string
	for _, s := range m.run.Series() {
		list, err := m.run.Draw(s, metrics.Window{From: math.Inf(-1), To: math.Inf(1), Want: metrics.MaxBuckets})
		m.must(err)
		text := s.Key + ":"
		for _, v := range list {
			text += fmt.Sprintf(" %v=%v", v.From, v.Last)
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

// want checks the values of a read, and the codes of its notes.
func (m *mlflowTracker) want(complete bool, text string, notes ...string) {
	m.Helper()
	if got := m.read(complete); got != text {
		m.Errorf("got  %s\nwant %s", got, text)
	}
	var codes []string
	for _, n := range m.run.Notes() {
		codes = append(codes, n.Text.Code())
	}
	if fmt.Sprint(codes) != fmt.Sprint(notes) {
		m.Errorf("notes %v, want %v", m.run.Notes(), notes)
	}
}

func TestMLflowValuesAppearLive(t *testing.T) {
	eachMLflowStore(t, func(m *mlflowTracker) {
		id := m.start("bold-crab-12", "")
		m.want(false, "")
		m.log(id, "loss", 0, 2)
		m.log(id, "data/a/b/c/d/e/f/.time.csv", 5, 0.5)
		m.want(false, "data/a/b/c/d/e/f/.time.csv: 5=0.5, loss: 0=2")
		m.log(id, "loss", 10, math.NaN())
		m.log(id, "loss", 20, math.Inf(1))
		m.log(id, "loss", 30, 1)
		for _, complete := range []bool{false, false, true} {
			m.want(complete, "data/a/b/c/d/e/f/.time.csv: 5=0.5, loss: 0=2 10=NaN 20=+Inf 30=1")
		}
	})
}

func TestMLflowValuesWithoutStepsAreCounted(t *testing.T) {
	eachMLflowStore(t, func(m *mlflowTracker) {
		id := m.start("x", "")
		for _, v := range []float64{3, 2} {
			m.log(id, "a", 0, v)
			m.log(id, "b", 0, v+5)
		}
		m.want(false, "a: 0=3 1=2, b: 0=8 1=7")
		m.log(id, "a", 0, 1)
		m.log(id, "b", 4, 6)
		m.want(false, "a: 0=3 1=2 2=1, b: 0=8 0=7 4=6")
	})
}

func TestMLflowRunsAreNeverMerged(t *testing.T) {
	eachMLflowStore(t, func(m *mlflowTracker) {
		parent := m.start("bold-crab-12", "")
		m.log(m.start("fold", parent), "acc", 1, 0.1)
		m.want(false, "acc: 1=0.1")
		m.log(m.start("fold", parent), "acc", 1, 0.3)
		m.want(false, "fold/acc: 1=0.1, run2/acc: 1=0.3")
		m.log(parent, "acc", 1, 0.2)
		next := m.start("shy-owl-7", "")
		m.log(next, "acc", 1, 0.9)
		m.log(next, "f1", 1, 0.8)
		m.want(true, "acc: 1=0.2, f1: 1=0.8, fold/acc: 1=0.1, run3/acc: 1=0.3, run4/acc: 1=0.9")
	})
}

func TestMLflowValuesFromBeforeTheAttemptAreSkipped(t *testing.T) {
	eachMLflowStore(t, func(m *mlflowTracker) {
		m.clock = 0
		m.log(m.start("old", ""), "acc", 9, 0.99)
		resumed := m.start("resumed", "")
		m.log(resumed, "acc", 1, 0.1)
		m.clock = mlflowBegan
		m.log(resumed, "acc", 2, 0.2)
		own := m.start("new", "")
		m.clock = 100 // the script passes its own timestamps
		m.log(own, "loss", 1, 3)
		m.want(false, "acc: 2=0.2, loss: 1=3", "mlflow.earlier")
		// A worker fingerprints every metrics file that an attempt starts with.
		files, err := metrics.Dir(m.dir).Find(m.Context())
		m.must(err)
		for _, f := range files {
			m.must(metrics.Fingerprint(f.Path, strings.NewReader("some text"), &runs.Input{Size: 9}, true))
		}
	})
}

func TestMLflowFileStoreHasManyFilesAndColumns(t *testing.T) {
	m := newMLflow(t, "files")
	id := m.start("x", "")
	m.append(id, "metrics/acc", "1000001 0.5\n1000002 0.6 3 my set 1a2b\r\nnonsense\n1000003 0.7")
	m.want(false, "acc: 0=0.5 3=0.6", "mlflow.bad_line")
	m.append(id, "metrics/acc", "5 4\n")
	m.want(false, "acc: 0=0.5 3=0.6 4=0.75", "mlflow.bad_line")
	for i := range 2 * formats.MaxFiles {
		m.log(id, fmt.Sprint("iou/class", i), 1, float64(i))
	}
	if m.read(true); len(m.run.Series()) != 2*formats.MaxFiles+1 {
		t.Errorf("%d series", len(m.run.Series()))
	}
}

func TestMLflowTransactionsAreReadOnlyWhenCommitted(t *testing.T) {
	for _, journal := range []string{"delete", "wal"} {
		m := newMLflow(t, journal)
		id := m.start("x", "")
		m.log(id, "a", 1, 1)
		// The small cache makes SQLite write pages before the commit.
		m.must(m.db.Exec(`PRAGMA cache_size = 1; BEGIN`))
		for i := range 500 {
			m.log(id, "b", i, 2)
		}
		before, err := os.ReadFile(filepath.Join(m.dir, "mlflow.db"))
		m.must(err)
		m.want(false, "a: 1=1")
		m.want(true, "a: 1=1")
		if after, err := os.ReadFile(filepath.Join(m.dir, "mlflow.db")); err != nil || !bytes.Equal(before, after) {
			t.Errorf("reading changed the database: %v", err)
		}
		m.must(m.db.Exec(`COMMIT`))
		if m.read(false); len(m.run.Series()) != 2 || m.run.Series()[1].All.N != 500 {
			t.Errorf("%s: after the commit: %+v", journal, m.run.Series())
		}
	}
}

func TestMLflowRowsThatAreDeleted(t *testing.T) {
	m := newMLflow(t, "delete")
	id := m.start("x", "")
	for step := 1; step <= 3; step++ {
		m.log(id, "a", step, 1)
	}
	m.must(m.db.Exec(`DELETE FROM metrics WHERE step = 2`))
	m.want(false, "a: 1=1")
	m.want(false, "a: 1=1 3=1")
	m.must(m.db.Exec(`DELETE FROM metrics`))
	m.log(id, "b", 1, 2)
	m.want(false, "b: 1=2")
}

func TestMLflowReadsOverlapWithWrites(t *testing.T) {
	for _, journal := range []string{"delete", "wal"} {
		m := newMLflow(t, journal)
		rows := 1000
		id := m.start("x", "")
		written := make(chan error, 1)
		go func() {
			var err error
			for i := 1; i <= rows && err == nil; i++ {
				err = m.db.Exec(fmt.Sprintf(`INSERT INTO metrics VALUES ('a', %[1]d, %[1]d, '%s', %[1]d, 0)`, i, id))
			}
			written <- err
		}()
		for writing := true; writing; {
			writing = len(written) == 0
			m.read(false)
			for _, s := range m.run.Series() {
				if s.Key != "a" || float64(s.All.N) != s.All.To || s.All.Last != s.All.To {
					t.Errorf("%s: %s has %d values up to step %v", journal, s.Key, s.All.N, s.All.To)
				}
			}
		}
		m.must(<-written)
		if m.read(false); len(m.run.Series()) != 1 || int(m.run.Series()[0].All.N) != rows {
			t.Errorf("%s: %+v", journal, m.run.Series())
		}
	}
}

func TestDatabasesThatAreNotMLflowStores(t *testing.T) {
	m := newMLflow(t, "delete")
	m.must(m.db.Exec(`DROP TABLE metrics;
		CREATE VIEW metrics AS WITH RECURSIVE n(rowid) AS (SELECT 1 UNION ALL SELECT rowid + 1 FROM n) SELECT * FROM n`))
	m.must(os.WriteFile(filepath.Join(m.dir, "Thumbs.db"), bytes.Repeat([]byte("text"), 1000), 0o600))
	m.want(true, "")
	m.must(os.Rename(filepath.Join(m.dir, "Thumbs.db"), filepath.Join(m.dir, "mlruns.db")))
	m.want(true, "", "mlflow.damaged")
}

// Damage to any byte of a store may lose values, but never fails an update.
func FuzzMLflowDatabase(f *testing.F) {
	seed := newMLflow(f, "delete")
	if err := seed.db.Exec(`INSERT INTO runs VALUES ('r', 'x', 2e6); INSERT INTO metrics VALUES ('a', 1, 2e6, 'r', 1, 0)`); err != nil {
		f.Fatal(err)
	}
	clean, err := os.ReadFile(filepath.Join(seed.dir, "mlflow.db"))
	if err != nil {
		f.Fatal(err)
	}
	for _, at := range []uint{16, 18, 28, 100, 3700, 5 * 4096, 5*4096 + 3, 6*4096 - 20} {
		f.Add(at, []byte{0xff, 0xff})
	}
	f.Fuzz(func(t *testing.T, at uint, damage []byte) {
		m := newMLflow(t, "files")
		data := bytes.Clone(clean)
		copy(data[at%uint(len(data)):], damage)
		m.must(os.WriteFile(filepath.Join(m.dir, "mlflow.db"), data, 0o600))
		if _, err := m.run.Update(t.Context(), m.now, true); err != nil {
			t.Error(err)
		}
	})
}

func BenchmarkMLflowDatabase100000(b *testing.B) {
	m := newMLflow(b, "delete")
	if err := m.db.Exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000)
		INSERT INTO metrics SELECT 'loss' || (i % 5), 1.0 / i, 2e6 + i, 'r', i / 5, 0 FROM n`); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		run, err := metrics.Open(metrics.Dir(m.dir), b.TempDir(), Read)
		if err == nil {
			_, err = run.Update(b.Context(), m.now, true)
		}
		if err != nil || len(run.Series()) != 5 {
			b.Fatalf("%d series: %v", len(run.Series()), err)
		}
	}
}
