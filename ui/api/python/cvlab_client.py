"""A single-file cvlab client for notebooks and scripts, without dependencies (Python 3.8 or newer).

    cvlab example client > cvlab_client.py       save it next to your notebook

    from cvlab_client import Lab

    lab = Lab()                                              # uses "cvlab login", or CVLAB_SERVER_URL and CVLAB_TOKEN
    run = lab.submit("python train.py --lr 0.1", gpus=1, code=".")
    run.follow()                                             # stream its output until it finishes
    run.status, run.metrics("loss")                          # 'completed', Curve(steps=[...], values=[...])
    run.download("best.pt")

    sweep = lab.sweep("python train.py --lr {lr}", {"lr": [0.1, 0.01, 0.001]}, gpus=1, code=".").wait()
    best = sweep.best("val_acc")
    best.params["lr"], best.result.values                    # all metrics at the step of the best val_acc

    import pandas, matplotlib.pyplot as plt
    pandas.DataFrame(sweep.table(values="result"))
    plt.plot(*best.metrics("val_acc"))

If a machine goes down, the client fails over to the next one. Submissions are idempotent, so a
retried request never creates a second run.
"""

from __future__ import annotations

import base64
import hashlib
import http.client
import json
import os
import re
import shlex
import shutil
import socket
import ssl
import subprocess
import sys
import time
import uuid
import warnings
from datetime import datetime, timezone
from pathlib import Path
from typing import (
    Any,
    Dict,
    Iterator,
    List,
    Mapping,
    NamedTuple,
    Optional,
    Sequence,
    Tuple,
    Union,
    overload,
)
from urllib.parse import quote, urlencode, urlsplit

__all__ = ["Lab", "Run", "Sweep", "Curve", "Estimate", "File", "Result", "Refused", "Unreachable"]

ENDED = ("completed", "failed", "cancelled")


class Refused(Exception):
    """The server rejected a request: status is the HTTP status, detail the cause, hint the next step."""

    def __init__(self, status: int, problem: Mapping[str, Any]) -> None:
        self.status = status
        self.detail = str(problem.get("detail") or problem.get("title") or f"HTTP {status}")
        self.hint = str(problem.get("hint") or "")
        places = [f"line {p['line']}: {p['message']}" for p in problem.get("errors") or [] if p.get("line")]
        super().__init__("\n".join([self.detail, *places] + ([self.hint] if self.hint else [])))


class Unreachable(ConnectionError):
    """No machine of the lab responds."""


class Curve(NamedTuple):
    """One metric over the steps of a run; plt.plot(*curve) draws it. Missing values are nan."""

    steps: List[float]
    values: List[float]


class Estimate(NamedTuple):
    """An expected time and its range, in UTC. A bound is None if it is unknown."""

    at: datetime
    earliest: Optional[datetime]
    latest: Optional[datetime]
    basis: str


class File(NamedTuple):
    """A file that a run has written."""

    path: str
    size: int
    modified_at: str


class Result(NamedTuple):
    """A run's metrics at the step where metric is best. Unknown numbers are nan."""

    metric: str
    goal: str
    value: float
    step: float
    epoch: float
    values: Dict[str, float]  # omits the metrics that were not measured at that step
    final: List[str]  # the values that were instead measured once, after training
    partial: bool  # the run's curves could not be read, so values holds only the goal
    diverged: bool
    failed: bool


