"""Find the files in which the output of this process ends up, also behind pipes."""

import os
import stat
import time

from . import attempt_dir, process, record

LOG_KEY = ".cvlab/out.log"
# The offset in a file that the output reaches with a delay. The node searches for its first line.
UNKNOWN = -1
MAX_PIPES = 4
MAX_WAIT = 0.2  # seconds, for the other commands of a pipeline to start or to catch up


def in_run(path: str) -> str:
    """Return a path relative to the run directory, or "" for one outside of it."""
    try:
        top, path = os.stat(process.run_dir), os.path.realpath(path)
        directory = os.path.dirname(path)
        while directory != "/":
            if os.path.samestat(os.stat(directory), top):  # it may be mounted in several places
                return path[len(directory) + 1 :]
            directory = os.path.dirname(directory)
    except OSError:
        pass
    return ""


def target(pid: object, fd: object) -> str:
    try:
        return os.readlink(f"/proc/{pid}/fd/{fd}")
    except OSError:
        return ""


def is_busy(pid: object) -> bool:
    return record.status(pid)[:1] in (["R"], ["D"])


def is_shell(pid: int) -> bool:
    return record.read(f"/proc/{pid}/cmdline").partition("\0")[0].endswith("sh")


def is_log(path: str) -> bool:
    """Report whether a path is the output of an attempt, in the directory of its token."""
    directory, name = os.path.split(path)
    term, _, index = os.path.basename(directory).partition("-")
    return name == "out.log" and term.isdigit() and index.isdigit()


def file_at(pid: object, fd: object) -> "dict[str, int]":
    """Return the name and size of an open file, if it is the run's output or in its directory."""
    path = target(pid, fd)
    try:
        info = os.stat(f"/proc/{pid}/fd/{fd}")
    except OSError:
        return {}
    if not stat.S_ISREG(info.st_mode):
        return {}
    name = in_run(path) or (LOG_KEY if is_log(path) else "")
    return {name: info.st_size} if name else {}


own_pipes: "set[str]" = set()


def claim(pipe: str) -> bool:
    """Report whether this is the first Python program that prints to a pipe."""
    try:
        os.makedirs(os.path.join(attempt_dir or os.devnull, "pipes", pipe))
    except OSError:
        return False
    own_pipes.add(pipe)
    return True


class Tracer:
    """Follows descriptors at one moment, such as the start of the process."""

    def __init__(self, ancestors: "list[int]") -> None:
        self.ancestors = ancestors
        self.deadline = time.monotonic() + MAX_WAIT
        self.readers: dict[str, str] = {}  # by pipe
        self.is_buffered = False

    def wait_for(self, pid: object) -> None:
        while is_busy(pid) and time.monotonic() < self.deadline:
            time.sleep(0.001)

    def reader_of(self, pipe: str) -> str:
        """Return the process that has a pipe as its input, once it waits for more, or ""."""
        if pipe not in self.readers:
            self.readers[pipe] = self.search(pipe)
            parent = os.getppid()
            # The shell may still be starting the rest of the pipeline.
            if not self.readers[pipe] and is_shell(parent):
                self.wait_for(parent)
                for child in record.read(f"/proc/{parent}/task/{parent}/children").split():
                    if int(child) > os.getpid():
                        self.wait_for(child)
                self.readers[pipe] = self.search(pipe)
            self.wait_for(self.readers[pipe])
        return self.readers[pipe]

    def search(self, pipe: str) -> str:
        newest = (pid for pid in reversed(os.listdir("/proc")) if pid.isdigit())
        return next((pid for pid in newest if target(pid, 0) == pipe), "")

    def follow(self, pid: object, fd: int, depth: int = 0) -> "dict[str, int]":
        """Return the files that a descriptor leads to, with their sizes. Copies come last."""
        path = target(pid, fd)
        if path.startswith("/dev/pts/"):
            return {LOG_KEY: UNKNOWN}
        if not path.startswith(("pipe:", "socket:")):
            return file_at(pid, fd)
        if depth >= MAX_PIPES or not self.ancestors:
            return {LOG_KEY: UNKNOWN}
        reader = self.reader_of(path)
        if not reader:  # an ancestor may pass the output on, or else a container's runtime does
            relay = next((p for p in self.ancestors if target(p, 1) not in self.readers), 0)
            return dict.fromkeys(self.follow(relay, 1, depth + 1) if relay else [LOG_KEY], UNKNOWN)
        found = self.follow(reader, 1, depth + 1)
        if record.read(f"/proc/{reader}/comm") == "tee\n":
            for copy in range(3, 6):
                found.update(file_at(reader, copy))
            return found
        # A filter may still hold the output of an earlier command that had the same pipe.
        self.is_buffered = True
        is_inherited = target(self.ancestors[0], 1) == path
        is_first = path in own_pipes or claim(path)
        return dict.fromkeys(found, UNKNOWN) if is_inherited or not is_first else found
