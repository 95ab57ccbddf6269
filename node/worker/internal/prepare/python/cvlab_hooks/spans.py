"""Record how far the log and the metrics files had come at each save, in runs.SavesFile.

A span is the time between two optimizer steps, in which the weights stay the same. Rank 0 appends
{"since", "at", "files"} for a save, and {"since", "until", "files"} for the step that ends its
span. It appends {"first", "files"} for its first step, before which a value can only measure the
loaded weights. "files" maps a path to its size and modification time. Times are in Unix seconds.
"""

from __future__ import annotations

import contextlib
import functools
import heapq
import itertools
import os
import re
import time
from collections.abc import Iterable, Iterator
from types import ModuleType
from typing import Any

from . import Guard, facts, process, streams

# CLOCK_REALTIME_COARSE. Files get their times from it, and it lags behind time.time().
FILE_CLOCK = 5

SUFFIXES = ".csv", ".tsv", ".jsonl", ".ndjson", ".json", ".txt", ".log", ".out"
NODES_FILE = "system.jsonl"
SKIPPED_DIRECTORY = r"\..*|data|wandb|checkpoint-\d+"
MAX_FILES = 8

# These bound one search for files, and the share of the time that all searches take.
MAX_ENTRIES = 2000
MAX_ENTRIES_PER_DIRECTORY = 500
SEARCH_PAUSE = 20  # times the duration of the last search

# Once the file has FULL_BYTES, it grows by about THINNED_BYTES whenever the run time triples.
FULL_BYTES = 1 << 20
THINNED_BYTES = 200_000


class Spans:
    """The spans of this process in which it has saved."""

    def __init__(self) -> None:
        self.steps = 0
        self.stepped_at = 0.0  # 0 if later steps may have gone unseen
        self.since = 0.0  # of the current span, if it has a line
        self.sizes: dict[str, tuple[int, float]] = {}  # in the last line
        self.names: list[str] = []
        self.began = self.search_due = self.line_due = time.monotonic()

    def stepping(self) -> None:
        self.steps += 1
        self.stepped_at = time.clock_gettime(FILE_CLOCK)
        if self.steps == 1 and process.facts_path and process.rank() == 0:
            self.write(self.measure(), first=time.time())
        if self.since:
            since, self.since = self.since, 0.0
            self.write(self.measure(), since=since, until=time.time())

    def lose_sight(self) -> None:
        """Note that steps bypass the hooks, so that a span is known to cover only its save."""
        self.steps += 1
        self.stepped_at = self.since = 0.0

    def saved(self, began: float) -> float:
        """Record a save that began at a time of FILE_CLOCK, and return the time of its end."""
        now = time.time()
        if process.facts_path and process.rank() == 0 and time.monotonic() >= self.line_due:
            with Guard("record how far the output had come"):
                since, sizes = self.stepped_at or began, self.measure()
                if (since, sizes) != (self.since, self.sizes):
                    self.since = since
                    self.write(sizes, since=since, at=now)
        return now

    def write(self, sizes: dict[str, tuple[int, float]], **times: float) -> None:
        self.sizes = sizes
        line = {**times, "files": sizes}
        added, total = facts.append(process.beside_facts("-saves"), line)
        if total > FULL_BYTES:
            now = time.monotonic()
            self.line_due = max(self.line_due, now) + (now - self.began) * added / THINNED_BYTES

    def measure(self) -> dict[str, tuple[int, float]]:
        began = time.monotonic()
        if began >= self.search_due:
            self.names = newest_written({*self.names, *search()})
            now = time.monotonic()
            self.search_due = now + SEARCH_PAUSE * (now - began)
        found = {**stat_log(), **stat_files(self.names)}
        return {name: (info.st_size, info.st_mtime) for name, info in found.items()}


spans = Spans()


def stat_log() -> dict[str, os.stat_result]:
    """Return nothing if the output goes through a pipe, since the log may then lag behind."""
    for fd in 1, 2:
        if streams.is_log(streams.target("self", fd)):
            return {streams.LOG_KEY: os.fstat(fd)}
    return {}


def stat_files(names: Iterable[str]) -> dict[str, os.stat_result]:
    found = {}
    for name in names:
        with contextlib.suppress(OSError):
            found[name] = os.lstat(os.path.join(process.run_dir, name))
    return found


def newest_written(names: Iterable[str]) -> list[str]:
    """Choose among the files that changed after the manifest, which the node writes last."""
    try:
        start = os.stat(process.beside_facts("")).st_ctime
    except OSError:
        start = 0.0
    # An input may have a modification time in the future.
    times = {name: min(info.st_mtime, info.st_ctime) for name, info in stat_files(names).items()}
    written = [name for name in times if times[name] >= start]
    return heapq.nlargest(MAX_FILES, written, key=times.__getitem__)


def search() -> Iterator[str]:
    """Yield the files that may hold metrics. New directories come first, and the code last."""
    device, left = os.stat(process.run_dir).st_dev, MAX_ENTRIES
    queue = [(0.0, "")]
    while queue and left > 0:
        _, directory = heapq.heappop(queue)
        path = os.path.join(process.run_dir, directory)
        with contextlib.suppress(OSError), os.scandir(path) as entries:
            for entry in itertools.islice(entries, min(left, MAX_ENTRIES_PER_DIRECTORY)):
                left -= 1
                name = os.path.join(directory, entry.name)
                if entry.is_file(follow_symlinks=False):
                    if name.endswith(SUFFIXES) and name != NODES_FILE:
                        yield name
                elif entry.is_dir(follow_symlinks=False):
                    info = entry.stat()
                    is_mounted = info.st_dev != device  # such as a dataset
                    if not is_mounted and not re.fullmatch(SKIPPED_DIRECTORY, entry.name):
                        heapq.heappush(queue, (-info.st_ctime, name))


def observe_safetensors(module: ModuleType) -> None:
    plain = module.save_file

    @functools.wraps(plain)
    def save_file(*args: Any, **kwargs: Any) -> Any:
        began = time.clock_gettime(FILE_CLOCK)
        result = plain(*args, **kwargs)
        if spans.steps:
            spans.saved(began)
            with Guard("record a checkpoint"):
                facts.report_output(args[1] if len(args) > 1 else kwargs["filename"])
        return result

    vars(module)["save_file"] = save_file