class Run:
    """One experiment. It caches the last response; refresh() reloads it."""

    def __init__(self, lab: "Lab", data: Dict[str, Any], result: Optional[Result] = None) -> None:
        self.lab, self._result = lab, result
        self.data = data
        """All fields of GET /api/queue/ID."""

    id = property(lambda self: int(self.data["id"]), doc="The experiment ID.")
    name = property(lambda self: str(self.data["name"]))
    project = property(lambda self: str(self.data["project"]))
    status = property(lambda self: str(self.data["status"]), doc="pending, running, held, completed, failed or cancelled.")
    message = property(lambda self: str((self.data.get("paused") or self.data).get("reason") or self.data["message"]), doc="Why it is pending or paused, or how it finished.")
    tags = property(lambda self: list(self.data["tags"]))
    params = property(lambda self: dict(self.data["params"]), doc="The run's values for the keys that its sweep varies.")
    ended = property(lambda self: self.status in ENDED, doc="Whether the run has reached a final status.")
    stalled = property(lambda self: any(c["type"] == "stalled" for c in self.data.get("conditions", ())), doc="Whether the run has stopped making progress.")
    _path = property(lambda self: f"/api/queue/{self.id}")
    _names = property(lambda self: [name for name, v in self.data["metrics"].items() if "alias_of" not in v])

    @property
    def paused(self) -> bool:
        """Whether time-slicing has paused the run. Its status is then pending."""
        return bool(self.data.get("paused"))

    @property
    def expected_start(self) -> Optional[Estimate]:
        """When a pending run starts or a paused one continues, or None if unknown."""
        return _estimate(self.data.get("expected_start"))

    @property
    def expected_end(self) -> Optional[Estimate]:
        """When a running run ends, or None if unknown or if it has overrun its forecast."""
        return _estimate(self.data.get("expected_end"))

    @property
    def resumable(self) -> bool:
        """Whether time-slicing may pause the run. data["resumable"]["reason"] explains why."""
        if "attempts" not in self.data:  # a list omits it
            self.refresh()
        return bool((self.data.get("resumable") or {}).get("value"))

    @property
    def result(self) -> Optional[Result]:
        """The metrics at the goal's best step, or None. For a run from Sweep.best, that call's goal."""
        if not self._result and (self.data.get("result") or {}).get("partial"):  # a list reads no curves
            self.refresh()
        return self._result or _result(self.data.get("result"))

    @property
    def resources(self) -> List[Dict[str, Any]]:
        """The newest attempt's own CPU, memory and I/O with their peaks, one dict per machine."""
        if "attempts" not in self.data:  # a list has none
            self.refresh()
        parts = [part for a in self.data["attempts"][-1:] for part in a["parts"] or [a]]
        return [{"node": part["node"], **part["resources"]} for part in parts if part.get("resources")]

    def __repr__(self) -> str:
        return f"<run {self.id} {self.name!r}: {'stalled' if self.stalled else 'paused' if self.paused else self.status}{', ' + self.message if self.message else ''}>"

    def refresh(self) -> "Run":
        """Reloads the run."""
        self.data = self.lab.request("GET", self._path)
        return self

    def wait(self, timeout: Optional[float] = None) -> "Run":
        """Waits until the run finishes, including retries and pauses. Raises TimeoutError after timeout seconds."""
        self.data = self.lab._wait(self._path, {}, lambda now: now["status"] in ENDED, timeout)
        return self

    def follow(self, file: Any = None) -> "Run":
        """Streams the run's output until it finishes."""
        out = file or sys.stdout
        for name, data in self.lab._stream(self._path + "/logs", {}):
            if name == "log":
                out.write(data["data"])
                out.flush()
            elif name == "note":
                print(data["sentence"], file=out)
            elif name == "end":
                break
        return self.refresh()

    def logs(self, tail: Optional[int] = None) -> str:
        """Returns the output so far, or only its last tail lines."""
        return self.lab._read("GET", self._path + "/logs", {"tail": tail}).decode("utf-8", "replace")

    def why(self) -> str:
        """Explains in one sentence why the run is pending or paused, that it is stalled, or how it finished."""
        why = self.lab.request("GET", self._path + "/why")
        if why.get("paused"):
            return str(why["paused"]["reason"])
        stalls = [c["message"] for c in why.get("conditions", ()) if c["type"] == "stalled"]
        return str(stalls[0] if stalls else why["sentence"])

    def stacks(self, attempt: Optional[int] = None) -> Dict[str, Any]:
        """Returns the Python stacks of the run's processes, or those saved when it stalled."""
        return dict(self.lab.request("GET", self._path + "/stacks", {"attempt": attempt}))

    def exec(self, command: Union[str, Sequence[str]], *, input: str = "", rank: int = 0, timeout: float = 30) -> subprocess.CompletedProcess[str]:
        """Runs a command inside the running experiment, and returns its exit code and output.

        A string is run by sh. Each output is cut at 1 MiB. Raises subprocess.TimeoutExpired after
        timeout seconds (at most 600). The request is never repeated, since it may have had effects.
        """
        argv = ["sh", "-c", command] if isinstance(command, str) else list(command)
        body = {"command": argv, "stdin": input, "rank": rank, "timeout": timeout}
        self.refresh()  # selects a machine that responds
        with self.lab._open("POST", self._path + "/exec", body=body, timeout=timeout + 30, once=True) as response:
            done = json.load(response)
        if done["timed_out"]:
            raise subprocess.TimeoutExpired(argv, timeout, done["stdout"], done["stderr"])
        if done.get("interrupted"):
            raise ConnectionAbortedError(f"run {self.id} ended or the token was revoked while the command ran")
        if done["truncated"]:
            warnings.warn("the command's output was truncated; write it to a file and download that", stacklevel=2)
        return subprocess.CompletedProcess(argv, done["exit_code"], done["stdout"], done["stderr"])

    def like(self, **options: Any) -> "Run":
        """Queues a shell with this run's code, environment, datasets and files, for use with exec().

        Options are those of Lab.submit. Cancel the shell when you are done.
        """
        added = self.lab.request("POST", self._path + "/like", body=options)
        for problem in added.get("warnings") or []:
            warnings.warn("; ".join(filter(None, [problem["message"], problem.get("hint")])), stacklevel=2)
        return Run(self.lab, added["experiments"][0])

    def wait_started(self, timeout: Optional[float] = None) -> "Run":
        """Waits until the run has started or finished. Raises TimeoutError after timeout seconds."""
        self.data = self.lab._wait(self._path, {}, lambda now: now["status"] in ENDED or any(a["state"] == "started" for a in now["attempts"]), timeout)
        return self

    def value(self, metric: str, which: str = "last") -> float:
        """Returns the last, min or max value of a metric, or nan if there is none.

        It accepts the same names as metrics(), and warns if the run has only other metrics.
        """
        listed = self.data["metrics"]
        if metric in listed or not listed:
            return _number(listed.get(metric, {}).get(which))
        try:  # the record lists only the main metrics
            series = self.lab.request("GET", self._path + "/metrics", {"points": 0, "key": metric})["series"]
        except (Refused, ConnectionError):
            series = []
        if not series:
            warnings.warn(f"found no metric {metric!r} in run {self.id}; it has {', '.join(self._names)}", stacklevel=2)
            return float("nan")
        return _number({"last": series[0]["last"], "min": series[0]["least"], "max": series[0]["most"]}.get(which))

    @overload
    def metrics(self, name: str, points: int = ...) -> Curve: ...

    @overload
    def metrics(self, name: None = ..., points: int = ...) -> Dict[str, Curve]: ...

    def metrics(self, name: Optional[str] = None, points: int = 1000) -> Union[Curve, Dict[str, Curve]]:
        """Returns one metric's curve, or all curves by name, downsampled to the given number of points."""
        series = self.lab.request("GET", self._path + "/metrics", {"points": points, "key": name})["series"]
        curves = {s["key"]: Curve(*([_number(v) for v in s.get(axis) or []] for axis in ("steps", "values"))) for s in series}
        if name is None:
            return curves
        if name not in curves:
            raise KeyError(f"run {self.id} has no metric {name!r}; it has {', '.join(sorted(self.metrics())) or 'none yet'}")
        return curves[name]

    def files(self) -> List[File]:
        """Lists the files that the run has written, and warns about lost or unreachable ones."""
        found: List[File] = []
        query: Dict[str, Any] = {}
        while True:
            page = self.lab.request("GET", self._path + "/files", query)
            found += [File(f["path"], f["size"], f["modified_at"]) for f in page["files"] or []]
            if page.get("missing"):
                names = ", ".join(f["path"] for f in page["missing"])
                warnings.warn(f"run {self.id} lacks {names}: {page['missing_note']}", stacklevel=2)
            if not page["next"]:
                return found
            query = {"cursor": page["next"]}

    def read(self, path: str) -> bytes:
        """Returns the content of one of the run's files."""
        return self.lab._read("GET", f"{self._path}/files/{quote(path)}")

    def download(self, path: str, to: Union[str, "os.PathLike[str]", None] = None) -> Path:
        """Downloads a file to the current directory or the given path. An interrupted transfer resumes."""
        target = Path(to if to is not None else Path(path).name)
        target = target / Path(path).name if target.is_dir() else target
        part = target.with_name(target.name + ".part")
        with open(part, "wb") as out:
            self.lab._copy(f"{self._path}/files/{quote(path)}", out)
        os.replace(part, target)
        return target

    def _change(self, method: str, action: str, body: Any = None) -> "Run":
        self.lab.request(method, self._path + action, body=body)
        return self.refresh()

    def cancel(self) -> "Run":
        """Cancels the run, whether it is pending or running."""
        return self._change("POST", "/cancel")

    def retry(self, time_limit: Union[str, float, None] = None) -> "Run":
        """Requeues a failed or cancelled run, optionally with a new limit as in set_time_limit."""
        return self._change("POST", "/retry", None if time_limit is None else {"time_limit": time_limit})

    def set_time_limit(self, limit: Union[str, float, None]) -> "Run":
        """Changes the time limit to seconds or a text such as "12h". None or 0 removes it."""
        return self._change("PATCH", "", {"time_limit": limit or 0})

    def set_resumable(self, resumable: Optional[bool]) -> "Run":
        """Allows or forbids pausing the run. With None, cvlab decides from what it has observed."""
        return self._change("PATCH", "", {"resumable": "auto" if resumable is None else resumable})

    def tag(self, *tags: str) -> "Run":
        """Adds tags, preserving any that other users add concurrently."""
        return self._change("PATCH", "", {"add_tags": list(tags)})

    def untag(self, *tags: str) -> "Run":
        """Removes tags."""
        return self._change("PATCH", "", {"remove_tags": list(tags)})

    def note(self, text: str) -> "Run":
        """Replaces the run's notes."""
        return self._change("PATCH", "", {"notes": text})


