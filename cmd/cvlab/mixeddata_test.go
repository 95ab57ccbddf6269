//go:build full

package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestMixedDataBehavesAsOnASharedDisk(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for name, check := range map[string]func(viewLab){
		"code": viewLab.besideCode, "dataset": viewLab.besideDataset, "links": viewLab.behindLinks, "none": viewLab.withoutFollowing,
		"rebuilt": viewLab.rebuilding,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(newViewLab(t, diskOptions{}))
		})
	}
}

// own runs a script, and gives the project and the directories beside it to the owner of the runs.
func (l viewLab) own(script string) {
	l.t.Helper()
	l.sh(script + "; chown -hR " + l.owner + ":" + l.owner + " ~/*; git config --global safe.directory '*'")
}

// besideCode has the layout of nanoGPT, whose prepare.py writes ignored files beside itself.
func (l viewLab) besideCode() {
	l.own(`rm -r data; mkdir -p data/chars; echo '*.bin' >.gitignore; echo old >data/chars/meta.txt
echo 'cd data/chars; echo $1 >new; mv new train.bin; echo $1 >meta.txt; touch helper.sh' >data/chars/prepare.sh
echo 'echo read $(cat data/chars/train.bin data/chars/meta.txt)' >train.sh`)
	for _, machines := range [][2]string{{"m2", "m3"}, {"m1", "m2"}, {"m3", "m1"}} {
		first := l.first(l.sh("run --hold --device " + machines[0] + " -- sh data/chars/prepare.sh " + machines[0]))
		l.sh("run --dry-run --after "+word(first)+" -- sh train.sh", "/project/data: used in place")
		next := l.first(l.sh("run --after " + word(first) + " --device " + machines[1] + " -- sh train.sh"))
		want := "read " + machines[0] + " " + machines[0]
		l.sh("cvlab release "+word(first)+"; cvlab logs -f "+word(next), want)
		l.sh("cvlab rerun -f --device m2 "+word(next), want)
		l.sh("test ! -e data/chars/helper.sh; sh train.sh", want)
	}

	// A cache of data that she has edited meanwhile stays a result, which only a successor gets.
	for _, machine := range []string{"m1", "m2"} {
		id := l.whileRunning("--device "+machine, "cat data/chars/train.bin >data/cache.bin", "", "echo edited"+machine+" >data/chars/train.bin")
		l.sh("cvlab wait "+word(id)+"; cvlab show "+word(id)+"; test ! -e data/cache.bin", "train.bin has changed", "code/data/. -o "+l.local+"/project/data")
		l.sh("echo 'ls data/cache.bin; cat data/chars/train.bin' >next.sh; run -f --device m3 --after "+word(id)+" -- sh next.sh", "data/cache.bin\nedited"+machine)
	}

	id := l.whileRunning("--device m1", "cat data/chars/train.bin >data/cache.bin", "", "rm data/chars/train.bin")
	l.sh("cvlab wait "+word(id)+"; cvlab show "+word(id)+"; test ! -e data/cache.bin", "data/chars has changed")

	// A program may take the directory for a finished download.
	l.sh(`rm -r data; echo data/ >.gitignore; echo '[ -d data ] && echo found || { mkdir data; echo 1 >data/a; }' >get.sh
run -f --device m2 -- sh get.sh; cat data/a; run -f --device m3 -- sh get.sh`, "1\n", "found")
}

// rebuilding splits its data anew. A mixture of two splits would have training images in the other.
func (l viewLab) rebuilding() {
	l.own(`echo l >data/labels.csv; printf 'data/*\n!data/labels.csv\nimages\n' >.gitignore; mkdir images; (cd images; touch $(seq -f %g.png 1000))
echo 'eval "rm -rf $1"; d=${1%/[*]}; shift; mkdir -p $d; for f; do echo new >$d/$f; done' >split.sh
echo 'echo has $(ls $1 | head -5) $(cat $1/a).' >list.sh`)
	for _, c := range []struct{ setup, removed, machine string }{
		{"true", "data/val", "m1"},
		{"true", "data/val", "m2"},
		{"true", "data/val/*", "m2"},
		{"true", "images", "m1"},
		{"rm -r data/*; echo data/ >.gitignore", "data/val", "m2"},
		{"rm -r data/*", "data", "m1"},
	} {
		dir := strings.TrimSuffix(c.removed, "/*")
		l.own(c.setup + "; mkdir -p " + dir + "; echo old | tee " + dir + "/a " + dir + "/b")
		before := l.sh("sh list.sh " + dir)
		split := "run -f --device " + c.machine + " -- sh -e split.sh '" + c.removed + "' "
		id := l.first(l.sh(split+"a c; sh list.sh "+dir, before))
		l.sh("cvlab show "+word(id), "rebuilt "+l.local+"/project/"+dir+",")
		l.sh("run -f --device m1 --after "+word(id)+" -- sh list.sh "+dir, "has a c new.")
		if dir != "images" { // nothing is left over this time
			l.sh(split+"a b c; sh list.sh "+dir+"; rm "+dir+"/c", "has a b c new.")
		}
	}

	// The command that show prints fetches more than one page of files.
	id := l.first(l.sh(`echo 'mkdir data/many; cd data/many; touch $(seq 1100); false' >job.sh; ! run -f --device m2 -- sh job.sh`))
	l.sh("cvlab get "+word(id)+" dataset-writes-1/data/. -o data; ls data/many | wc -l", "1100\n")
}

