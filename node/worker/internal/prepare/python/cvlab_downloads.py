"""Runs of one machine, and the ranks of one run, share their data sets. This lets one process at a time download into a directory.

torchvision looks whether a data set is there, writes the archive under its final name, and unpacks it over what is there. Of several processes that
do so at once, some find half a file. With this module the others wait, and then find the data set whole. Nothing changes for who downloads alone.
"""

import contextlib
import fcntl
import functools
import inspect
import os
import sys
import tarfile
import threading
import zipfile
from typing import Any, Callable, Iterator, Optional

mine = threading.local()  # has the attribute "turn" while this thread may download


METHODS = "download", "_download", "parse_archives"  # that write into self.root


def take_turns(datasets: Any) -> None:
    """Let the data sets of torchvision be downloaded by one process at a time."""
    if hasattr(datasets, "cvlab_takes_turns"):  # a run that another run has submitted may find this module twice
        return
    datasets.cvlab_takes_turns = True
    datasets.utils.extract_archive = once(datasets.utils.extract_archive)
    public = [kind for kind in vars(datasets).values() if isinstance(kind, type)]
    for kind in {base for kind in public for base in kind.__mro__ if base.__module__.startswith(datasets.__name__)}:
        for name in METHODS:
            if name in vars(kind):
                setattr(kind, name, method_in_turn(vars(kind)[name]))
    for kind in public:
        if not any(hasattr(kind, name) for name in METHODS) and "download" in inspect.signature(kind.__init__).parameters:
            kind.__init__ = making_in_turn(kind.__init__)  # type: ignore[misc]


def method_in_turn(plain: Callable[..., Any]) -> Callable[..., Any]:
    """Change a method that downloads into self.root."""

    @functools.wraps(plain)
    def download(self: Any, *args: Any, **kwargs: Any) -> Any:
        with turn(self.root):
            return plain(self, *args, **kwargs)

    return download


def making_in_turn(plain: Callable[..., None]) -> Callable[..., None]:
    """Change a data set that downloads while it is made."""

    @functools.wraps(plain)
    def make(self: Any, *args: Any, **kwargs: Any) -> None:
        try:
            given = inspect.signature(plain).bind(self, *args, **kwargs).arguments
        except TypeError:
            given = {}  # the call below says what is wrong
        with turn(given["root"]) if given.get("download") and "root" in given else contextlib.nullcontext():
            plain(self, *args, **kwargs)

    return make


@contextlib.contextmanager
def turn(directory: Any) -> Iterator[None]:
    """Wait until no other process of this machine downloads into a directory. Where it cannot be locked, nobody waits."""
    if hasattr(mine, "turn"):
        yield
        return
    place = lock(os.path.expanduser(directory))
    mine.turn = place
    try:
        yield
    finally:
        del mine.turn
        if place is not None:
            os.close(place)


def lock(directory: str) -> Optional[int]:
    """Lock the directory itself: that leaves no file behind, ends with the process, and works on file servers, among the runs of one machine."""
    place = None
    try:
        os.makedirs(directory, exist_ok=True)
        place = os.open(directory, os.O_RDONLY)
        try:
            fcntl.flock(place, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"cvlab: waiting for another process to finish downloading into {directory}", file=sys.stderr, flush=True)
            fcntl.flock(place, fcntl.LOCK_EX)
        return place
    except OSError:
        if place is not None:
            os.close(place)
        return None


def once(plain: Callable[..., Any]) -> Callable[..., Any]:
    """Do not unpack again what lies there whole: some data sets do so each time, while other runs read the files."""

    @functools.wraps(plain)
    def extract(from_path: Any, to_path: Any = None, remove_finished: bool = False) -> Any:
        to = os.path.dirname(from_path) if to_path is None else to_path
        if remove_finished or not is_unpacked(from_path, to):
            return plain(from_path, to_path, remove_finished)
        return to

    return extract


def is_unpacked(archive: Any, to: Any) -> bool:
    """Say whether all files of an archive are in a directory, as long as they should be, and those of a tar as old."""
    try:
        if zipfile.is_zipfile(archive):
            with zipfile.ZipFile(archive) as packed:
                return all(os.path.getsize(os.path.join(to, i.filename)) == i.file_size for i in packed.infolist() if not i.is_dir())
        with tarfile.open(archive) as tar:
            for member in tar:
                there = os.lstat(os.path.join(to, member.name))
                if member.isreg() and (there.st_size, int(there.st_mtime)) != (member.size, int(member.mtime)):
                    return False
            return True
    except (OSError, tarfile.TarError, zipfile.BadZipFile, EOFError):
        return False