class Sweep(Sequence[Run]):
    """Runs that were submitted together, ordered by ID."""

    def __init__(self, lab: "Lab", id: int) -> None:
        self.lab = lab
        self.id = id
        """The ID of the first run; cvlab queue --sweep ID lists all runs."""
        self.refresh()

    def refresh(self) -> "Sweep":
        """Reloads all runs."""
        self.runs = self.lab.runs(sweep=self.id, sort="id")
        return self

    @overload
    def __getitem__(self, i: int) -> Run: ...

    @overload
    def __getitem__(self, i: slice) -> List[Run]: ...

    def __getitem__(self, i: Union[int, slice]) -> Union[Run, List[Run]]:
        return self.runs[i]

    def __len__(self) -> int:
        return len(self.runs)

    def __repr__(self) -> str:
        statuses = [r.status for r in self.runs]
        return f"<sweep {self.id}: {', '.join(f'{statuses.count(s)} {s}' for s in dict.fromkeys(statuses))}>"

    def wait(self, timeout: Optional[float] = None) -> "Sweep":
        """Waits until all runs finish. Raises TimeoutError after timeout seconds."""
        counts = {"sweep": self.id, "limit": 1}
        self.lab._wait("/api/queue", counts, lambda now: not any(n for s, n in now["counts"].items() if s not in ENDED), timeout)
        return self.refresh()

    def _ranked(self, metric: Optional[str], goal: Optional[str]) -> Dict[str, Any]:
        """Returns the server's table of results, best run first."""
        if goal not in (None, "max", "min"):
            raise ValueError('goal is "max" or "min"')
        table: Dict[str, Any] = self.lab.request("GET", "/api/results", {"sweep": self.id, "metric": metric, "goal": goal, "limit": 10000})
        return table

    def best(self, metric: Optional[str] = None, goal: Optional[str] = None) -> Run:
        """Returns the best run by a metric, or by the sweep's own. Warns if that run has failed.

        Unless goal is "max" or "min", it follows from the name. A diverged run is never the best.
        """
        rows = self._ranked(metric, goal)["runs"]
        if not rows or rows[0]["value"] is None:
            known = ", ".join(sorted({name for row in rows for name in row["metrics"]})) or "no metrics yet"
            diverged = sum(row["outcome"] == "diverged" for row in rows)
            raise KeyError(f"no run of sweep {self.id} has a value of {metric or 'its goal'!r} ({diverged} diverged); they have {known}")
        if rows[0]["status"] == "failed":
            warnings.warn(f"run {rows[0]['id']} is the best of sweep {self.id}, but it failed", stacklevel=2)
        return Run(self.lab, self.lab.run(rows[0]["id"]).data, _result(rows[0].get("result")))

    def table(self, values: str = "last", metric: Optional[str] = None, goal: Optional[str] = None) -> List[Dict[str, Any]]:
        """Returns one row per run, with its parameters and metrics: pandas.DataFrame(sweep.table()).

        values is "last", "result" (all metrics at the step where metric is best, as in best()) or
        "best" (each metric's own best, if its name implies a direction). Those two add "diverged".
        """
        if values not in ("last", "result", "best") or (values == "last" and (metric or goal)):
            raise ValueError('values is "last", "result" or "best"; metric and goal need one of the latter two')
        if values == "last":
            return [{"id": r.id, "status": r.status, **r.params, **{name: r.value(name) for name in r._names}} for r in self.runs]
        ranked, params, rows = self._ranked(metric, goal), {r.id: r.params for r in self.refresh()}, []
        for row in sorted(ranked["runs"], key=lambda row: row["id"]):
            result, goals = _result(row["result"]), ranked["goals"] or {}
            cells = {name: _number(v[goals[name]]) for name, v in row["metrics"].items() if name in goals} if values == "best" else {}
            if values == "result" and result and not result.diverged:
                cells = {"best_step": result.step, "best_epoch": result.epoch, **result.values}
                if result.partial:
                    warnings.warn(f"run {row['id']} has only its goal's value, because its curves could not be read", stacklevel=2)
            rows.append({"id": row["id"], "status": row["status"], "diverged": bool(result and result.diverged), **params.get(row["id"], {}), **cells})
        return rows

    def extend(self, trials: int) -> "Sweep":
        """Adds trials to a search. They learn from the earlier ones and join this sweep."""
        self.lab.request("POST", f"/api/queue/{self.id}/extend", body={"trials": trials})
        return self.refresh()

    def cancel(self) -> "Sweep":
        """Cancels all unfinished runs."""
        open_ones = [r.id for r in self.refresh().runs if not r.ended]
        if open_ones:
            self.lab.request("POST", "/api/queue/bulk", body={"action": "cancel", "ids": open_ones})
        return self.refresh()


