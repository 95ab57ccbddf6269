"""Makes the runs, datasets and environment that releasedruns_test.go finds by their names."""

import hashlib
import json
import os
import shutil
import signal
import subprocess
import time
import urllib.parse
from pathlib import Path
from typing import Any

from releasednode import (
    ENV,
    HOST,
    PROGRAM,
    WORK,
    api,
    cvlab,
    fetch,
    node_states,
    run,
    submit,
    wait_for,
    write,
)

PEER = "lab-1"
PEER_DATA = "/var/lib/cvlab-peer"

# Each argument is the script of one attempt. Later attempts only report what they have found.
TRAIN = r"""set -e
# A pickled tuple, whose truncation is provable, of more than one chunk.
state() { printf '\200\004(B\300\047\011\000'; yes "epoch $1" | head -c 600000; printf t.; }
load() {
    for epoch in 1 2 3; do
        if state $epoch | cmp -s - "$1"; then echo "epoch $epoch"; return; fi
    done
    echo nothing
}
save() { mkdir -p out; state $1 > out/last.pt; echo "saved epoch $1"; }
publish() { (cd "$CVLAB_CKPT_DIR"; state $1 > .new; mv .new epoch$1.pt); }
scatter() {
    mkdir -p out/empty; ln -s last.pt out/link.pt
    : > out/blank; echo 결과 > 'out/첫 결과'; head -c 2000 /dev/urandom > out/noise
    echo 'echo executable' > out/tool; chmod +x out/tool
}
# The first sleep leaves time for a restore point.
tear() { sleep 10; exec 3> out/last.pt; state $1 | head -c 1000 >&3; echo torn; sleep $2; }

if [ "$CVLAB_ATTEMPT" -le $# ]; then
    shift $((CVLAB_ATTEMPT - 1))
    eval "$1"
elif [ -n "$CVLAB_RESUME_FROM" ]; then
    echo "loaded published $(load "$CVLAB_RESUME_FROM")"
else
    echo "loaded $(load out/last.pt)"
    if [ -e out/tool ]; then
        echo $(LC_ALL=C ls out), $(out/tool), link to $(readlink out/link.pt)
        echo "previous $(load "$CVLAB_PREVIOUS_DIR/out/last.pt")"
    fi
fi"""


def add(name: str, *args: str, project: str = "files", **env: str) -> int:
    added = cvlab("run", "--json", "--project", project, "--name", name, *args, **env)
    return json.loads(added)["experiments"][0]["id"]


def train(name: str, *scripts: str, flags: tuple[str, ...] = ("--gpus", "0")) -> int:
    flags += ("--code", str(WORK / "trainer"), "--retries", str(len(scripts) - 1))
    return add(name, *flags, "--", "sh", "train.sh", *scripts)


def wait_for_status(experiment: int, status: str) -> None:
    path = f"/api/queue/{experiment}"
    wait_for(f"{path} to be {status}", lambda: api(path)["status"] == status)


def wait_for_output(experiment: int, text: str) -> None:
    wait_for("a start", lambda: api(f"/api/queue/{experiment}")["started_at"])
    wait_for(text, lambda: text in cvlab("logs", str(experiment)))


def failed_runs(prefix: str) -> None:
    """Leaves failed runs that a retry can continue, on the only node that is not drained."""
    several = ("save 1; scatter; exit 1", "save 2; rm out/noise; exit 1", "save 3; exit 1")
    for experiment in (
        train(prefix + "retried", *several),
        train(prefix + "torn", "save 1; tear 2 1; kill -9 $$"),
        train(prefix + "published", "publish 1; sleep 3; publish 2; sleep 3; exit 1"),
    ):
        wait_for_status(experiment, "failed")


def clear_strikes() -> None:
    """Keeps the failed runs from being requeued when another machine appears."""
    cvlab("drain", HOST, "--yes")
    cvlab("resume", HOST)


def add_dataset(name: str, node: str) -> None:
    write(f"/srv/{name}/train/1.txt", f"{name} sample")
    cvlab("dataset", "add", name, f"/srv/{name}", "--node", node, "--lab")


