#!/usr/bin/python3 -B
"""Generates the fixtures in testdata/released by running the released programs.

Usage, as root in a full clone:

    cmd/cvlab/testdata/genreleased.py VERSION [--program FILE]

The release of that state version is built from git history, unless --program names a build of it.
It runs with an empty environment in namespaces that have a fixed host name, machine ID, boot ID,
MAC address, user database, Python packages and file system layout, so the fixtures do not describe
this machine.
"""

import argparse
import concurrent.futures
import gzip
import http.server
import json
import os
import re
import signal
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

import releasedresults
import releasedruns
import releasedtrainings
from releasednode import (
    DATA,
    ENV,
    HOST,
    PROGRAM,
    WORK,
    api,
    cvlab,
    run,
    start_node,
    submit,
    wait_for,
    write,
)

# The commit of each release, by its state version.
RELEASES = {1: "c9d313b", 11: "e41a3922", 17: "636ba69a", 18: "b8f37b99", 19: "23094862"}

# fixtures_test.go checks the two IDs.
MACHINE_ID = "0123456789abcdef0123456789abcdef"
BOOT_ID = "00000000-0000-4000-8000-000000000001"
FILES = {
    "/etc/machine-id": MACHINE_ID,
    "/etc/hostname": HOST,
    "/etc/hosts": f"127.0.0.1 localhost {HOST}",
    "/etc/passwd": "root:x:0:0::/var/empty:/bin/sh",
    "/etc/group": "root:x:0:",
    "/usr/lib/python3/dist-packages/example-1.0.dist-info/METADATA": "Name: example\nVersion: 1.0",
    "/sys/class/net/eth0/address": "02:00:00:00:00:01",
    "/sys/class/net/eth0/device": "",
    "/sys/class/dmi/id/product_uuid": "00000000-0000-4000-8000-000000000002",
}
PROC_FILES = {
    "/proc/sys/kernel/random/boot_id": BOOT_ID,
    "/proc/cpuinfo": "processor\t: 0\nmodel name\t: Example CPU\n",
    "/proc/meminfo": "MemTotal: 67108864 kB\nMemFree: 60000000 kB\nMemAvailable: 60000000 kB",
}
PROVIDER_PORT = 9000
# Copying files to the archive and measuring them continue for a while after a run has ended.
SETTLE_SECONDS = 15

SWEEP = """project: sweep
lr: [0.1, 0.01, 0.001]
cvlab:
  command: |
    echo lr={lr}
    printf 'step,val_acc\\n1,0.5\\n2,{lr}\\n' > $CVLAB_RUN_DIR/m.csv
    echo state > $CVLAB_CKPT_DIR/a.part; mv $CVLAB_CKPT_DIR/a.part $CVLAB_CKPT_DIR/a.pt
    sleep 12
"""
SEARCH = """project: search
cvlab:
  command: printf 'step,acc\\n1,{lr}\\n' > $CVLAB_RUN_DIR/m.csv
  search: {trials: 2, metric: acc, ranges: {lr: {min: 0.001, max: 0.1, log: true}}}
"""


def write_json(path: Path, value: Any) -> None:
    write(path, json.dumps(value, indent=1, ensure_ascii=False))


def check_out(commit: str, source: Path) -> None:
    root = run("git", "rev-parse", "--show-toplevel", cwd=Path(__file__).parent).strip()
    run("git", "clone", "--quiet", "--shared", "--no-checkout", root, source)
    run("git", "checkout", "--quiet", commit, cwd=source)


def build(source: Path, program: Path) -> Path:
    run("go", "build", "-trimpath", "-o", program, "./cmd/cvlab", cwd=source)
    return program