class Lab:
    """A connection to the machines of a lab.

    Without arguments, it finds the server as the command line does: from CVLAB_SERVER_URL (a
    comma-separated list) with CVLAB_TOKEN or CVLAB_TOKEN_FILE and CVLAB_FINGERPRINT, from the saved
    "cvlab login", or from this machine's node. certificates is a file from "cvlab certificate". It
    is required if neither a fingerprint nor a certificate authority authenticates the server.
    """

    def __init__(self, url: Optional[str] = None, token: Optional[str] = None, fingerprint: Optional[str] = None, certificates: Optional[str] = None) -> None:
        self._certificates = certificates
        self._servers, self._token = _find(url, token, fingerprint)
        self._now = 0  # index of the server to try first
        self._met = False  # whether any server has responded
        self._wrote = ("", 0.0)  # log index and time of this client's latest write

    def __repr__(self) -> str:
        return f"<lab at {self._servers[self._now].url}>"

    def submit(self, what: Union[str, "os.PathLike[str]", Sequence[str]], values: Optional[Mapping[str, Any]] = None, *, code: Optional[str] = None, **options: Any) -> Run:
        """Submits one run: a command (a string or argument list) or a config (text or file name).

        values sets keys of the config, or replaces {key} in the command. code is a directory with
        files that the run needs; the cvlab binary uploads them. Any config option can be passed as
        a keyword, such as gpus=1, cpus=8, memory="32G", on_stall="restart",
        name="baseline", project="vit", time_limit="12h", retries=2,
        priority="high", env={"A": "1"}, datasets=["pets"] or after=[17]. With preemptible=True, the
        run may start on GPUs that are reserved for others, and is stopped and requeued when they
        are needed. resumable=True declares that the program continues from its checkpoints, so
        that it may be paused for shorter runs; resumable=False forbids that.
        """
        return self._submit(what, values, code, options, one=True)[0]

    def sweep(self, what: Union[str, "os.PathLike[str]", Sequence[str]], values: Optional[Mapping[str, Any]] = None, *, code: Optional[str] = None, **options: Any) -> Sweep:
        """Submits one run for each combination of the lists in values, or in the config. See submit() for the other arguments."""
        return self._submit(what, values, code, options, one=False)

    def sbatch(self, script: Union[str, "os.PathLike[str]"], *args: str, code: Optional[str] = None, **options: Any) -> Sweep:
        """Submits a Slurm job script, given by its file name, and returns its runs: one per array task.

        Its #SBATCH lines are defaults. See submit() for the other arguments.
        """
        options["sbatch"] = True
        if code is None:
            data = Path(script).read_bytes()
            options["script"] = data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig")
        name = os.path.join(".", script)
        if code is not None and not os.path.isfile(name):
            name = os.path.join(code, script)
        return self._submit([name, *args], None, code, options, one=False)

    def run(self, id: int) -> Run:
        """Returns the run with this ID."""
        return Run(self, self.request("GET", f"/api/queue/{int(id)}"))

    def sweep_of(self, id: int) -> Sweep:
        """Returns the sweep whose first run has this ID."""
        return Sweep(self, id)

    def runs(self, limit: Optional[int] = None, **filters: Any) -> List[Run]:
        """Returns matching runs, newest first: project="vit", user="ana", status="failed", since="-7d", text="lr<0.01 val_acc>0.9", sort="-max.val_acc".
        Dates are in the time zone of this machine."""
        zone = time.strftime("%z")
        filters.setdefault("zone", f"{zone[:3]}:{zone[3:5]}")
        found: List[Run] = []
        cursor = ""
        while limit is None or len(found) < limit:
            page = self.request("GET", "/api/queue", {**filters, "limit": min(1000, limit - len(found)) if limit else 1000, "cursor": cursor})
            found += [Run(self, e) for e in page["experiments"]]
            cursor = page["next"]
            if not cursor:
                break
        return found

    def table(self, by: Union[str, Sequence[str]] = (), metrics: Union[str, Sequence[str]] = (), *, sweep: Union[Sweep, int, None] = None, **options: Any) -> Dict[str, Any]:
        """Returns mean and standard deviation over seeds, as cvlab table does.

        print(lab.table(project="vit", by="method", metrics="test_acc", format="latex")["text"])

        Select runs with project, sweep, id=[3, 4] or a search as text. The other options are at,
        rank, goal, include, sort, digits, percent, format and language. The numbers are in "rows".
        Unless at is "last" or "each", they are taken at each run's best step. Anything that was
        left out is explained in "notes", which are also issued as warnings.
        """
        zone = time.strftime("%z")
        query = {"zone": f"{zone[:3]}:{zone[3:5]}", "format": "markdown", "by": by, "metric": metrics, **options}
        table: Dict[str, Any] = self.request("GET", "/api/table", {**query, "sweep": sweep.id if isinstance(sweep, Sweep) else sweep})
        for note in table["notes"]:
            warnings.warn(note, stacklevel=2)
        return table

    def availability(self) -> Dict[int, datetime]:
        """Returns when a new run could get each number of GPUs on one machine, in UTC."""
        found = self.request("GET", "/api/availability")
        return {free["gpus"]: _time(free["from"]["at"] if free["from"] else found["now"]) for free in found["free"]}

    def events(self, *topics: str, **filters: Any) -> Iterator[Tuple[str, Dict[str, Any]]]:
        """Yields future events as (topic, data), and continues if a machine goes down.

        for topic, data in lab.events("ended", project="vit"): ...
        """
        return self._stream("/api/events", {**filters, "topic": list(topics)})

    def request(self, method: str, path: str, query: Optional[Mapping[str, Any]] = None, body: Any = None) -> Any:
        """Sends any API request: lab.request("GET", "/api/devices")."""
        return json.loads(self._read(method, path, query, body) or b"null")

    # Transport.

    def _submit(self, what: Union[str, "os.PathLike[str]", Sequence[str]], values: Optional[Mapping[str, Any]], code: Optional[str], options: Dict[str, Any], one: bool) -> Sweep:
        command, config = _read_what(what)
        sets = [f"{key}={json.dumps(value)}" for key, value in (values or {}).items()]

        def send(dry: bool) -> Any:
            if code is not None:
                return self._by_program(command, config, sets, code, options, dry)
            body = {**options, **({"command": command} if command else {"config": config}), **({"set": sets} if sets else {})}
            return self.request("POST", "/api/queue/preview" if dry else "/api/queue/add", body=body)

        if one:
            count = send(True)["count"]
            if count != 1:
                raise ValueError(f"this creates {count} runs; submit them with lab.sweep(...)")
        added = send(False)
        for problem in added.get("warnings") or []:
            if problem.get("codes", {}).get("message", {}).get("code", "").startswith(("api.preempt_", "sbatch.", "source.")):
                warnings.warn("; ".join(filter(None, [problem["message"], problem.get("hint")])), stacklevel=3)
        return Sweep(self, added["experiments"][0]["id"])

    def _by_program(self, command: List[str], config: str, sets: List[str], code: str, options: Mapping[str, Any], dry: bool) -> Dict[str, Any]:
        """Uploads the code with "cvlab run", which selects the files and excludes credentials."""
        program = shutil.which("cvlab")
        if program is None:
            raise FileNotFoundError("code= requires cvlab in the PATH; alternatively, use files that exist on all machines")
        args = [program, "run", "--json", "--code", os.fspath(code)] + (["--dry-run"] if dry else [])
        args += [word for text in sets for word in ("--set", text)]
        for key, value in options.items():
            if value is None:
                continue
            flag = {"files": "--file", "datasets": "--dataset"}.get(key, "--" + key.replace("_", "-"))
            items = [f"{k}={v}" for k, v in value.items()] if isinstance(value, Mapping) else value if isinstance(value, (list, tuple)) else [value]
            args += [f"{flag}={str(item).lower() if isinstance(item, bool) else item}" for item in items]
        server = self._servers[self._now]
        env = {**os.environ, "CVLAB_SERVER_URL": server.url, "CVLAB_FINGERPRINT": server.fingerprint, "CVLAB_TOKEN": self._token}
        args += ["--", *command] if command else ["-"]
        done = subprocess.run(args, input=config, env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, universal_newlines=True)
        if done.returncode != 0:
            raise RuntimeError(done.stderr.strip())
        added: Dict[str, Any] = json.loads(done.stdout)
        return added

    def _open(self, method: str, path: str, query: Optional[Mapping[str, Any]] = None, body: Any = None, headers: Optional[Mapping[str, str]] = None, timeout: float = 30, once: bool = False) -> http.client.HTTPResponse:
        """Tries each server until one responds conclusively. An idempotency key makes writes safe to retry."""
        send = {"Authorization": "Bearer " + self._token, "User-Agent": "cvlab-client.py", **(headers or {})}
        data = None
        if method != "GET":
            send.setdefault("Idempotency-Key", uuid.uuid4().hex)
            data = b"" if body is None else json.dumps(body).encode()
            if data:
                send["Content-Type"] = "application/json"
        elif time.monotonic() - self._wrote[1] < 10:  # after that, every machine has applied the write
            send.setdefault("X-Cvlab-Index", self._wrote[0])
        flat = urlencode({k: v for k, v in (query or {}).items() if v not in (None, "", [])}, doseq=True)
        target = path + ("?" + flat if flat else "")
        give_up = time.monotonic() + (30 if self._met else 0)
        pause = 0.1
        failure: Exception = Unreachable("no server is configured")
        while True:
            for _ in range(len(self._servers)):
                try:
                    answer = self._servers[self._now].open(method, target, data, send, timeout, self._certificates)
                except (OSError, http.client.HTTPException) as e:
                    failure = Unreachable(f"{self._servers[self._now].url}: {e}")
                else:
                    if answer.status != 503:
                        if not self._met:
                            self._meet()
                        if answer.status < 400:
                            if method != "GET" and answer.headers.get("X-Cvlab-Index"):
                                self._wrote = (answer.headers["X-Cvlab-Index"], time.monotonic())
                            return answer
                        raise Refused(answer.status, _problem(answer))
                    problem = _problem(answer)
                    failure = Refused(503, problem)
                    if problem.get("scan"):  # the snapshot of an environment may take minutes
                        give_up = time.monotonic() + 30
                if once:  # the request is not idempotent
                    raise failure
                self._now = (self._now + 1) % len(self._servers)
            if time.monotonic() > give_up:
                raise failure
            time.sleep(pause)
            pause = min(2 * pause, 2)

    def _meet(self) -> None:
        """Discovers the other machines from the first that responds, for failover."""
        self._met = True
        try:
            nodes = self.request("GET", "/api/cluster")["nodes"] or []
        except (Refused, ConnectionError, ValueError):
            return
        known = {s.fingerprint for s in self._servers}
        self._servers += [_Server("https://" + n["http"], n["id"]) for n in nodes if n["http"] and n["id"] not in known]

    def _read(self, method: str, path: str, query: Optional[Mapping[str, Any]] = None, body: Any = None) -> bytes:
        """Returns the complete response body, and retries if it is interrupted."""
        key = {"Idempotency-Key": uuid.uuid4().hex} if method != "GET" else {}
        for attempt in range(5):
            try:
                with self._open(method, path, query, body, key) as answer:
                    return answer.read()
            except Unreachable:
                raise
            except (OSError, http.client.HTTPException):
                if attempt == 4:
                    raise
        raise AssertionError

    def _copy(self, path: str, out: Any) -> None:
        """Streams a file to out, and resumes from the current offset if the transfer is interrupted."""
        unchanged: Dict[str, str] = {}  # so that no two versions of a file are mixed
        for _ in range(100):
            have = out.tell()
            try:
                answer = self._open("GET", path, headers={"Range": f"bytes={have}-", **unchanged} if have else {})
            except Refused as e:
                if have and e.status == 416:  # the file is already complete
                    return
                raise
            with answer:
                size = int(answer.headers.get("Content-Length", -1))
                if "ETag" in answer.headers:
                    unchanged = {"If-Range": answer.headers["ETag"]}
                if have and answer.status != 206:
                    out.seek(0)
                    out.truncate()
                    have = 0
                try:
                    shutil.copyfileobj(answer, out, 1 << 20)
                except (OSError, http.client.HTTPException):
                    continue
                if size < 0 or out.tell() - have >= size:
                    return
        raise Unreachable(f"the download of {path} was interrupted too many times")

    def _wait(self, path: str, query: Mapping[str, Any], done: Any, timeout: Optional[float]) -> Dict[str, Any]:
        """Long-polls until done accepts the response. The server holds each request until a change."""
        end = None if timeout is None else time.monotonic() + timeout
        index, heard = "", time.monotonic()
        while True:
            left = 30.0 if end is None else min(30.0, max(0.0, end - time.monotonic()))
            waiting = {"index": index, "wait": f"{left:.3f}s"} if index else {}
            try:
                with self._open("GET", path, {**query, **waiting}, timeout=left + 15) as answer:
                    now: Dict[str, Any] = json.loads(answer.read())
            except (OSError, http.client.HTTPException, Refused) as e:
                silent = not isinstance(e, Refused) or e.status == 503
                if not silent or time.monotonic() > (heard + 600 if end is None else min(end, heard + 600)):
                    raise
                time.sleep(0.2)
                continue
            heard = time.monotonic()
            if done(now):
                return now
            if end is not None and time.monotonic() >= end:
                raise TimeoutError(f"not finished after {timeout} s")
            index = answer.headers.get("X-Cvlab-Index") or ""

    def _stream(self, path: str, query: Mapping[str, Any]) -> Iterator[Tuple[str, Dict[str, Any]]]:
        """Yields server-sent events, and reconnects if the connection is lost."""
        last = ""
        while True:
            headers = {"Accept": "text/event-stream", **({"Last-Event-ID": last} if last else {})}
            answer = self._open("GET", path, query, headers=headers, timeout=45)  # the server sends a keepalive every 15 s
            try:
                with answer:
                    name, data = "", ""
                    for raw in answer:
                        line = raw.decode().rstrip("\r\n")
                        field, _, value = line.partition(":")
                        value = value[1:] if value.startswith(" ") else value
                        if field == "id":
                            last = value
                        elif field == "event":
                            name = value
                        elif field == "data":
                            data += value
                        elif not line and data:
                            yield name, json.loads(data)
                            name, data = "", ""
            except (OSError, http.client.HTTPException):
                pass
            self._now = (self._now + 1) % len(self._servers)
            time.sleep(0.2)


