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
import itertools
import numbers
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
# Bounds the counters that are reported of a checkpoint.
MAX_COUNTERS = 16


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
        # The file from which optimizers take their state: "own", "foreign" or "" for none, and the
        # digest of an own one.
        self.origin = ""
        self.digest = ""
        self.stateless = False
        # The lowest value of each counter in the own checkpoints that were loaded.
        self.counters: dict[str, int] = {}

    def wants(self, content: Content) -> bool:
        self.plain_files += not content.optimizer
        return content.optimizer or content.weights and self.plain_files <= MAX_PLAIN_FILES

    def saved(self, value: object, target: Any) -> None:
        content = examine(value)
        if not self.wants(content):
            return
        size, digest = identify(target)
        position = counters(value) if content.optimizer else {}
        facts.report("saved", digest=digest, size=size, counters=position, **content._asdict())
        path = target if is_path(target) else getattr(target, "name", None)
        if is_path(path):
            facts.report_output(os.fsdecode(path))  # type: ignore[arg-type]

    def loaded(self, value: object, source: Any) -> None:
        content = examine(value)
        if (self.trained or self.loaded_own) and not content.optimizer or not self.wants(content):
            return
        digest = own_digest(source)
        self.loaded_own = self.loaded_own or bool(digest)
        if not content.optimizer:
            return
        if digest:
            for name, count in counters(value).items():
                self.counters[name] = min(count, self.counters.get(name, count))
        elif self.origin == "own" and not self.trained:
            return  # such as a teacher, which was published with its optimizer
        self.origin = "own" if digest else "foreign"
        self.digest = digest
        self.stateless = content.stateless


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
        if own_digest(source):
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
            optimizer, stateless = True, stateless or not has_history(item.state)
        elif isinstance(item, dict) and isinstance(item.get("param_groups"), list):
            if isinstance(item.get("state"), Mapping):
                optimizer, stateless = True, stateless or not has_history(item["state"])
        elif isinstance(item, (dict, list, tuple)):
            values = item.values() if isinstance(item, dict) else item
            queue.extend(v for v, _ in zip(values, range(100)))
    return Content(optimizer, weights, stateless)


def has_history(state: Mapping[Any, Any]) -> bool:
    """Report whether an optimizer's state holds anything that steps have put there."""
    for entry in state.values():
        values = entry.values() if isinstance(entry, Mapping) else [entry]
        # Adagrad fills its state when it is created.
        if any(value is not None for value in values) and steps_in(entry) != 0:
            return True
    return False


def steps_in(entry: object) -> int | None:
    """Return the number of steps in the state of one parameter, if that is known."""
    steps = entry.get("step") if isinstance(entry, Mapping) else None
    if isinstance(steps, sys.modules["torch"].Tensor):
        # Reading from a GPU would fail while a CUDA graph is being captured.
        is_readable = steps.device.type == "cpu" and steps.numel() == 1
        return int(steps) if is_readable else None
    return steps if isinstance(steps, int) else None


def counters(checkpoint: object) -> dict[str, int]:
    """Return the integers in the top two levels of a checkpoint. Its position is among them."""
    parts = {"": checkpoint}
    if isinstance(checkpoint, dict):
        parts.update((f"{key}.", part) for key, part in itertools.islice(checkpoint.items(), 100))
    found = {}
    for prefix, part in parts.items():
        # A restored scheduler counts on even if the program begins its epochs again.
        if isinstance(part, dict) and "_step_count" not in part:
            for key, value in itertools.islice(part.items(), 100):
                if isinstance(value, numbers.Integral) and not isinstance(value, bool):
                    found[f"{prefix}{key}"[:50]] = max(-(2**62), min(int(value), 2**62))
    return dict(itertools.islice(found.items(), MAX_COUNTERS))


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


def own_digest(source: Any) -> str:
    """Return what identifies a file if this experiment has saved its content, and otherwise ""."""
    published = os.environ.get("CVLAB_RESUME_FROM")
    if published and is_path(source):
        path = os.path.realpath(os.fsdecode(source))
        if (path + "/").startswith(published + "/"):
            return path
    known = {fact["digest"] for fact in facts.read("saved") if fact["digest"]}
    digest = identify(source)[1] if known else ""
    return digest if digest in known else ""
