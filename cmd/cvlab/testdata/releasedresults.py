"""Makes the curves, rules and imported runs of state version 18, and its export."""

import re
import shutil
from typing import Any

from releasednode import WORK, api, cvlab, fetch, wait_for, write
from releasedruns import add, clear_strikes, wait_for_status

EXPORT = WORK / "export"

# Each attempt trains three epochs, and continues from the checkpoint that --on-resume adds.
FIT = r"""set -e
format=$1 first=1
if [ $# = 2 ]; then first=$(($(cat "$2") + 1)); echo "continuing with epoch $first"; fi
for epoch in $(seq $first $((first + 2))); do
    if [ $format = printed ]; then
        echo "Epoch $epoch/9 loss: 0.$((10 - epoch)) val_acc: 0.${epoch}5"
    else
        [ -e metrics.csv ] || echo epoch,loss,val_acc > metrics.csv
        echo "$epoch,0.$((10 - epoch)),0.${epoch}5" >> metrics.csv
    fi
    echo $epoch > last.pt
    sleep 1
done
[ $epoch = 9 ]"""

JOB_SCRIPT = """#!/bin/sh
#SBATCH --time=10
echo job script"""


def fit(name: str, output: str, retries: int) -> int:
    args = ["--gpus", "0", "--code", str(WORK / "fit"), "--retries", str(retries)]
    args += ["--on-resume", "{checkpoint}", "--on-stall", "restart"]
    return add(name, *args, "--", "sh", "fit.sh", output, project="curves")


def resumed_runs() -> None:
    """Leaves curves of several attempts, and a failed run that a retry can continue."""
    write(WORK / "fit/fit.sh", FIT)
    printed = fit("printed-curve", "printed", retries=2)
    table = fit("table-curve", "table", retries=2)
    wait_for_status(printed, "completed")
    wait_for_status(table, "completed")
    api(f"/api/queue/{printed}", {"tags": ["final"], "notes": "three attempts"}, "PATCH")

    unfinished = fit("unfinished-curve", "printed", retries=0)
    wait_for_status(unfinished, "failed")
    cvlab("retry", str(unfinished), "--cpus", "1", "--memory", "1GiB")
    wait_for_status(unfinished, "failed")
    cvlab("project", "set", "curves", "--metric", "val_acc", "--on-resume", "none")
    clear_strikes()


def read_by_a_rule() -> None:
    rule = "Round {epoch} reached {val/quality}"
    script = "echo Round 1 reached 0.25; echo Round 2 reached 0.75"
    ruled = add("ruled", "--gpus", "0", "--no-code", "--", "sh", "-c", script, project="rules")
    wait_for_status(ruled, "completed")
    cvlab("project", "set", "rules", "--read", rule, "--metric", "val/quality")
    api("/api/projects/rules", {"notes": "read by a rule"}, "PATCH")
    wait_for("the rule", lambda: "val/quality" in api(f"/api/queue/{ruled}")["metrics"])


def run_a_job_script() -> None:
    write(WORK / "slurm/job.sh", JOB_SCRIPT)
    args = ["--gpus", "0", "--code", str(WORK / "slurm"), "--sbatch", str(WORK / "slurm/job.sh")]
    wait_for_status(add("job-script", *args, project="scripts"), "completed")


def replace_a_dataset() -> None:
    """Leaves a held run whose dataset was replaced with its second version."""
    write("/srv/revised/train/1.txt", "first sample")
    cvlab("dataset", "add", "revised", "/srv/revised", "--lab")
    args = ["--hold", "--gpus", "0", "--no-code", "--dataset", "revised"]
    held = add("dataset-replaced", *args, "--", "cat", "data/revised/train/1.txt")
    write("/srv/revised/train/1.txt", "revised sample")
    cvlab("dataset", "update", "revised")
    cvlab("retry", str(held), "--dataset", "revised")


def transfer_a_project() -> None:
    token = cvlab("token", "create", "--user", "leaver", "--role", "member").strip()
    cvlab("readers", "inherited", "--private", CVLAB_TOKEN=token)
    cvlab("user", "remove", "leaver", "--give-to", "ana", "--yes")


def import_a_run() -> None:
    """Deletes the files of a run, and gets them back from an export as a new run."""
    script = "echo Epoch 1 val_acc: 0.5; echo weights > $CVLAB_RUN_DIR/model.pt"
    deleted = add("deleted", "--gpus", "0", "--no-code", "--", "sh", "-c", script, project="gone")
    wait_for_status(deleted, "completed")
    api(f"/api/queue/{deleted}", {"tags": ["exported"], "notes": "it comes back"}, "PATCH")
    cvlab("project", "export", "gone", "-o", str(EXPORT))
    cvlab("delete", str(deleted), "--yes")
    cvlab("project", "import", str(EXPORT), "--project", "imported")
    shutil.rmtree(EXPORT)


def history_of_version_18() -> None:
    """Uses the features that version 17 lacks."""
    cvlab("scheduling", "--avoid-outside", "on")
    resumed_runs()
    read_by_a_rule()
    run_a_job_script()
    replace_a_dataset()
    transfer_a_project()
    import_a_run()


def curves(experiments: list[dict[str, Any]]) -> dict[int, str]:
    """Returns the curves of the experiments that have any, as CSV."""
    return {e["id"]: cvlab("metrics", str(e["id"]), "--csv") for e in experiments if e["metrics"]}


def prometheus_families() -> dict[str, Any]:
    """Returns the type of each Prometheus metric, and the labels of its samples."""
    text = fetch("/metrics").decode()
    families = {}
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)$", text, re.MULTILINE):
        samples = "".join(re.findall(rf"^{name}\{{.*", text, re.MULTILINE))
        labels = sorted(set(re.findall(r'[{,](\w+)="', samples)))
        families[name] = {"type": kind, "labels": labels}
    return families


def export() -> None:
    """Writes an export of all projects to EXPORT."""
    cvlab("project", "export", "--all", "-o", str(EXPORT))