class _Server:
    """A machine's address and fingerprint. The fingerprint is empty if a certificate authority is used."""

    def __init__(self, url: str, fingerprint: str = "") -> None:
        url = url if "://" in url else "http://" + url
        parts = urlsplit(url.strip())
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError(f"{url!r} is not of the form https://gpu1:8000")
        self.host, self.fingerprint = parts.hostname, fingerprint.strip().lower()
        self.port = parts.port or (443 if parts.scheme == "https" else 80)
        local = self.host in ("localhost", "::1") or self.host.startswith("127.")
        self.secure = parts.scheme == "https" or (bool(self.fingerprint) and not local)  # avoid sending the token in plaintext
        host = f"[{self.host}]" if ":" in self.host else self.host
        self.url = f"{'https' if self.secure else 'http'}://{host}:{self.port}"

    def open(self, method: str, target: str, data: Optional[bytes], headers: Mapping[str, str], timeout: float, certificates: Optional[str]) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection(self.host, self.port, timeout=timeout)
        connection.sock = socket.create_connection((self.host, self.port), timeout=5)
        try:
            if self.secure:
                connection.sock = self._shake(connection.sock, certificates)
            connection.sock.settimeout(timeout)
            connection.request(method, target, data, {**headers, "Connection": "close"})
            return connection.getresponse()
        except BaseException:
            connection.close()
            raise

    def _shake(self, sock: socket.socket, certificates: Optional[str]) -> ssl.SSLSocket:
        """Authenticates the server by its key or a certificate authority, before any data is sent."""
        context = ssl.create_default_context(cafile=certificates or os.environ.get("REQUESTS_CA_BUNDLE") or None)
        if not self.fingerprint:
            return context.wrap_socket(sock, server_hostname=self.host)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # the key below is the identity
        secure = context.wrap_socket(sock, server_hostname=self.fingerprint)
        shown = _fingerprint(secure.getpeercert(True) or b"")
        if shown != self.fingerprint:
            secure.close()
            raise ConnectionError(f"a different machine responded: {shown}, expected {self.fingerprint}")
        return secure


