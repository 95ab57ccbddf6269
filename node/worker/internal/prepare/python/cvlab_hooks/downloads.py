"""Serialize downloads into a dataset directory, which the runs and ranks of a machine share.

torchvision checks whether a dataset exists, writes the archive under its final name, and extracts
it over any existing files. If several processes do so concurrently, some read a partial file. With
this module, the others wait and then find the complete dataset. A single process is unaffected.

A run whose directory is private takes the downloaded files from CVLAB_DOWNLOADS instead.
"""

import contextlib
import fcntl
import functools
import hashlib
import inspect
import os
import shutil
import sys
import tarfile
import threading
import zipfile
from typing import Any, Callable, Iterator, Optional

from . import note

mine = threading.local()  # has the attribute "turn" while this thread may download


METHODS = "download", "_download", "parse_archives"  # methods that write into self.root


def take_turns(datasets: Any) -> None:
    """Patch torchvision's datasets so that only one process downloads at a time."""
    if hasattr(datasets, "cvlab_takes_turns"):  # a run submitted by another run may load this module twice
        return
    datasets.cvlab_takes_turns = True
    datasets.utils.extract_archive = once(datasets.utils.extract_archive)
    cache = os.environ.get("CVLAB_DOWNLOADS")
    if cache:
        wrapped = through_cache(datasets.utils.download_url, cache)
        plain = datasets.utils.download_url
        for name, module in list(sys.modules.items()):  # each has imported the function
            if name.startswith(datasets.__name__) and vars(module).get("download_url") is plain:
                vars(module)["download_url"] = wrapped
    public: "list[Any]" = [kind for kind in vars(datasets).values() if isinstance(kind, type)]
    for kind in {base for child in public for base in child.__mro__ if base.__module__.startswith(datasets.__name__)}:
        for name in METHODS:
            if name in vars(kind):
                setattr(kind, name, method_in_turn(vars(kind)[name]))
    for kind in public:
        if not any(hasattr(kind, name) for name in METHODS) and "download" in inspect.signature(kind.__init__).parameters:
            kind.__init__ = making_in_turn(kind.__init__)


def through_cache(plain: Callable[..., Any], cache: str) -> Callable[..., Any]:
    """Wrap download_url so that a machine fetches each file once."""

    @functools.wraps(plain)
    def download(url: str, root: Any, filename: Any = None, md5: Any = None, *args: Any, **kwargs: Any) -> Any:
        target = os.path.join(os.path.expanduser(root), filename or os.path.basename(url))
        kept = os.path.join(cache, hashlib.sha256(f"{url} {md5}".encode()).hexdigest()[:32])
        made = None if os.path.exists(target) else cached(kept, lambda to: plain(url, to, "file", md5, *args, **kwargs))
        if made is None:
            return plain(url, root, filename, md5, *args, **kwargs)
        os.makedirs(os.path.dirname(target) or ".", exist_ok=True)
        try:
            os.link(os.path.join(made, "file"), target)
        except OSError:  # a layer is another file system
            shutil.copyfile(os.path.join(made, "file"), target)
        return None

    return download


def cached(entry: str, fill: Callable[[str], Any]) -> Optional[str]:
    """Return the directory of a cache's entry, which one process fills, or None without a cache."""
    place = lock(entry)
    if place is None:
        return None
    whole, partial = os.path.join(entry, "whole"), os.path.join(entry, "partial")
    try:
        if not os.path.exists(whole):
            shutil.rmtree(partial, ignore_errors=True)
            os.mkdir(partial)
            fill(partial)
            os.rename(partial, whole)
    finally:
        os.close(place)
    return whole


def link_extracted(archive: Any, to: Any, plain: Callable[..., Any]) -> bool:
    """Link the content of an archive from the cache, so that each version of the code adds no copy."""
    cache, info = os.environ.get("CVLAB_DOWNLOADS"), os.stat(archive)
    if not cache or info.st_nlink == 1:
        return False
    made = cached(os.path.join(cache, f"{info.st_ino}-{info.st_mtime_ns}"), lambda into: plain(archive, into, False))
    try:
        for directory, inner, files in os.walk(made) if made else ():
            target = os.path.join(to, os.path.relpath(directory, made))
            os.makedirs(target, exist_ok=True)
            for name in files + [name for name in inner if os.path.islink(os.path.join(directory, name))]:
                os.link(os.path.join(directory, name), os.path.join(target, name), follow_symlinks=False)
    except OSError:
        return False
    return made is not None


def method_in_turn(plain: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a method that downloads into self.root with the directory lock."""

    @functools.wraps(plain)
    def download(self: Any, *args: Any, **kwargs: Any) -> Any:
        with turn(self.root):
            return plain(self, *args, **kwargs)

    return download


def making_in_turn(plain: Callable[..., None]) -> Callable[..., None]:
    """Wrap the constructor of a dataset that downloads during initialization."""

    @functools.wraps(plain)
    def make(self: Any, *args: Any, **kwargs: Any) -> None:
        try:
            given = inspect.signature(plain).bind(self, *args, **kwargs).arguments
        except TypeError:
            given = {}  # the call below raises the error
        with turn(given["root"]) if given.get("download") and "root" in given else contextlib.nullcontext():
            plain(self, *args, **kwargs)

    return make


@contextlib.contextmanager
def turn(directory: Any) -> Iterator[None]:
    """Wait for exclusive access to a directory on this machine; proceed if it cannot be locked."""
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
    """Lock the directory itself and return its descriptor, or None on failure.

    Such a lock leaves no file behind, is released when the process exits, and also works on file
    servers, among the runs of one machine.
    """
    place = None
    try:
        os.makedirs(directory, exist_ok=True)
        place = os.open(directory, os.O_RDONLY)
        try:
            fcntl.flock(place, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            note(f"waiting for another process to finish downloading into {directory}")
            fcntl.flock(place, fcntl.LOCK_EX)
        return place
    except OSError:
        if place is not None:
            os.close(place)
        return None


def once(plain: Callable[..., Any]) -> Callable[..., Any]:
    """Skip archives that are fully extracted; some datasets re-extract while other runs are reading."""

    @functools.wraps(plain)
    def extract(from_path: Any, to_path: Any = None, remove_finished: bool = False) -> Any:
        to = os.path.dirname(from_path) if to_path is None else to_path
        if remove_finished or not (is_unpacked(from_path, to) or link_extracted(from_path, to, plain)):
            return plain(from_path, to_path, remove_finished)
        return to

    return extract


def is_unpacked(archive: Any, to: Any) -> bool:
    """Report whether a directory has all files of an archive, with matching sizes and, for tar, mtimes."""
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
