//go:build integration

package main

import (
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// useCaches loads a dataset with the libraries that write their caches beside it.
const useCaches = `import os, sys
import datasets
from PIL import Image
from ultralytics.data import YOLODataset
at, step = sys.argv[1:]
if step == "create":
    datasets.Dataset.from_dict({"n": [1, 2, 3]}).save_to_disk(at + "/table")
    open(at + "/rows.csv", "w").write("n\n4\n5\n")
    os.makedirs(at + "/images"), os.makedirs(at + "/labels")
    Image.new("RGB", (64, 64)).save(at + "/images/1.jpg")
    open(at + "/labels/1.txt", "w").write("0 0.5 0.5 0.2 0.2\n")
table = datasets.load_from_disk(at + "/table").map(lambda row: {"n": row["n"] * len(step)})
rows = datasets.Dataset.from_csv(at + "/rows.csv", cache_dir=at + "/hf")
before = os.path.exists(at + "/labels.cache") and os.path.getmtime(at + "/labels.cache")
images = YOLODataset(at + "/images", data={"names": {0: "cat"}, "channels": 3}, augment=False)
print("result", sum(table["n"]), sum(rows["n"]), len(images), os.path.getmtime(at + "/labels.cache") != before)
`

func TestRealCachesBesideADataset(t *testing.T) {
	load := "env HF_HUB_OFFLINE=1 YOLO_OFFLINE=true " + needs.Frameworks(t) + "/bin/python load.py "
	l := newViewLab(t, diskOptions{})
	l.sh("mkdir ~/cached; cat >load.py <<'END'\n"+useCaches+"END\n"+load+"~/cached create", "result 36 9 1 True")
	l.register("cached", "")
	// Use in a terminal, by another path, adds caches and rewrites the one of the labels.
	l.sh(load+"../cached terminal", "result 48 9 1 True")
	before := l.sh("cd ~/cached; " + sumScript)
	for _, user := range l.users {
		for _, machine := range []string{"m1", "m2"} {
			l.sh(user+"run -f --local-data none --dataset cached --device "+machine+" -- "+load+"data/cached run", "result 18 9 1 True")
		}
	}
	l.sh("cd ~/cached; "+sumScript, before)
}