def _fingerprint(certificate: bytes) -> str:
    """Returns a node's ID: a digest of its public key, the sixth certificate field after the version."""

    def item(at: int) -> Tuple[int, int]:  # start and end offsets of a DER item's content
        length, at = certificate[at + 1], at + 2
        if length & 0x80:
            count = length & 0x7F
            length, at = int.from_bytes(certificate[at : at + count], "big"), at + count
        return at, at + length

    at = item(item(0)[0])[0]
    for _ in range(6):  # version, serial number, algorithm, issuer, validity, subject
        at = item(at)[1]
    digest = hashlib.sha256(certificate[at : item(at)[1]]).digest()
    return base64.b32encode(digest).decode().lower()[:26]


def _find(url: Optional[str], token: Optional[str], fingerprint: Optional[str]) -> Tuple[List[_Server], str]:
    """Finds the servers and the token in the same way as the command line."""
    config = _config_dir()
    login, settings = _flat(config / "config.yaml"), {**_flat(Path("/etc/cvlab/cvlab.yaml")), **_flat(config / "cvlab.yaml")}
    data = Path(os.environ.get("CVLAB_DATA_DIR") or settings.get("data_dir") or _data_dir())
    try:
        here = json.loads((data / "node.json").read_text())["http"]
    except (OSError, ValueError, KeyError):
        here = ""
    own = here if os.environ.get("CVLAB_DATA_DIR") else ""
    urls = url or os.environ.get("CVLAB_SERVER_URL") or own or settings.get("server_url") or login.get("server_url") or here or "http://127.0.0.1:8000"
    names = [u for u in urls.split(",") if u.strip()]
    ids = (fingerprint if fingerprint is not None else "" if url else os.environ.get("CVLAB_FINGERPRINT", "")).split(",")
    if ids == [""]:
        ids = [""] * len(names)
    if len(ids) != len(names):
        raise ValueError(f"{len(names)} servers and {len(ids)} fingerprints: specify one for each server, in the same order")
    servers = [_Server(u, i) for u, i in zip(names, ids)]
    signed_in = bool(login.get("server_url")) and _Server(login["server_url"]).url.split("//")[1] == servers[0].url.split("//")[1]
    if signed_in:
        servers[0] = _Server(names[0], servers[0].fingerprint or login.get("fingerprint", ""))
        for machine in re.split(r"(?m)^\s*- ", _text(config / "machines.yaml"))[1:]:
            entry = dict(re.findall(r"(?m)^\s*(\w+): *[\"']?([^\"'\n]*)", machine))
            if entry.get("url") and entry.get("fingerprint") != servers[0].fingerprint:
                servers.append(_Server(entry["url"], entry.get("fingerprint", "")))
    given = token or os.environ.get("CVLAB_TOKEN") or ""
    if not given and os.environ.get("CVLAB_TOKEN_FILE"):
        given = Path(os.environ["CVLAB_TOKEN_FILE"]).read_text().strip()
    if not given and signed_in:
        given = login.get("token", "")
    if not given and here and _Server(here).url == servers[0].url:
        given = _text(data / "token").strip()
    return servers, given or settings.get("token", "")


