//go:build full

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// keepsWrites checks that no file that a run writes into a dataset is lost, whatever its name and
// however the run ends.
func (l viewLab) keepsWrites() {
	l.sh(`mkdir -p ~/shots/train; cd ~/shots; for name in opened changed swapped rewritten; do echo $name >$name; done
echo SWAPPED >train/other; ln -s ../opened train/up; ln -s ../opened train/moved; ln -s train latest`)
	l.register("shots", "")
	for _, machine := range []string{"m1", "m2"} {
		l.keepsEveryKindOfFile(machine)
	}
	l.keepsWritesOfACancelledRun()
	l.namesWritesThatItCannotMove()
	l.reportsDeletions()
	l.storesASweepsCacheOnce()
}

// reportsDeletions runs a job that leaves no file in its dataset, and one that refills a directory.
func (l viewLab) reportsDeletions() {
	id := l.first(l.sh(`run --dataset shots -- rm data/shots/changed`))
	l.waitStatus(l.machines[0], id, fsm.Completed)
	l.sh("cvlab show "+word(id), `"changed"`, "--local-data")

	id = l.first(l.sh(`run --dataset shots -- sh -ec 'cd data/shots; rm -r train; mkdir train; echo new | tee train/moved train/up'`))
	l.waitStatus(l.machines[0], id, fsm.Completed)
	l.sh("cvlab show "+word(id), `"train/other"`, "--local-data")
}

// storesASweepsCacheOnce runs a sweep that only reads its dataset.
func (l viewLab) storesASweepsCacheOnce() {
	const size, count = 4 << 20, 20
	stored := func(m *machine) (bytes int64) {
		for _, dir := range []string{"runs", "archive"} {
			_ = filepath.Walk(filepath.Join(m.Dir, dir), func(_ string, info os.FileInfo, err error) error {
				if err == nil && info.Mode().IsRegular() {
					bytes += info.Size()
				}
				return nil
			})
		}
		return bytes
	}
	before := map[*machine]int64{}
	for _, m := range l.machines {
		before[m] = stored(m)
	}
	first := l.first(l.sh(fmt.Sprintf(`head -c %d /dev/urandom >%s/labels
run --dataset shots --set "seed=[$(seq -s, %d)]" -- sh -ec 'cd data/shots; touch data.lock; cp "$0/labels" labels.cache' %[2]s {seed}`, size, l.witness, count)))
	for id := first; id < first+count; id++ {
		l.waitStatus(l.machines[0], id, fsm.Completed)
		if warning := l.get(l.machines[0], id).Conditions.Find(api.ConditionWarning).Message; warning != "" {
			l.t.Errorf("a lock and a cache cause the warning %q", warning)
		}
	}
	for _, m := range l.machines {
		l.eventually(time.Minute, "one cache on "+m.Name, func() bool { return stored(m)-before[m] < 2*size })
	}
	l.wantWrites(first, "data.lock", "labels.cache")
}

// wantWrites checks the complete list of what a run has kept of the dataset shots.
func (l viewLab) wantWrites(id uint64, want ...string) {
	l.t.Helper()
	var got []string
	files, _, _ := strings.Cut(l.sh("cvlab files "+word(id)), "\nMedia:")
	for _, match := range regexp.MustCompile(`(?m)^dataset-writes-1/shots/(\S+)`).FindAllStringSubmatch(files, -1) {
		got = append(got, match[1])
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		l.t.Errorf("run %d has kept %q, want %q", id, got, want)
	}
}

