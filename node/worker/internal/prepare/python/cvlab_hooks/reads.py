"""List the paths that a program uses besides its inputs, in runs.ReadsFile. See node/internal/unlisted.

A line has the time, whether the path is absent, its places.Source, the change time of a file that the
program has opened or else 0, and the path. Processes read each other's lines, so that a loader's new
workers repeat none.
"""

import genericpath
import os
import sys
import time

from . import process
from .links import replace

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

# As in executor/internal/writes.
MAX_ENTRIES = 16
MAX_PATHS = 20_000

MAX_DIRS = 200  # as in localdata.Holds
IN_RUN = "/.run/"  # as places.InRun

STANDARD = os.path.dirname(os.__file__) + "/", os.path.dirname(__file__) + "/", "<frozen "

known = tuple(path.rstrip("/") + "/" for path in os.environ.get("CVLAB_KNOWN_PATHS", "").split("\n"))
run_dirs = process.run_dir + "/", os.path.realpath(process.run_dir) + "/"
listing = process.beside_facts("-reads")
offset = 0
LIBRARY, BELOW_NAMED, NAMED, CURRENT = range(4)
ANCESTOR, TESTED, LISTED, OPENED = range(4)
seen: "dict[str, int]" = {"/": ANCESTOR}
entries: "dict[str, int]" = {}


def admit(path: str) -> bool:
    """Count a path as an entry of its directory, unless that or an ancestor has enough."""
    if path in seen:
        return True
    directory, name = os.path.split(path)
    if len(seen) >= MAX_PATHS or entries.get(directory, 0) >= MAX_ENTRIES or not admit(directory):
        return False
    seen[path] = ANCESTOR
    if not name.startswith(".") and directory != "/":
        entries[directory] = entries.get(directory, 0) + 1
    return True


def caller() -> "Any":
    """Return the nearest frame outside the standard library, or None during the search for a module."""
    frame = sys._getframe()
    while frame.f_back and is_standard(frame):
        if frame.f_code.co_filename.startswith("<frozen importlib"):
            return None
        frame = frame.f_back
    return frame


def is_standard(frame: "Any") -> bool:
    return bool(frame.f_code.co_filename.startswith(STANDARD)) and "-packages/" not in frame.f_code.co_filename


def is_own(frame: "Any") -> bool:
    return not is_standard(frame) and "-packages/" not in frame.f_code.co_filename


def is_current(frame: "Any") -> bool:
    """Report whether huggingface_hub has asked its server for a branch, or torch.hub reloads a repository."""
    name = frame and frame.f_code.co_name
    is_reloaded = name == "_remove_if_exists" and frame.f_back.f_locals.get("force_reload")
    return bool(is_reloaded or name == "_cache_commit_hash_for_specific_revision")


def source_of(path: str, frame: "Any") -> int:
    """Look for a path among the arguments with which the program has called a library."""
    if is_own(frame):
        return NAMED
    if is_current(frame):
        return CURRENT
    while frame.f_back and not is_own(frame.f_back):
        frame = frame.f_back
    values = [frame.f_locals.get(name) for name in frame.f_code.co_varnames[: frame.f_code.co_argcount]]
    # The __fspath__ of other types may download a file.
    names = [str(value) for value in values if type(value) is str or type(value).__module__.startswith("pathlib")]
    paths = [os.path.abspath(os.path.expanduser(name)) for name in names]
    is_below = any(path.startswith(other + "/") for name, other in zip(names, paths) if "/" in name)
    return NAMED if path in paths else BELOW_NAMED if is_below else LIBRARY


def add(path: str, use: int, source: int, is_absent: bool) -> None:
    global offset
    fd = os.open(listing, os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o644)
    try:
        start = offset
        lines = os.pread(fd, max(0, os.fstat(fd).st_size - start), start).rpartition(b"\n")[0]
        offset = start + len(lines)
        for fields in (line.split(" ", 4) for line in os.fsdecode(lines).split("\n")):
            if len(fields) == 5 and fields[4].startswith("/") and admit(fields[4]):
                seen[fields[4]] = max(seen[fields[4]], LISTED if fields[1] == fields[3] == "0" else OPENED)
        if seen[path] < use:
            seen[path] = OPENED if is_absent else max(use, LISTED)
            made = os.stat(path).st_ctime_ns if use == OPENED and not is_absent else 0
            os.write(fd, os.fsencode(f"{time.time_ns()} {is_absent:d} {source} {made} {path}\n"))
    finally:
        os.close(fd)