def _config_dir() -> Path:
    if sys.platform == "darwin":
        return Path.home() / "Library" / "Application Support" / "cvlab"
    if os.name == "nt":
        return Path(os.environ.get("APPDATA", Path.home())) / "cvlab"
    return Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config") / "cvlab"


def _data_dir() -> Path:
    if hasattr(os, "geteuid") and os.geteuid() == 0:
        return Path("/var/lib/cvlab")
    return Path(os.environ.get("XDG_DATA_HOME") or Path.home() / ".local" / "share") / "cvlab"


def _flat(file: Path) -> Dict[str, str]:
    """Returns the top-level strings of a YAML file, which is all that this client needs."""
    return dict(re.findall(r"(?m)^(\w+): *[\"']?([^\"'\n#]*?)[\"']? *$", _text(file)))


def _text(file: Path) -> str:
    try:
        return file.read_text()
    except OSError:
        return ""


def _read_what(what: Union[str, "os.PathLike[str]", Sequence[str]]) -> Tuple[List[str], str]:
    """Determines whether the argument is a command or a config."""
    if not isinstance(what, (str, os.PathLike)):
        return [str(word) for word in what], ""
    text = os.fspath(what)
    if isinstance(what, os.PathLike) or re.search(r"^\S+\.ya?ml$", text):
        return [], Path(text).read_text()
    if re.search(r"(?m)^[\w.-]+:(\s|$)", text):
        return [], text
    return shlex.split(text), ""


