"""Starts and queries a released node, inside the namespaces of genreleased.py."""

import json
import subprocess
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

# fixtures_test.go checks the names of the variables.
ENV = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8"}
HOST = "lab-0"
PROGRAM = "/usr/local/bin/cvlab"
DATA = Path("/var/lib/cvlab")
WORK = Path("/var/work")


def run(*argv: str | Path, **options: Any) -> str:
    return subprocess.run(argv, check=True, text=True, stdout=subprocess.PIPE, **options).stdout


def write(path: str | Path, text: str) -> None:
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text + "\n")


def cvlab(*args: str, stdin: str = "", **env: str) -> str:
    return run(PROGRAM, *args, env=ENV | {"CVLAB_DATA_DIR": str(DATA)} | env, input=stdin)


def api(path: str, body: Any = None, method: str | None = None, token: str = "") -> Any:
    return json.loads(fetch(path, body, method, token))


def fetch(path: str, body: Any = None, method: str | None = None, token: str = "") -> bytes:
    token = token or (DATA / "token").read_text().strip()
    request = urllib.request.Request(
        "http://127.0.0.1:8000" + path,
        data=None if body is None else json.dumps(body).encode(),
        headers={"Authorization": "Bearer " + token, "Content-Type": "application/json"},
        method=method,
    )
    with urllib.request.urlopen(request, timeout=60) as response:
        return response.read()


def wait_for(what: str, condition: Callable[[], Any]) -> None:
    deadline, error = time.monotonic() + 180, None
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError as e:  # the node is starting
            error = e
        time.sleep(0.05)
    raise TimeoutError(f"waiting for {what}") from error


def node_states() -> dict[str, str]:
    return {d["name"]: d["state"] for d in api("/api/devices")["devices"]}


def start_node() -> subprocess.Popen[bytes]:
    argv = [PROGRAM, "up", "--data", str(DATA), "--cluster-name", "lab", "--any-filesystem"]
    argv += ["--sim-gpus", "2", "--cpu-slots", "2", "--advertise", "127.0.0.1"]
    node = subprocess.Popen(argv, env=ENV, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    wait_for("the node", lambda: node_states().get(HOST) in ("active", "draining", "drained"))
    return node


def submit(script: str = "", token: str = "", **request: Any) -> int:
    """Submits a shell script or a config, and returns the ID of the last experiment."""
    if script:
        request["command"] = ["sh", "-c", script]
    return api("/api/queue/add", request, token=token)["experiments"][-1]["id"]
