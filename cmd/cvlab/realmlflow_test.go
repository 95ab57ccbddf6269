//go:build integration

package main

import (
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// trackedRun defines submit, which runs a script to its end, and curves and series, which print
// what cvlab has read of it.
const trackedRun = `py=$FRAMEWORKS/bin/python; quiet="env MLFLOW_DISABLE_TELEMETRY=true DO_NOT_TRACK=true"
mkdir p; cd p
submit() { id=$(hold --code . -- $quiet $py "$@"); finish $id >&2; }
curves() { cvlab metrics $id --json | $py -c 'import json, sys
for s in json.load(sys.stdin)["series"]:
    if not s["key"].startswith(("gpu", "system")): print(s["key"], s["count"], s["last_step"], s["last"])'; }
series() { cvlab files $id --json | $py -c 'import json, sys
for s in json.load(sys.stdin)["media"]["series"]: print(s["axis"], s["steps"], s["samples"], s["files"])'; }
`

const mlflowScript = `put train.py 'import mlflow, numpy as np, sys
if sys.argv[1] != "default": mlflow.set_tracking_uri(sys.argv[1])
base, image = float(sys.argv[2]), np.zeros((16, 16, 3), dtype="uint8")
with mlflow.start_run():
    for e in range(3):
        mlflow.log_metrics({"train_loss": float("nan") if e == 1 else 4 - e, "val/acc": base + e / 8}, step=10 * e)
        mlflow.log_metric("lr", 10 + e)
        if base < 1:
            mlflow.log_image(image, f"samples/epoch_{e}.png")
            mlflow.log_image(image, key="val/pred", step=10 * e, synchronous=True)
    with mlflow.start_run(run_name="fold", nested=True): mlflow.log_metric("val/acc", base / 2)'
`

func TestRealMLflowAndTensorBoard(t *testing.T) {
	t.Parallel()
	frameworks := needs.Frameworks(t)
	const (
		curves = "fold/val/acc 1 0 0.25\nlr 3 2 12\ntrain_loss 3 20 2\nval/acc 3 20 0.75\n"
		images = "step [0, 10, 20] ['val/pred'] 3\nepoch [0, 1, 2] [''] 3\n"
	)
	newLab(t, 1, "--cpu-slots", "4").machines[0].runCases(t, []terminalCase{
		{name: "SQLite store", script: trackedRun + mlflowScript + "submit train.py default 0.5; curves; series", want: curves + images},
		{name: "file store", script: trackedRun + mlflowScript + "submit train.py file:mlruns 0.5; curves; series", want: curves + images},
		{name: "shipped store", script: trackedRun + mlflowScript + "$quiet $py train.py default 7 >&2; submit train.py default 0.5; curves", want: curves},
		{name: "event images", script: trackedRun + `put train.py 'import numpy as np
from torch.utils.tensorboard import SummaryWriter
with SummaryWriter("tb") as w:
    for step in 0, 3, 11:
        w.add_image("val/pred", np.zeros((3, 8, 20), dtype="uint8"), step)
        w.add_images("val/batch", np.zeros((4, 3, 8, 8), dtype="uint8"), step)'
submit train.py; series; cd
cvlab get $id "$(cvlab files $id --step 3 --sample pred | grep -o '[^ ]*tfevents[^ ]*')" >&2
$py -c 'import glob, PIL.Image; print(PIL.Image.open(glob.glob("step3_*.png")[0]).size)'`,
			want: "step [0, 3, 11] ['batch', 'pred'] 6\n(20, 8)\n"},
	}, "FRAMEWORKS="+frameworks)
}
