"""Apply the node's plan to the ranks that trained in the earlier attempt, and to nothing else."""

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
# Matches the arguments that tell ranks where to meet, which changes with the machine and attempt.
MEETING_PLACE = r"tcp://[^\0]*|--(\w+[-_])?(addr|address|ip|port|endpoint)[=\0][^\0]*"


@functools.lru_cache(maxsize=None)
def plan() -> dict[str, Any]:
    return dict(json.loads(os.environ.get(process.PLAN_VARIABLE) or "{}"))


def added_at() -> int | None:
    """Return where this process's arguments have those of the plan, if they do.

    They are the last ones, except in a rank whose parent has appended its own.
    """
    added, arguments = plan().get("args"), process.command()[1:]
    if not added:
        return None
    last = len(arguments) - len(added)
    starts = range(last, -1, -1) if process.rank() > 0 else [last]
    return next((i for i in starts if arguments[i : i + len(added)] == added), None)


@functools.lru_cache(maxsize=None)
def identity(with_meeting_place: bool = False) -> str:
    """Return a name for this command that is the same in all attempts."""
    script, *arguments = process.command()
    start = added_at()
    if start is not None:
        del arguments[start : start + len(plan()["args"])]
    text = "\0".join(a for a in arguments if not re.match(r"--local[-_]rank=", a))
    if not with_meeting_place:
        text = re.sub(MEETING_PLACE, "", text)
    text = re.sub(r"\d[\d_:T-]{6,}\d", "", text)  # a wrapper may pass the current time
    return f"{script} {zlib.crc32(os.fsencode(text)):08x}"


def script_of(program: str) -> str:
    """Return the script or module that an identity names."""
    return program.rpartition(" ")[0]


def has_plan() -> bool:
    """Report whether this process has applied the plan, or the one that spawned it has."""
    return os.environ.get(CLAIM_VARIABLE) == identity()


def claim(via: str) -> bool:
    """Report whether this process must apply the plan in the given way.

    Each rank applies it once, so that a wrapper's second training starts without it.
    """
    if plan().get("via") != via:
        return False
    if has_plan():
        return True
    applied = [f.get("program") for f in facts.read("applied") if f["rank"] == process.rank()]
    planned = {plan().get("program", ""), *plan().get("ranks", ())}
    # The facts of an attempt under release b8f37b99 have the second form.
    if planned & {identity(), identity(with_meeting_place=True)}:
        is_due = identity() not in applied
    elif plan().get("any_arguments") and script_of(identity()) in map(script_of, planned):
        is_due = not applied
    else:
        # Lightning starts the other ranks from the first, and gives them more arguments for Hydra.
        parent = os.environ.get(CLAIM_VARIABLE, "")
        is_due = script_of(parent) == script_of(identity()) and not applied
    if is_due:
        facts.report("applied", program=identity())
        os.environ[CLAIM_VARIABLE] = identity()
    return is_due


def extend_arguments() -> None:
    """Add the arguments of --on-resume to a training whose wrapper has not passed them on."""
    if "--multiprocessing-fork" in sys.argv or added_at() is not None:
        return
    if claim("command"):
        sys.argv.extend(plan()["args"])
