"""Apply the node's plan to the process that trained in the earlier attempt, and to no other."""

from __future__ import annotations

import functools
import json
import os
import re
import sys
import zlib
from typing import Any

from . import facts, process

# Set to the identity of the process that has applied the plan, for its ranks and workers.
CLAIM_VARIABLE = "CVLAB_RESUME_CLAIM"


@functools.lru_cache(maxsize=None)
def plan() -> dict[str, Any]:
    return dict(json.loads(os.environ.get(process.PLAN_VARIABLE) or "{}"))


def has_added_arguments() -> bool:
    added = plan().get("args")
    return bool(added) and process.command()[1:][-len(added or ()) :] == added


@functools.lru_cache(maxsize=None)
def identity() -> str:
    """Return a name for this command that is the same in all its ranks and attempts."""
    script, *arguments = process.command()
    if has_added_arguments():
        del arguments[-len(plan()["args"]) :]
    text = "\0".join(a for a in arguments if not re.match(r"--local[-_]rank=", a))
    text = re.sub(r"\d[\d_:T-]{6,}\d", "", text)  # a wrapper may pass the current time
    return f"{script} {zlib.crc32(os.fsencode(text)):08x}"


def claim(via: str) -> bool:
    """Report whether this process must apply the plan in the given way.

    Each rank applies it once, so that a wrapper's second training starts without it.
    """
    if plan().get("via") != via or plan().get("program") != identity():
        return False
    if os.environ.get(CLAIM_VARIABLE) != identity():
        if any(fact["rank"] == process.rank() for fact in facts.read("applied")):
            return False
        facts.report("applied")
        os.environ[CLAIM_VARIABLE] = identity()
    return True


def extend_arguments() -> None:
    """Add the arguments of --on-resume to a training whose wrapper has not passed them on."""
    if "--multiprocessing-fork" in sys.argv or has_added_arguments():
        return
    if claim("command"):
        sys.argv.extend(plan()["args"])