func (l viewLab) keepsEveryKindOfFile(machine string) {
	// Mounting train by itself replaces its links, and opening a file copies it. Neither is a
	// write.
	id := l.first(l.sh(`run --device ` + machine + ` --dataset shots --dataset shots:train=/cvlab-test/train -- sh -ec 'cd data/shots
: >>opened; echo rewritten >rewritten; echo more >>changed; cp -p train/other swapped
ln -sfn /other/train latest; ln -sfn /other/opened train/moved
mkdir model cached; echo {} >model/config.json; : >model/DONE; chmod 555 model
echo latent >cached/1.npz; ln -s 1.npz cached/last; echo mask >/cvlab-test/train/1.png'`))
	l.waitStatus(l.machines[0], id, fsm.Completed)
	l.wantWrites(id, "cached/1.npz", "cached/last", "changed", "model/DONE", "model/config.json", "swapped", "train/1.png")
	// Links that lead out of a run are not listed.
	runDir := filepath.Join(l.machines[slices.Index([]string{"m1", "m2"}, machine)].Dir, "runs", word(id), "1")
	for link, want := range map[string]string{"latest": "/other/train", "train/moved": "/other/opened", "train/up": ""} {
		if got, _ := os.Readlink(filepath.Join(runDir, "dataset-writes-1/shots", link)); got != want {
			l.t.Errorf("the kept link %s points to %q, want %q", link, got, want)
		}
	}
	if warning := l.get(l.machines[0], id).Conditions.Find(api.ConditionWarning).Message; strings.Contains(warning, "--local-data") {
		l.t.Errorf("new directories are taken for deletions: %s", warning)
	}
	command := regexp.MustCompile(`cvlab get \S+ \S+ -o \S+/shots`).FindString(l.get(l.machines[0], id).Conditions.Find(api.ConditionWarning).Message)
	l.sh("cp -a ~/shots ~/shots-"+machine+"; "+command+"-"+machine+"; cat ~/shots-"+machine+"/changed; readlink ~/shots-"+machine+"/latest", "changed\nmore\n/other/train\n")
	l.sh(`cd ~/shots; test "$(cat changed swapped | xargs)" = "changed swapped" && test ! -e model && echo untouched`, "untouched")
}

func (l viewLab) keepsWritesOfACancelledRun() {
	id := l.first(l.sh(`run --local-data none --device m2 --dataset shots -- sh -ec 'echo mask >data/shots/1.png; echo started >"$0/$CVLAB_EXPERIMENT"; exec sleep 1000' ` + l.witness))
	l.eventually(time.Minute, "the run", func() bool { return len(l.witnessed(id)) > 0 })
	l.sh("cvlab cancel " + word(id))
	l.waitStatus(l.machines[0], id, fsm.Cancelled)
	l.wantWrites(id, "1.png")
	l.sh("cvlab show "+word(id), "dataset-writes-1/shots")
}

// namesWritesThatItCannotMove removes the run directory under a job.
func (l viewLab) namesWritesThatItCannotMove() {
	id := l.first(l.sh(`run --local-data none --no-code --device m2 --dataset shots=/cvlab-test/shots -- sh -c 'echo mask >/cvlab-test/shots/1.png; echo started >"$0/$CVLAB_EXPERIMENT"
until [ -e "$0/go-$CVLAB_EXPERIMENT" ]; do sleep 0.1; done' ` + l.witness))
	l.eventually(time.Minute, "the run", func() bool { return len(l.witnessed(id)) > 0 })
	runDir := filepath.Join(l.machines[1].Dir, "runs", word(id))
	l.must(os.RemoveAll(filepath.Join(runDir, "work")))
	l.must(os.WriteFile(filepath.Join(l.witness, "go-"+word(id)), nil, 0o644))
	l.waitStatus(l.machines[0], id, fsm.Completed)
	state := filepath.Join("runs", word(id), "state-1", "datasets")
	if warning := l.get(l.machines[0], id).Conditions.Find(api.ConditionWarning).Message; !strings.Contains(warning, state) {
		l.t.Errorf("the warning is %q", warning)
	}
	layer := regexp.MustCompile(`runs/\S+`).FindString(l.get(l.machines[0], id).Conditions.Find(api.ConditionWarning).Message)
	left := filepath.Join(l.machines[1].Dir, layer, "0", "upper", "1.png")
	if text, err := os.ReadFile(left); string(text) != "mask\n" {
		l.t.Errorf("the file has %q: %v", text, err)
	}
	l.sh("cvlab delete --yes " + word(id))
	l.eventually(time.Minute, "the deletion of the layer", func() bool {
		_, err := os.Stat(left)
		return err != nil
	})
}