def lose_a_machine() -> None:
    """Leaves runs and a dataset of which only the copies exist."""
    write(WORK / "join-token", cvlab("token", "create", "--join").strip())
    # Its jobs die with the PID namespace, whose new /proc needs the fixed identity too.
    enter = 'for f in $(find /run/proc -type f); do mount -n --bind $f ${f#/run}; done; "$@"'
    argv = ["unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", enter, "sh"]
    argv += [PROGRAM, "join", "127.0.0.1"]
    argv += ["--token-file", "join-token", "--data", PEER_DATA, "--name", PEER, "--any-filesystem"]
    argv += ["--http", "127.0.0.1:8100", "--mesh", "127.0.0.1:8101", "--gossip", "127.0.0.1:8102"]
    peer = subprocess.Popen([*argv, "--cpu-slots", "4"], env=ENV, stdout=subprocess.DEVNULL)
    wait_for("the peer", lambda: node_states().get(PEER) == "active")
    wait_for("its secrets", lambda: all(s["machines"] == 2 for s in api("/api/secrets")["secrets"]))
    add_dataset("copied", PEER)
    # A node copies nothing if it has the same directory, and the peer has its own mounts.
    run("mount", "-n", "-t", "tmpfs", "none", "/srv/copied")
    cvlab("dataset", "pin", "copied", HOST)

    cvlab("drain", HOST, "--yes")
    lost = train("copy-lost", "save 1; tear 2 600")
    failed_runs("copy-")
    wait_for_output(lost, "torn")
    time.sleep(10)  # no response tells whether a running job's copy is current
    peer.kill()
    peer.wait()
    cvlab("remove", PEER, "--it-is-off")
    wait_for_status(lost, "pending")
    cvlab("cancel", str(lost))
    cvlab("resume", HOST)


def snapshot_an_environment() -> None:
    """Uses conda's layout, because the snapshot of a venv would contain this machine's Python."""
    prefix = Path("/srv/envs/vision")
    write(prefix / "conda-meta/history", "")
    write(prefix / "lib/package.txt", "package of the snapshot")
    write(prefix / "bin/trainer", f"#!/bin/sh\ncat {prefix}/lib/package.txt data/*/train/1.txt")
    (prefix / "bin/trainer").chmod(0o755)
    active = {"CONDA_PREFIX": str(prefix), "PATH": f"{prefix}/bin:{ENV['PATH']}"}
    args = ["--gpus", "0", "--dataset", "copied", "--dataset", "original", "--", "trainer"]
    wait_for_status(add("inputs-used", *args, **active), "completed")
    add("inputs-held", "--hold", *args, **active)
    shutil.rmtree(prefix)


def pause_a_run() -> None:
    """Leaves a paused run, and the node drained so that the run does not continue."""
    cvlab("scheduling", "--time-slicing", "on", "--min-slice", "1s")
    script = "trap 'save 2' USR1; save 1; while :; do sleep 0.1 || :; done"
    flags = ("--gpus", "2", "--launcher", "none", "--resumable", "--priority", "low")
    paused = train("paused", script, flags=(*flags, "--device", HOST))
    wait_for_output(paused, "saved epoch 1")
    time.sleep(10)  # otherwise the first save could count for the pause
    short = submit("sleep 5", name="short", project="files", priority="high")
    wait_for("a start", lambda: api(f"/api/queue/{short}")["started_at"])
    cvlab("drain", HOST, "--yes")
    wait_for_status(short, "completed")
    wait_for("the pause", lambda: api(f"/api/queue/{paused}").get("paused"))


def history_of_version_17() -> list[str]:
    """Uses the features that version 11 lacks, and returns the routes that show them."""
    write(WORK / "trainer/train.sh", TRAIN)
    lose_a_machine()
    failed_runs("")
    clear_strikes()
    add_dataset("original", HOST)
    snapshot_an_environment()
    pause_a_run()
    failed = api("/api/queue?project=files&status=failed")["experiments"]
    return [f"/api/queue/{e['id']}/checkpoints" for e in failed if "published" in e["name"]]


def cut_power(node: subprocess.Popen[bytes]) -> None:
    """Kills the node and a job in the middle of a save, so the next binary must undo that save."""
    cvlab("resume", HOST)
    wait_for_output(train("power-cut", "save 1; tear 2 600"), "torn")
    node.kill()
    node.wait()
    # The node's orphans, the supervisors, are now children of this process. Their jobs die too.
    for stat in Path("/proc").glob("[0-9]*/stat"):
        if int(stat.read_text().rpartition(")")[2].split()[1]) == os.getpid():
            os.kill(int(stat.parent.name), signal.SIGKILL)


def attempt_files(experiment: int, attempt: int) -> dict[str, Any]:
    """Returns the SHA-256 of each file of an attempt, and the target of each link."""
    route, query = f"/api/queue/{experiment}/files", f"?attempt={attempt}"
    files = {}
    for f in api(route + query)["files"]:
        if "link" in f:
            files[f["path"]] = "link to " + f["link"]
        else:
            content = fetch(f"{route}/{urllib.parse.quote(f['path'])}{query}")
            files[f["path"]] = hashlib.sha256(content).hexdigest()
    return {"experiment": experiment, "attempt": attempt, "files": files}
