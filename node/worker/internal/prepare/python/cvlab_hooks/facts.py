"""Report what a training does to the node, which decides how a later attempt continues.

Facts are appended to the file in CVLAB_FACTS, one JSON object per line. The node has put the facts
of earlier attempts at its beginning. See node/internal/resume for their fields.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from typing import Any

from . import activity, process


def report(kind: str, **fields: object) -> None:
    if process.facts_path:
        append(process.facts_path, {"kind": kind, "rank": process.rank(), **fields})


def append(path: str, value: object) -> tuple[int, int]:
    """Add a line of JSON to a file, and return the sizes of the line and the file."""
    line = (json.dumps(value) + "\n").encode()
    fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
    try:
        # A single append keeps the lines of processes apart.
        return os.write(fd, line), os.lseek(fd, 0, os.SEEK_CUR)
    finally:
        os.close(fd)


def read(kind: str) -> Iterator[dict[str, Any]]:
    """Yield the facts of one kind that any process of this experiment has reported."""
    if not os.path.exists(process.facts_path):
        return
    with open(process.facts_path, "rb") as file:
        for line in file:
            try:
                fact = json.loads(line) if kind.encode() in line else {}
            except ValueError:  # cut off by a full disk
                continue
            if fact.get("kind") == kind:
                yield fact


directories: set[str] = set()


def report_output(path: str | os.PathLike[str]) -> None:
    """Report a checkpoint, and its directory unless that is in the run directory."""
    activity.files.add(os.fspath(path))
    directory = os.path.dirname(os.path.realpath(path))
    inside = (directory + "/").startswith(os.path.realpath(process.run_dir) + "/")
    if not inside and directory not in directories and len(directories) < 100:
        directories.add(directory)
        report("output", dir=directory)