def assume_identity(program: Path, out: Path) -> Path:
    """Replaces the machine's identity in the new namespaces, and returns the new path of out."""
    binary = program.read_bytes()
    os.umask(0o022)
    run("ip", "link", "set", "lo", "up")
    run("hostname", HOST)
    run("mount", "--bind", out, "/mnt")
    for path in ("/var", "/tmp", "/run", "/home", "/root", "/srv", "/usr/local", "/sys", "/etc"):
        run("mount", "-n", "-t", "tmpfs", "-o", "size=100g,mode=755", "none", path)
    os.chmod("/tmp", 0o1777)
    for packages in Path("/usr/lib").glob("python3*/*-packages"):  # a run records their list
        run("mount", "-n", "-t", "tmpfs", "none", packages)
    for path, text in FILES.items():
        write(path, text)
    for path, text in PROC_FILES.items():
        write("/run" + path, text)
        run("mount", "-n", "--bind", "/run" + path, path)
    for path in (Path(PROGRAM).parent, DATA, WORK, Path("/var/empty")):
        path.mkdir(parents=True)
    Path(PROGRAM).write_bytes(binary)
    os.chmod(PROGRAM, 0o755)
    os.chdir(WORK)
    return Path("/mnt")


def wait_until_idle() -> None:
    """Waits until nothing runs, and only the experiment that follows a held one is pending."""

    def idle() -> bool:
        counts = api("/api/queue")["counts"]
        return counts.get("pending", 0) == 1 and not counts.get("running")

    wait_for("the experiments to end", idle)


def history_of_version_1() -> None:
    tokens = {
        user: cvlab("token", "create", "--user", user, "--role", role).strip()
        for user, role in (("ana", "member"), ("vera", "viewer"), ("adam", "admin"))
    }
    cvlab("token", "create", "--join")
    submit(config=SWEEP, priority="high")
    patch = {"name": "first", "tags": ["keep", "baseline"], "notes": "a note"}
    api("/api/queue/1", patch, "PATCH")
    cvlab("projects", "sweep", "--metric", "val_acc", "--goal", "max")
    submit("echo 안녕; exit 3", project="한국어")
    submit("echo once more; exit 1", retries=1, device="cpu", env={"EXAMPLE_OPTION": "1"})
    submit("echo 논문", tokens["ana"], project="thesis", name="논문", key="thesis-1")
    cvlab("run", "--time-limit", "1s", "--", "sleep", "600")
    held = submit("true", project="waits", hold=True)
    cvlab("run", "--project", "waits", "--priority", "low", "--after", str(held), "--", "true")
    cvlab("cancel", str(submit("true", name="cancelled", hold=True)))
    cvlab("release", str(submit("true", name="released", hold=True)))
    stopped = submit("sleep 600", name="stopped", device="cpu")
    wait_for("a start", lambda: api(f"/api/queue/{stopped}")["started_at"])
    cvlab("cancel", str(stopped))
    write(WORK / "code/train.sh", "# A line that compresses well.\n" * 200 + "echo trained")
    cvlab("run", "--code", str(WORK / "code"), "--", "sh", "train.sh")
    wait_until_idle()
    cvlab("rerun", "2", "--set", "lr=0.5")
    wait_until_idle()


class Provider(http.server.BaseHTTPRequestHandler):
    """Serves the discovery document that "cluster sign-in set" checks."""

    issuer = f"http://127.0.0.1:{PROVIDER_PORT}"

    def do_GET(self) -> None:
        paths = {"issuer": "", "authorization_endpoint": "/auth", "token_endpoint": "/token"}
        document = {
            key: self.issuer + path for key, path in (paths | {"jwks_uri": "/keys"}).items()
        }
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())


