"""Makes the continued runs, trainings and evaluations of state version 19."""

import json

from releasednode import WORK, api, cvlab, wait_for, write
from releasedresults import fit
from releasedruns import add, clear_strikes, wait_for_status

# The best epoch is neither the first nor the last.
SAVES = """epoch=0
for acc in 0.5 0.75 0.25; do
    epoch=$((epoch + 1))
    echo "Epoch $epoch/3 val_acc: $acc"
    echo "weights of epoch $epoch" > epoch_$epoch.pt
    if [ $epoch = 2 ]; then cp epoch_2.pt best.pt; fi
    sleep 1
done"""

SEEDS = """for seed in 1 2; do
    echo "Seed $seed"
    for epoch in 1 2 3; do echo "Epoch $epoch/3 val_acc: 0.$epoch$seed"; done
done"""


def add_script(name: str, script: str, *flags: str, project: str = "trainings") -> int:
    write(WORK / name / "run.sh", script)
    args = ["--gpus", "0", "--code", str(WORK / name), *flags]
    return add(name, *args, "--", "sh", "run.sh", project=project)


def continue_a_run() -> None:
    """Leaves a failed run with two continuations, of which one is held."""
    first = fit("first-part", "printed", retries=1)
    wait_for_status(first, "failed")
    clear_strikes()
    rerun = ("rerun", str(first), "--continue", "--json", "--name")
    wait_for_status(json.loads(cvlab(*rerun, "continued"))["experiments"][0]["id"], "completed")
    cvlab(*rerun, "continued-held", "--hold")


def evaluate_a_training() -> None:
    """Leaves an evaluation whose checkpoint was chosen, and one whose training is held."""
    for suffix, hold in (("", ()), ("-held", ("--hold",))):
        training = add_script("training" + suffix, SAVES, "--copy-within", "1h", *hold)
        model = ("--file", f"model.pt={training}:best")
        evaluation = add_script("evaluation" + suffix, "cat model.pt", *model, *hold)
        if not hold:
            wait_for_status(evaluation, "completed")


def move_and_prune_a_run() -> None:
    pruned = add_script("pruned", SAVES, project="drafts")
    wait_for_status(pruned, "completed")
    cvlab("project", "set", "trainings", "--metric", "val_acc")  # a guess deletes no checkpoints
    cvlab("move", str(pruned), "project=trainings")
    cvlab("delete", str(pruned), "--checkpoints", "--yes")


def history_of_version_19() -> None:
    """Uses the features that version 18 lacks."""
    cvlab("secret", "set", "EXAMPLE_TOKEN", stdin="example replaced secret")
    continue_a_run()
    evaluate_a_training()
    move_and_prune_a_run()
    seeds = add_script("seeds", SEEDS)
    wait_for_status(seeds, "completed")
    wait_for("two trainings", lambda: len(api(f"/api/queue/{seeds}").get("trainings", [])) == 2)