def _problem(answer: http.client.HTTPResponse) -> Dict[str, Any]:
    with answer:
        try:
            problem = json.loads(answer.read())
        except (ValueError, OSError, http.client.HTTPException):
            problem = None
    return problem if isinstance(problem, dict) else {}


def _number(value: Optional[float]) -> float:
    return float("nan") if value is None else float(value)


def _time(text: str) -> datetime:
    """Parses an RFC 3339 time to the second; fromisoformat needs Python 3.11 for that format."""
    return datetime.strptime(re.sub(r"\.\d+", "", text), "%Y-%m-%dT%H:%M:%S%z").astimezone(timezone.utc)


def _estimate(data: Optional[Mapping[str, Any]]) -> Optional[Estimate]:
    if not data or data["overrun"]:
        return None
    earliest, latest = (_time(data[key]) if data[key] else None for key in ("earliest", "latest"))
    return Estimate(_time(data["at"]), earliest, latest, data["basis"])


def _result(row: Optional[Mapping[str, Any]]) -> Optional[Result]:
    if not row:
        return None
    values = {name: _number(v) for name, v in (row["values"] or {}).items()}
    return Result(row["ranking"]["metric"], row["ranking"]["goal"], _number(row["value"]), _number(row["step"]), _number(row["epoch"]), values, row.get("final") or [], row["partial"], row["diverged"], row["failed"])