def history_of_version_11() -> list[str]:
    """Uses the features that version 1 lacks, and returns the routes that show them."""
    cvlab("secret", "set", "EXAMPLE_KEY", "--project", "sweep", stdin="example project secret")
    cvlab("secret", "set", "EXAMPLE_TOKEN", stdin="example user secret")
    cvlab("limit", "set", "--everyone", "--gpus", "4", "--waiting", "200")
    cvlab("limit", "set", "--user", "ana", "--gpus", "8", "--disk", "500GB", "--urgent", "yes")
    cvlab("limit", "set", "--project", "sweep", "--gpus", "2")
    cvlab("readers", "thesis", "--private", "--add", "vera")
    cvlab("scheduling", "--order", "shortest", "--packing", "on")
    cvlab("run", "--no-code", "--name", "shares", "--gpu-memory", "2GiB", "--", "sleep", "2")
    submit(config=SEARCH)
    wait_for("the search", lambda: api("/api/queue?project=search")["counts"].get("completed") == 2)
    wait_until_idle()
    year = time.gmtime().tm_year + 4  # a reservation ends within five years
    for day, purpose in ((f"{year}-06-01", "--for=ana"), (f"{year}-07-01", "--maintenance")):
        cvlab("reserve", HOST, "--from", day + " 09:00", "--to", day + " 18:00", purpose)
    write(WORK / "report.md", "# Week 1\n\n첫 결과\n\n```table\nproject: sweep\n```")
    cvlab("report", "save", "report.md")
    cvlab("view", "save", "Failed", "/queue?state=failed")
    mail = ["--mail-server", "smtp://cvlab:example-password@127.0.0.1:587"]
    mail += ["--mail-from", "cvlab@uni.example", "--address", "https://lab.uni.example:8000"]
    cvlab("notify", "delivery", *mail)
    # Nothing fails in this project, so a test that opens the fixture sends no mail.
    cvlab("notify", "add", "ana@uni.example", "--on", "failed", "--project", "waits")

    with http.server.HTTPServer(("127.0.0.1", PROVIDER_PORT), Provider) as provider:
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        client = ["--client-id", "cvlab", "--client-secret-file", "-"]
        client += ["--admit", "@uni.example=member"]
        cvlab("cluster", "sign-in", "set", Provider.issuer, *client, stdin="example client secret")
        provider.shutdown()
    cvlab("user", "sign-in", "ana", "ana.kim@uni.example")

    # Concurrent submissions share a log entry, which is compressed if they are alike.
    config = "project: grouped\ncvlab:\n  command: 'true'\n" + "# An option and its value.\n" * 40
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda i: submit(config=config, hold=True, key=f"grouped-{i}"), range(32)))

    routes = "secrets limits readers scheduling reports reports/1 views notifications"
    routes += " cluster/identity-provider usage?month=" + time.strftime("%Y-%m", time.gmtime())
    return ["/api/" + route for route in routes.split()]


