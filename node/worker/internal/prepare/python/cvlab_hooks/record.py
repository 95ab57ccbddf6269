"""Append to this program's record in runs.ProcessesFile. See node/internal/trainings.

Each line adds fields to the record with its ID. The workers of multiprocessing share the record of
the program that started them.
"""

import os

from . import attempt_dir, process

# Holds the ID of the nearest Python program among the ancestors of a process.
VARIABLE = "CVLAB_PROCESS"
MAX_BYTES = 60 << 20  # the node reads 64 MiB

ESCAPES = {code: f"\\u{code:04x}" for code in (*range(32), ord('"'), ord("\\"))}

own = ""


def encode(value: object) -> str:
    """Return JSON. Importing the module would slow down every start of Python."""
    if isinstance(value, str):
        return '"' + value.translate(ESCAPES) + '"'
    if isinstance(value, dict):
        return "{" + ",".join(f"{encode(key)}:{encode(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(encode(item) for item in value) + "]"
    return "null" if value is None else str(value).lower()


def add(**fields: object) -> None:
    """Add fields to this program's record, or to the one that the field id names."""
    if not own:
        return
    line = (encode({"id": own, **fields}) + "\n").encode("utf-8", "replace")
    try:
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT
        fd = os.open(process.beside_facts("-processes"), flags, 0o644)
        try:
            # A full file still gets the ends, or the last programs would seem to have been killed.
            size = os.fstat(fd).st_size
            if size < MAX_BYTES or ("ended" in fields and size < MAX_BYTES + (1 << 20)):
                os.write(fd, line)
        finally:
            os.close(fd)
    except OSError:  # the program meets a full disk by itself
        pass


def read(path: str, limit: int = 1 << 20) -> str:
    """Return the beginning of a regular file, or "" if it cannot be read."""
    try:
        if not os.path.isfile(path):
            return ""
        with open(path, "rb") as file:
            return os.fsdecode(file.read(limit))
    except (OSError, ValueError):
        return ""


def status(pid: object) -> "list[str]":
    """Return the fields of /proc/PID/stat from the state on, or none if the process has ended."""
    fields = read(f"/proc/{pid}/stat", 4096).rpartition(") ")[2].split()
    return [] if fields[:1] == ["Z"] else fields


def identify(pid: object) -> str:
    """Return an ID that no later process gets, or "" if the process has ended."""
    fields = status(pid)
    return f"{pid}-{fields[19]}" if fields else ""


def ancestors() -> "list[int]":
    """Return the processes of the run that have led to this one, nearest first."""
    found, pid = [], os.getppid()
    while f"CVLAB_FACTS={process.facts_path}\0" in read(f"/proc/{pid}/environ"):
        found.append(pid)
        fields = status(pid)
        pid = int(fields[1]) if fields else 0
    return found


def enter(group: str) -> "tuple[list[str], list[str]]":
    """Join a group. Return its other members, and those that have died without leaving it."""
    alive: list[str] = []
    dead: list[str] = []
    directory = os.path.join(attempt_dir, group)
    try:
        if os.path.isdir(attempt_dir):
            os.makedirs(directory, exist_ok=True)
            for member in os.listdir(directory):
                if identify(member.partition("-")[0]) == member:
                    alive.append(member)
                elif leave(group, member):
                    dead.append(member)
            os.mkdir(os.path.join(directory, identify(os.getpid())))
    except OSError:  # after an exec, it is a member already
        pass
    return alive, dead


def leave(group: str, member: str) -> bool:
    try:
        os.rmdir(os.path.join(attempt_dir, group, member))
    except OSError:
        return False
    return True
