"""Observe torch.save and torch.load.

A checkpoint is identified by its content, because programs save to buffers, and rename, link and
copy their files.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import hashlib
import io
import os
import pickle
import sys
import zipfile
from collections.abc import Iterator, Mapping
from types import ModuleType
from typing import IO, Any, NamedTuple

from . import Guard, facts, note

# Bounds the search of a saved or loaded object, which may be a dataset.
MAX_ITEMS = 20_000
# Bounds the files without optimizer state that are identified, since data is saved and loaded too.
MAX_PLAIN_FILES = 1000


class Content(NamedTuple):
    """What a saved object contains."""

    optimizer: bool
    weights: bool  # outside the optimizer
    stateless: bool  # it has an optimizer without running averages, such as plain SGD


class Files:
    """What this process has saved and loaded."""

    def __init__(self) -> None:
        self.trained = False  # set by the first optimizer step
        self.plain_files = 0
        self.loaded_own = False
        # The origin of the optimizer state that was loaded last: "own", "foreign" or "".
        self.origin = ""
        self.stateless = False

    def wants(self, content: Content) -> bool:
        self.plain_files += not content.optimizer
        return content.optimizer or content.weights and self.plain_files <= MAX_PLAIN_FILES

    def saved(self, value: object, target: Any) -> None:
        content = examine(value)
        if not self.wants(content):
            return
        size, digest = identify(target)
        optimizer, weights, _ = content
        facts.report("saved", digest=digest, size=size, optimizer=optimizer, weights=weights)
        path = target if is_path(target) else getattr(target, "name", None)
        if is_path(path):
            facts.report_output(os.fsdecode(path))  # type: ignore[arg-type]

    def loaded(self, value: object, source: Any) -> None:
        content = examine(value)
        if (self.trained or self.loaded_own) and not content.optimizer or not self.wants(content):
            return
        own = is_own(source)
        self.loaded_own = self.loaded_own or own
        if content.optimizer:
            self.origin, self.stateless = "own" if own else "foreign", content.stateless


files = Files()


def install(serialization: ModuleType) -> None:
    plain_save, plain_load = serialization.save, serialization.load

    @functools.wraps(plain_save)
    def save(obj: object, f: Any, *args: Any, **kwargs: Any) -> None:
        plain_save(obj, f, *args, **kwargs)
        if files.trained:
            with Guard("record a checkpoint"):
                files.saved(obj, f)

    @functools.wraps(plain_load)
    def load(f: Any, *args: Any, **kwargs: Any) -> Any:
        try:
            value = plain_load(f, *args, **kwargs)
        except pickle.UnpicklingError as error:
            if not may_relax(error, f, kwargs):
                raise
            note("loading a checkpoint with weights_only=False, because this experiment wrote it")
            value = plain_load(f, *args, **{**kwargs, "weights_only": False})
        with Guard("identify a checkpoint"):
            files.loaded(value, f)
        return value

    vars(serialization).update(save=save, load=load)
    torch = sys.modules["torch"]
    if getattr(torch, "save", None) is plain_save:  # imported before the hooks were installed
        vars(torch).update(save=save, load=load)


def may_relax(error: Exception, source: Any, options: dict[str, Any]) -> bool:
    """Report whether PyTorch's default refused a file of this experiment, and rewind the file."""
    if options.get("weights_only") is not None or "weights_only" not in str(error):
        return False
    with Guard("identify a checkpoint"):
        if is_own(source):
            if not is_path(source):
                source.seek(0)
            return True
    return False


def examine(value: object) -> Content:
    """Search for the structure of an optimizer's state at any depth. Keys would mislead."""
    torch = sys.modules["torch"]
    optimizer = weights = stateless = False
    queue = collections.deque([value] if not isinstance(value, torch.Tensor) else [])
    for _ in range(MAX_ITEMS):
        if not queue:
            break
        item = queue.popleft()
        if isinstance(item, (torch.Tensor, torch.nn.Module)):
            weights = weights or not isinstance(item, torch.ByteTensor)  # a generator's state
        elif isinstance(item, torch.optim.Optimizer):
            optimizer, stateless = True, stateless or not item.state
        elif isinstance(item, dict) and isinstance(item.get("param_groups"), list):
            optimizer = optimizer or isinstance(item.get("state"), Mapping)
            stateless = stateless or not item.get("state")
        elif isinstance(item, (dict, list, tuple)):
            values = item.values() if isinstance(item, dict) else item
            queue.extend(v for v, _ in zip(values, range(100)))
    return Content(optimizer, weights, stateless)


def is_path(target: object) -> bool:
    return isinstance(target, (str, bytes, os.PathLike))


@contextlib.contextmanager
def reading(target: Any) -> Iterator[IO[bytes] | None]:
    """Open a path, a buffer or an open file for reading, without moving its position."""
    if isinstance(target, io.BytesIO):
        position = target.tell()
        try:
            yield target
        finally:
            target.seek(position)
        return
    if not is_path(target):
        try:
            target.flush()
            target = f"/proc/self/fd/{target.fileno()}"
        except (AttributeError, OSError):
            target = ""
    if not os.path.isfile(target):  # such as a pipe, or a stream to a server
        yield None
        return
    with open(target, "rb") as file:
        yield file


def identify(target: Any) -> tuple[int, str]:
    """Return the size and the digest of a checkpoint, as node/internal/resume computes them.

    For an archive, the digest covers the checksums of all members and the whole pickle, which is
    the only part that can run code. The tensors need not be read.
    """
    with reading(target) as file:
        if file is None:
            return 0, ""
        digest, size = hashlib.sha256(), file.seek(0, os.SEEK_END)
        file.seek(0)
        if file.read(4) != b"PK\x03\x04":
            file.seek(0)
            for block in iter(functools.partial(file.read, 1 << 20), b""):
                digest.update(block)
            return size, digest.hexdigest()
        with zipfile.ZipFile(file) as archive:
            for member in archive.infolist():
                digest.update(b"%d %d\n" % (member.CRC, member.file_size))
                if member.filename.endswith("/data.pkl"):
                    member.CRC = None  # type: ignore[assignment]  # PyTorch may omit checksums
                    digest.update(archive.read(member))
        return size, digest.hexdigest()


def is_own(source: Any) -> bool:
    """Report whether this experiment has saved the content of a file."""
    published = os.environ.get("CVLAB_RESUME_FROM")
    if published and is_path(source):
        if (os.path.realpath(os.fsdecode(source)) + "/").startswith(published + "/"):
            return True
    known = {fact["digest"] for fact in facts.read("saved") if fact["digest"]}
    return bool(known) and identify(source)[1] in known