def with_files(experiments: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [e for e in experiments if e["attempts"] and not e.get("files_deleted")]


def responses(routes: list[str]) -> dict[str, Any]:
    total = sum(api("/api/queue")["counts"].values())
    experiments = [api(f"/api/queue/{i + 1}") for i in range(total)]
    return {
        "experiments": experiments,
        "projects": api("/api/projects"),
        "users": api("/api/users"),
        "log": {e["id"]: cvlab("logs", str(e["id"])) for e in with_files(experiments)},
        "metrics": api("/api/queue/1/metrics"),
        "files": api("/api/queue/1/files"),
        "more": {route: api(route) for route in routes},
    }


def commands(path: tuple[str, ...] = ()) -> dict[str, list[str]]:
    """Returns the long flags of a command and of all commands below it, according to --help."""
    text = cvlab(*path, "--help")
    usage = text.rpartition("Usage:\n")[2]
    above, *flags = re.split(r"\n(?:\w[\w ]* f|F)lags:\n", usage, maxsplit=1)
    pattern = r"^ {2,6}(?:-\w, )?--([\w-]+)"
    found = {" ".join(path): sorted({"help", *re.findall(pattern, "".join(flags), re.MULTILINE)})}
    names = re.findall(r"^  ([a-z][\w-]*) ", above, re.MULTILINE)
    if not path:  # the root's help lists only some commands
        found[""] = sorted(re.findall(r"^--([\w-]+)\t", cvlab("__complete", "--"), re.MULTILINE))
        names = re.findall(r"^([a-z][\w-]*)\t", cvlab("__complete", ""), re.MULTILINE)
    for name in names:
        if name in ("cvlab", "example", "help"):  # the last two parse their own arguments
            continue
        if cvlab(*path, name, "--help") != text:  # otherwise the word is not a command
            found |= commands((*path, name))
    return found


def pack(archive: Path, directory: Path = DATA, name: str = "data") -> None:
    def keep(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        return None if member.name == "data/reserve" else member  # 128 MiB of padding

    with (
        gzip.GzipFile(archive, "wb", mtime=0) as file,
        tarfile.open(fileobj=file, mode="w", format=tarfile.PAX_FORMAT) as tar,
    ):
        tar.add(directory, name, filter=keep)


def record_data(node: subprocess.Popen[bytes], version: int, routes: list[str], out: Path) -> None:
    """Records the node's responses and a backup, stops it, and packs its data directory."""
    holds = responses(routes)
    if version >= 17:
        holds["datasets"] = api("/api/datasets")
        holds["attempts"] = [
            releasedruns.attempt_files(e["id"], a["number"])
            for e in with_files(holds["experiments"])
            for a in e["attempts"]
        ]
    if version >= 18:
        holds["curves"] = releasedresults.curves(with_files(holds["experiments"]))
    if version == max(RELEASES):
        holds["prometheus"] = releasedresults.prometheus_families()
    write_json(out / "holds.json", holds)
    cvlab("backup", str(WORK / "state.backup"))
    (out / "state.backup").write_bytes((WORK / "state.backup").read_bytes())
    node.send_signal(signal.SIGTERM)
    node.wait()
    pack(out / "data.tar.gz")


def age() -> None:
    """Makes the node take a snapshot of its state, and changes that state afterwards."""
    snapshots = DATA / "raft/snapshots"
    if any(snapshots.iterdir()):
        raise RuntimeError("data.tar.gz has a snapshot, so no fixture would replay the whole log")
    # A node takes a snapshot once its log amounts to 1,500 small entries.
    for i in range(1500):
        api("/api/queue/1", {"notes": f"note {i}"}, "PATCH")
    wait_for("a snapshot", lambda: any(s.suffix != ".tmp" for s in snapshots.iterdir()))

    # released_test.go looks for this name.
    last = submit("echo last", name="only-in-the-log-tail", device="cpu")
    api("/api/queue/1", {"notes": "changed after the snapshot"}, "PATCH")
    cvlab("resume", HOST)
    releasedruns.wait_for_status(last, "completed")
    wait_until_idle()  # the paused run of the snapshot has continued


def generate(version: int, out: Path) -> None:
    node = start_node()
    history_of_version_1()
    routes: list[str] = []
    if version >= 11:
        routes = history_of_version_11()
    if version == 11:  # the only release with a journal
        last = [submit("true", name=f"only-in-the-journal-{i}", hold=True) for i in range(3)][-1]
        node.kill()
        node.wait()
        if b"only-in-the-journal" in (DATA / "raft/raft.db").read_bytes():
            raise RuntimeError("the node emptied its journal before it was killed: run this again")
        pack(out / "killed.tar.gz")
        node = start_node()
        api(f"/api/queue/{last}")
    if version >= 18:  # first, because the history of version 17 leaves the node drained
        releasedresults.history_of_version_18()
    if version >= 19:
        releasedtrainings.history_of_version_19()
    if version >= 17:
        routes += releasedruns.history_of_version_17()
    time.sleep(SETTLE_SECONDS)
    if version >= 18:
        releasedresults.export()
        pack(out / "export.tar.gz", releasedresults.EXPORT, "export")
    if version == max(RELEASES):
        (out / "openapi.json").write_text(cvlab("openapi"))
        write_json(out / "commands.json", dict(sorted(commands().items())))
    record_data(node, version, routes, out)
    if version >= 19:
        node = start_node()
        age()
        time.sleep(SETTLE_SECONDS)
        record_data(node, version, routes, WORK / "aged")
        pack(out / "aged.tar.gz", WORK / "aged", "aged")
    if version >= 17:
        releasedruns.cut_power(start_node())
        pack(out / "killed.tar.gz")


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("version", type=int, choices=RELEASES)
    parser.add_argument("--program", type=Path, help="a build of the release")
    args = parser.parse_args()
    script = Path(__file__).resolve()
    out = script.parent / "released" / str(args.version)
    if os.getpid() == 1 and os.environ == ENV:  # started below
        generate(args.version, assume_identity(args.program, out))
        return
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch:
        source = Path(scratch, "source")
        check_out(RELEASES[args.version], source)
        program = args.program or build(source, Path(scratch, "cvlab"))
        unshare = ["unshare", "--mount", "--uts", "--net", "--ipc", "--pid", "--mount-proc"]
        unshare += ["--kill-child", "/usr/bin/python3", "-B", str(script), str(args.version)]
        unshare += ["--program", str(program.resolve())]
        sys.exit(subprocess.run(unshare, env=ENV, check=False).returncode)


if __name__ == "__main__":
    main()