func (l viewLab) besideDataset() {
	l.own(`echo '[ -e data/cache ] || cat data/pets/cat/1.png >data/cache; echo "cached $(cat data/cache)"' >job.sh`)
	l.sh("cvlab dataset add pets data/pets")
	old := l.first(l.sh("run -f --device m2 -- sh job.sh; ls data", "cached 1", "cache\npets\n"))

	// A rerun has the old version, so its cache must not come back.
	l.sh("rm data/cache; echo new >data/pets/cat/1.png; cvlab dataset update pets")
	id := l.first(l.sh("cvlab rerun -f "+word(old)+"; test ! -e data/cache", "cached 1"))
	l.sh("cvlab show "+word(id), "data/pets has changed")
	l.sh("run -f --device m2 -- sh job.sh", "cached new")

	// The same holds for a parent that the command names by its absolute path.
	l.sh(`run -f --device m3 -- sh -ec 'ls $0/pets/dog >$0/list' ~/project/data; cat data/list`, "1.png\n2.png\n3.png\n")

	// A rerun reads what its original read, or does not start.
	prepare := l.first(l.sh("run -f --device m1 --dataset pets -- sh -c 'echo prepared >data/pets/cat/2.png'"))
	id = l.first(l.sh("echo 'cat data/pets/cat/2.png' >next.sh; run -f --device m2 --after "+word(prepare)+" -- sh next.sh", "prepared"))
	id = l.first(l.sh("cvlab rerun -f --device m3 "+word(id), "prepared"))
	l.sh("echo true >>next.sh; cvlab rerun -f --current "+word(id), "prepared")
	l.sh("cvlab delete --yes "+word(prepare)+"; ! cvlab rerun -f "+word(id), "files were deleted")
	l.sh("echo edited >data/pets/cat/2.png; cvlab rerun -f --current --dataset pets "+word(id), "edited")
}

func (l viewLab) behindLinks() {
	l.own(`mkdir -p ~/disk/coco ~/weights ~/deep/p/q; echo image >~/disk/coco/a; ln -s ~/disk/coco data/coco; echo backbone >~/weights/b.pth
echo ~/disk/coco/a >data/list; echo 'cat data/coco/a $(cat data/list); echo 1 >data/coco/new; cat $(dirname $(cat data/list))/new' >job.sh`)
	l.sh("run -f --device m2 -- sh job.sh; cat ~/disk/coco/new", "image\nimage\n1\n")

	// The commands of Ultralytics and fairseq name no file of the project, only a directory.
	l.sh("run -f --device m2 -- find data/pets -type f", "data/pets/cat/1.png")

	l.own(`cd ~/deep/p; echo 'cat ../../weights/b.pth "$@"' | tee job.sh >q/job.sh`)
	for _, machine := range []string{"m1", "m2"} {
		l.sh("cd ~/deep/p; run -f --device "+machine+" -- sh job.sh ../../disk/coco/a", "backbone\nimage\n")
	}
	l.sh("cd ~/deep/p/q; ! run -- sh job.sh ../../../disk/coco/a", "write "+l.local+"/disk instead of ../../../disk")
	l.sh(`cd ~/deep/p/q; echo 'cat ${1:-"../../../weights/b.pth"} || true' >job.sh; ! run -- sh job.sh`, "instead of ../../../weights")
	l.sh("cd ~/deep/p/q; run -f --device m2 -- sh job.sh ~/weights/b.pth", "backbone")
}

// withoutFollowing has no directory to put files back into, like a submission from a laptop.
func (l viewLab) withoutFollowing() {
	l.own(`echo 'cat data/cache || echo fresh; echo $0 cached >data/cache; realpath data; find data -type f' >job.sh`)
	const submit = "run -f --device m2 --local-data none -- sh job.sh"
	out := l.sh(submit, "fresh", "\ndata/cache\n")
	dir := l.machines[1].Dir + regexp.MustCompile(`/people/.*/by-code/.*`).FindString(out)
	second := l.first(l.sh(submit, "job.sh cached"))
	l.sh("cvlab delete --yes "+word(l.first(out))+"; echo true >>job.sh; "+submit, "fresh")
	if !fsutil.Exists(dir + "/cache") {
		l.t.Errorf("%s is gone before the last run with its code", dir)
	}
	l.sh("cvlab delete --yes "+word(second)+"; "+submit, "job.sh cached")
	l.eventually(time.Minute, "the deletion of "+dir, func() bool { return !fsutil.Exists(dir) })
}