def holds_data(directory: str) -> bool:
    """Do what localdata.Holds does, but now: shipped files are gone when the run has ended."""
    pending = [directory]
    for _ in range(MAX_DIRS):
        if not pending:
            return False
        at = pending.pop()
        fd = os.open(at, os.O_RDONLY | os.O_DIRECTORY)  # a listing by name would be noted
        try:
            with os.scandir(fd) as found:
                for entry in found:
                    if entry.name.upper().startswith((".", "README", "__PYCACHE__")):
                        continue
                    if not entry.is_dir():
                        return True
                    pending.append(f"{at}/{entry.name}")
        finally:
            os.close(fd)
    return True


def note_in_run(path: str, entry: str, use: int) -> None:
    """List what the program misses in its run directory, which the submitter's project may have."""
    is_absent = not os.access(path, os.F_OK)
    if seen.get(entry) or not (is_absent or use == LISTED):
        return
    frame = caller()
    is_programs = frame and source_of(path, frame) == NAMED and os.path.realpath(path).startswith(run_dirs)
    if is_programs and (is_absent or not holds_data(path)) and admit(entry):
        add(entry, TESTED, NAMED, is_absent)


def note(name: "Any", use: int, needs_direct: bool = False) -> None:
    try:
        path = "/" + os.path.abspath(os.fsdecode(name)).lstrip("/")
        if "-packages/" in path or "\n" in path or path == listing:
            return
        if "/.views/huggingface-" in path or "/.views/torch-" in path:  # see datasets/weights.go
            path = os.path.realpath(path)
        if "/refs/" in path and is_current(caller()):
            path = os.path.dirname(path)  # the file may be listed already
        if path.startswith(run_dirs):
            run_dir = next(filter(path.startswith, run_dirs))
            note_in_run(path, IN_RUN + path[len(run_dir) :], use)
        elif seen.get(path, ANCESTOR) < use and not f"{path}/".startswith(known) and admit(path):
            frame = caller()
            # torch.hub imports the repository that it has found, and imports are not listed.
            if frame and (is_own(frame) or not needs_direct or frame.f_globals.get("__name__") == "torch.hub"):
                add(path, use, source_of(path, frame), not os.access(path, os.F_OK))
    except Exception:  # the program's own call reports a bad name
        pass


def audit(event: str, arguments: "Any") -> None:
    # An exiting interpreter sets the names of a module to None, but still calls this.
    if event not in {"open", "os.listdir", "os.scandir"} or os is None or note is None:
        return
    if not isinstance(arguments[0], int) and (event != "open" or not arguments[2] & (os.O_WRONLY | os.O_CREAT)):
        note(arguments[0] or ".", OPENED if event == "open" else LISTED)


def observe(owner: "Any", name: str) -> None:
    """Wrap a test for a path, since a program may silently do without what it does not find."""
    plain = getattr(owner, name)

    def test(*args: "Any", **kwargs: "Any") -> "Any":
        found = plain(*args, **kwargs)
        if args and note is not None:
            note(args[0], TESTED, needs_direct=found)
        return found

    replace(owner, name, test)


def observe_pathlib(pathlib: "Any") -> None:
    for name in "exists", "is_file", "is_dir":
        observe(pathlib.Path, name)


def observe_native(owner: "Any", name: str, path_of: "Any") -> None:
    """Wrap a function that opens a file outside Python. path_of takes its arguments, and returns None for a write."""
    plain = getattr(owner, name)

    def call(*args: "Any", **kwargs: "Any") -> "Any":
        try:
            note(path_of(*args, **kwargs), OPENED)
        except TypeError:  # the call itself reports bad arguments
            pass
        return plain(*args, **kwargs)

    call.__module__ = getattr(owner, "__module__", owner.__name__)  # so that it can be pickled
    call.__name__ = call.__qualname__ = name
    call.__doc__ = plain.__doc__
    vars(call).update(__wrapped__=plain)
    setattr(owner, name, call)


def observe_library(module: "Any") -> None:
    if module.__name__ == "h5py":
        observe_native(module.File, "__init__", lambda _, name, mode="r", *_a, **_k: name if mode == "r" else None)
    elif module.__name__ == "lmdb":
        observe_native(module, "open", lambda path, *_, readonly=False, **_k: path if readonly else None)
    else:
        observe_native(module, "imread" if module.__name__ == "cv2" else "load_file", lambda filename, *_, **_k: filename)


def install() -> None:
    sys.addaudithook(audit)
    for name in "exists", "isfile", "isdir":
        observe(genericpath, name)
        setattr(os.path, name, getattr(genericpath, name))
