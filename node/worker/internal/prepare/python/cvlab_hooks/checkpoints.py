"""Observe torch.save and torch.load.

A checkpoint is identified by its content, because programs save to buffers, and rename, link and
copy their files.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import hashlib
import importlib
import inspect
import io
import itertools
import numbers
import os
import pickle
import sys
import time
import zipfile
import zlib
from collections.abc import Iterator, Mapping
from types import ModuleType
from typing import IO, Any, Callable, NamedTuple

from . import Guard, facts, note, process, waits
from .spans import FILE_CLOCK, spans

# Bounds the search of a saved or loaded object, which may be a dataset.
MAX_ITEMS = 20_000
# Bounds the files without optimizer state that are identified, since data is saved and loaded too.
MAX_PLAIN_FILES = 1000
# Bounds the search in further loads. A checkpoint has its optimizer near the top.
FEW_ITEMS = 50
# Bounds the counters that are reported of a checkpoint.
MAX_COUNTERS = 16
# Bounds the own files that are reported as loaded.
MAX_OWN_LOADS = 16

SCALARS = frozenset({bool, int, float, str, bytes, type(None)})


class Content(NamedTuple):
    """What a saved object contains."""

    optimizers: list[object]  # the param_groups of each
    weights: bool  # outside the optimizer
    stateless: bool  # it has an optimizer without running averages, such as plain SGD


class Files:
    """What this process has saved and loaded."""

    def __init__(self) -> None:
        self.trained = False  # set by the first optimizer step
        self.find_steps: Callable[[], None] = lambda: None  # sets trained if no hook saw the step
        self.plain_saves = self.plain_loads = 0
        self.own: list[str] = []  # the digests of the own files that were loaded before training
        # The param_groups of the newest optimizer states from own files, each with its digest.
        self.states: collections.deque[tuple[object, str]] = collections.deque(maxlen=MAX_OWN_LOADS)
        # The file from which optimizers take their state: "own", "foreign" or "" for none, and the
        # digest of an own one.
        self.origin = ""
        self.digest = ""
        self.stateless = False
        # The lowest value of each counter in the own checkpoints that were loaded.
        self.counters: dict[str, int] = {}

    def saved(self, value: object, target: Any, began: float) -> None:
        if not self.trained:
            self.find_steps()
        if not self.trained:
            return
        content = examine(value)
        self.plain_saves += not content.optimizers
        if not (content.optimizers or content.weights):
            return
        at = spans.saved(began)
        if not content.optimizers and self.plain_saves > MAX_PLAIN_FILES:
            return
        try:
            size, digest = identify(target)
        except (zipfile.BadZipFile, EOFError, OSError):
            if process.world_size() <= 1:
                raise
            size, digest = 0, ""  # another rank is writing the same file, and will report it
        name: Any = target if is_path(target) else getattr(target, "name", None)
        path = os.path.realpath(os.fsdecode(name)) if is_path(name) else ""
        facts.report(
            "saved",
            digest=digest,
            size=size,
            target=zlib.crc32(os.fsencode(path)),
            at=at,
            span=f"{process.attempt} {spans.steps}",
            counters=counters(value) if content.optimizers else {},
            optimizer=bool(content.optimizers),
            weights=content.weights,
            stateless=content.stateless,
        )
        if path:
            facts.report_output(path)

    def loaded(self, value: object, source: Any) -> None:
        reads_data = self.plain_loads >= MAX_PLAIN_FILES
        content = examine(value, FEW_ITEMS if reads_data else MAX_ITEMS)
        self.plain_loads += not content.optimizers
        is_listing = not self.trained and len(self.own) < MAX_OWN_LOADS
        if not (content.optimizers or (content.weights and is_listing and not reads_data)):
            return
        digest = own_digest(source)
        if digest and is_listing and digest not in self.own:
            self.own.append(digest)
        if not content.optimizers:
            return
        if digest:
            self.states.extend((groups, digest) for groups in content.optimizers if groups)
            for name, count in counters(value).items():
                self.counters[name] = min(count, self.counters.get(name, count))
        elif self.origin == "own" and not self.trained:
            return  # such as a teacher, which was published with its optimizer
        self.origin = "own" if digest else "foreign"
        self.digest = digest
        self.stateless = content.stateless

    def digest_of(self, state: object) -> str:
        """Return the digest of the own file with a state, or else of the last one with any."""
        groups = state.get("param_groups") if isinstance(state, dict) else None
        return next((digest for known, digest in self.states if known is groups), self.digest)


files = Files()


def install(serialization: ModuleType) -> None:
    plain_save, plain_load = serialization.save, serialization.load

    def observe_save(obj: object, f: Any, *args: Any, **kwargs: Any) -> None:
        began = time.clock_gettime(FILE_CLOCK)
        plain_save(obj, f, *args, **kwargs)
        if not waits.is_fetching():
            with Guard("record a checkpoint"):
                files.saved(obj, f, began)

    def observe_load(f: Any, *args: Any, **kwargs: Any) -> Any:
        try:
            value = plain_load(f, *args, **kwargs)
        except pickle.UnpicklingError as error:
            if not may_relax(error, f, kwargs):
                raise
            note("loading a checkpoint with weights_only=False, because this experiment wrote it")
            value = plain_load(f, *args, **{**kwargs, "weights_only": False})
        if not waits.is_fetching():
            with Guard("identify a checkpoint"):
                files.loaded(value, f)
        return value

    save = with_parameters_of(plain_save, untraced(observe_save))
    load = with_parameters_of(plain_load, untraced(observe_load))
    vars(serialization).update(save=save, load=load)
    torch = sys.modules["torch"]
    if getattr(torch, "save", None) is plain_save:  # imported before the hooks were installed
        vars(torch).update(save=save, load=load)


def with_parameters_of(plain: Any, function: Callable[..., Any]) -> Any:
    """Return a function that is declared like plain, and passes all its arguments to function.

    functools.wraps is not enough, because programs look for a parameter in __code__.co_varnames.
    """
    signature = inspect.signature(plain, follow_wrapped=False)
    bare = [p.replace(default=p.empty, annotation=p.empty) for p in signature.parameters.values()]
    passed = ", ".join(f"{p}={p}" if p.kind == p.KEYWORD_ONLY else str(p) for p in bare)
    scope = {"__name__": __name__, "_function": function}
    source = f"def wrapper{inspect.Signature(bare)}: return _function({passed})"
    exec(compile(source, f"<cvlab's {plain.__name__}>", "exec"), scope)
    wrapper: Any = scope["wrapper"]
    wrapper.__defaults__, wrapper.__kwdefaults__ = plain.__defaults__, plain.__kwdefaults__
    return functools.wraps(plain)(wrapper)


def untraced(function: Callable[..., Any]) -> Callable[..., Any]:
    """Hide a function from torch.compile, which fails on hooks. A call ends the current graph."""
    try:
        hidden = importlib.import_module("torch._compile")._disable_dynamo(function)
    except (ImportError, AttributeError):  # before PyTorch 2.1
        return function

    def call(*args: Any, **kwargs: Any) -> Any:
        # The first call of hidden imports the compiler, which takes seconds.
        return (hidden if "torch._dynamo" in sys.modules else function)(*args, **kwargs)

    return call


def may_relax(error: Exception, source: Any, options: dict[str, Any]) -> bool:
    """Report whether PyTorch's default refused a file of this experiment, and rewind the file."""
    # In all versions that refuse by default, the parameter's default is None.
    if options.get("weights_only") is not None or "weights_only" not in str(error):
        return False
    with Guard("identify a checkpoint"):
        if own_digest(source):
            if not is_path(source):
                source.seek(0)
            return True
    return False


