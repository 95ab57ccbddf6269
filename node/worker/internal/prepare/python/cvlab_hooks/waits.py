"""Measure how long a training waits for its DataLoaders, and what their fetches spend time on.

Each process adds to counters in an anonymous file, which the node reads through /proc like a stack
dump. Unlike facts, they do not grow with the run and never count as its progress. The layout is
shared with node/internal/stack/loader.go, and node/internal/stall draws the conclusions.
"""

from __future__ import annotations

import functools
import mmap
import os
import sys
import threading
import time
from types import ModuleType
from typing import Any, Callable

from . import Guard, stacks

# The counters are doubles, and all but CORES are seconds. ELAPSED runs from the first batch to the
# latest. RESTARTING is the part of the waits in which workers were started or stopped. COMPUTING
# and QUEUED are parts of FETCHING. WAITED + n holds the waits for loaders with n workers.
ELAPSED, RESTARTING, FETCHING, COMPUTING, QUEUED, CORES, WAITED = range(7)
COUNTERS = 512

clock = time.perf_counter
guard = Guard("measure the wait for a DataLoader")


class Meter:
    """The counters of one process."""

    def __init__(self) -> None:
        fd = os.open(os.devnull, os.O_RDONLY)  # reserves a number
        if fd <= 2:  # a standard stream is closed, and must stay so
            os.close(fd)
            raise OSError("a standard stream is closed")
        stacks.replace_with_new_file(fd, "loader")
        os.write(fd, bytes(8 * COUNTERS))  # a mapping without space behind it would raise SIGBUS
        self.counters = memoryview(mmap.mmap(fd, 8 * COUNTERS)).cast("d")
        self.counters[CORES] = len(os.sched_getaffinity(0))
        path = "/proc/thread-self/schedstat"  # some kernels lack it
        self.schedstat = os.open(path, os.O_RDONLY) if os.path.exists(path) else None
        self.first: float | None = None  # when the first batch arrived; earlier waits are start-up
        # A dataset may iterate over another loader, whose time must not count twice.
        self.waiting = self.fetching = False

    def waited(self, began: float, workers: int, restarting: bool) -> None:
        now = clock()
        if self.first is not None:
            self.counters[min(WAITED + workers, COUNTERS - 1)] += now - began
            self.counters[RESTARTING] += now - began if restarting else 0
            self.counters[ELAPSED] = now - self.first

    def times(self) -> tuple[float, float, float] | None:
        """Return the time, the CPU time, and the time that this thread was runnable without a core.

        The last includes throttling by a cgroup. The CPU time is the process's, because decoders
        use threads.
        """
        if self.schedstat is None:
            return None
        return clock(), time.process_time(), int(os.pread(self.schedstat, 128, 0).split()[1]) / 1e9

    def fetched(self, before: tuple[float, float, float] | None) -> None:
        after = self.times()
        if before and after:
            self.counters[FETCHING] += after[0] - before[0]
            self.counters[COMPUTING] += after[1] - before[1]
            self.counters[QUEUED] += after[2] - before[2]


# By PID, since a forked worker inherits its parent's. None stands for a meter that has failed.
meters: dict[int, Meter | None] = {}


def current_meter() -> Meter | None:
    """Return None outside the main thread: when a prefetcher waits, the training may not."""
    dynamo = sys.modules.get("torch.compiler")
    if dynamo and hasattr(dynamo, "is_compiling") and dynamo.is_compiling():
        return None  # torch.compile would warn about the calls below
    if threading.get_ident() != threading.main_thread().ident:
        return None
    pid = os.getpid()
    if pid not in meters:
        meters[pid] = None
        with guard:
            meters[pid] = Meter()
    return meters[pid]


def is_fetching() -> bool:
    """Report whether a DataLoader is reading samples in this thread."""
    meter = meters.get(os.getpid())
    return bool(meter and meter.fetching and threading.current_thread() is threading.main_thread())


def time_waits(plain: Callable[..., Any], is_next: bool) -> Callable[..., Any]:
    """Wrap __iter__ of a loader, or __next__ of its iterator."""

    @functools.wraps(plain)
    def wait(self: Any) -> Any:
        meter = current_meter()
        if meter is None or meter.waiting or meter.fetching:
            return plain(self)
        began, steady = clock(), False
        try:
            meter.waiting = True
            result = plain(self)
            steady = is_next and getattr(self, "_num_yielded", 0) > 1
            return result
        finally:
            meter.waiting = False
            with guard:
                prefix = "_" if is_next else ""
                workers = getattr(self, prefix + "num_workers", 0)
                persistent = getattr(self, prefix + "persistent_workers", False)
                meter.waited(began, workers, workers > 0 and not persistent and not steady)
                if is_next and meter.first is None:
                    meter.first = clock()

    return wait


def time_fetches(plain: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap the method that reads and collates a batch, in a worker or in the training itself."""

    @functools.wraps(plain)
    def fetch(*args: Any, **kwargs: Any) -> Any:
        meter, before = current_meter(), None
        if meter is None or meter.fetching:
            return plain(*args, **kwargs)
        with guard:
            before = meter.times()
        try:
            meter.fetching = True
            return plain(*args, **kwargs)
        finally:
            meter.fetching = False
            with guard:
                meter.fetched(before)

    return fetch


def install(module: ModuleType) -> None:
    loader, iterator, fetchers = module.DataLoader, module._BaseDataLoaderIter, module._utils.fetch
    loader.__iter__ = time_waits(loader.__iter__, is_next=False)
    iterator.__next__ = time_waits(iterator.__next__, is_next=True)
    for fetcher in fetchers._MapDatasetFetcher, fetchers._IterableDatasetFetcher:
        fetcher.fetch = time_fetches(fetcher.fetch)
