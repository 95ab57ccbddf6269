"""Hold a later attempt at its first step, until the node has judged how it began.

An attempt that must not continue is thus stopped before it overwrites a checkpoint. The node asks
for this by creating a directory. A rank waits by creating a file in it, which the node removes.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import sys
import threading
import time
from collections.abc import Iterator
from typing import Callable

from . import facts, note, process

# In seconds. A rank may have no optimizer, and the daemon may be down.
RANKS_TIMEOUT = 5
NODE_TIMEOUT = 30
POLL = 0.02

directory = process.beside_facts("-hold")


def is_requested() -> bool:
    return bool(process.facts_path) and os.path.isdir(directory)


def wait_until(is_done: Callable[[], bool], timeout: float) -> bool:
    deadline = time.monotonic() + timeout
    while not is_done():
        if time.monotonic() > deadline:
            return False
        time.sleep(POLL)
    return True


def exchange(own: dict[str, object]) -> None:
    """Publish this rank's first step, and report those of the ranks on other machines.

    This uses the group's store, because a collective would hang if one rank did not take part.
    """
    store = sys.modules["torch.distributed"].distributed_c10d._get_default_store()
    store.set(f"cvlab/step/{process.rank()}", json.dumps(own))
    store.add(f"cvlab/has-step/{process.rank()}", 1)
    missing = set(range(process.world_size()))
    steps = {}

    def have_all_stepped() -> bool:
        # Adding 0 tests for a key in every version of PyTorch, whereas get would block.
        for rank in [rank for rank in missing if store.add(f"cvlab/has-step/{rank}", 0)]:
            steps[rank] = json.loads(store.get(f"cvlab/step/{rank}"))
            missing.remove(rank)
        return not missing

    wait_until(have_all_stepped, RANKS_TIMEOUT)
    known = {fact["rank"] for fact in facts.read("rank") if not fact.get("earlier")}
    for rank in steps.keys() - known:
        facts.report("rank", rank=rank, **steps[rank])


def await_node() -> None:
    path = os.path.join(directory, str(process.rank()))
    try:
        open(path, "x").close()
    except (FileNotFoundError, FileExistsError):  # all are released, or a wait has timed out
        return
    if not wait_until(lambda: not os.path.exists(path), NODE_TIMEOUT):
        note("continuing without a check of the resume, because the daemon does not respond")


@contextlib.contextmanager
def deferring_signals() -> Iterator[None]:
    """Postpone the program's handlers of a request to stop, since they may save."""
    received: list[int] = []
    handlers = {}
    if threading.current_thread() is threading.main_thread():
        for number in signal.SIGUSR1, signal.SIGTERM:
            if callable(signal.getsignal(number)):
                handlers[number] = signal.signal(number, lambda n, _: received.append(n))
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for pending in received:
            os.kill(os.getpid(), pending)