def examine(value: object, limit: int = MAX_ITEMS) -> Content:
    """Search for the structure of an optimizer's state at any depth. Keys would mislead."""
    torch = sys.modules["torch"]
    optimizers: list[object] = []
    weights = stateless = False
    queue = collections.deque([value] if not isinstance(value, torch.Tensor) else [])
    for _ in range(limit):
        if not queue:
            break
        item = queue.popleft()
        if isinstance(item, (torch.Tensor, torch.nn.Module)):
            weights = weights or not isinstance(item, torch.ByteTensor)  # a generator's state
        elif isinstance(item, torch.optim.Optimizer):
            optimizers.append(None)  # its groups would keep the parameters in memory
            stateless = stateless or not has_history(item.state)
        elif isinstance(item, dict) and isinstance(item.get("param_groups"), list):
            if isinstance(item.get("state"), Mapping):
                optimizers.append(item["param_groups"])
                stateless = stateless or not has_history(item["state"])
        elif isinstance(item, (dict, list, tuple)):
            values = itertools.islice(item.values() if isinstance(item, dict) else item, 100)
            queue.extend([v for v in values if type(v) not in SCALARS])
    return Content(optimizers, weights, stateless)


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
    known = {fact["digest"] for fact in facts.read("saved") if fact["digest"]}
    digest = identify(source)[1] if known else ""
    if digest in known:
        return digest
    published = os.environ.get("CVLAB_RESUME_FROM")
    if published and is_path(source):
        path = os.path.realpath(os.fsdecode(source))
        if (path + "/").startswith(published + "/"):
            return path
    return ""
