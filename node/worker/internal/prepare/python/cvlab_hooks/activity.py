"""Record what a program does that a training would: print scores, take steps and write logs."""

import _thread
import os
import sys
import time

from . import Guard, group, process, record, streams

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

SCORES = (
    *("loss", "acc", "val", "test", "train", "score", "reward", "map", "iou", "auc", "f1", "dice"),
    *("psnr", "mse", "mae", "ppl", "bleu", "fid", "err", "top", "epoch"),
)
COUNTERS = "epoch", "step", "iter"
DIGITS = str.maketrans("123456789", "000000000")
MAX_LINE = 400
MAX_WRITES = 100_000

LOGS = ".csv", ".tsv", ".jsonl", ".ndjson", ".json", ".txt", ".log", ".out"
MODELS = ".pt", ".pth", ".ckpt", ".tar", ".pkl", ".npz", ".bin", ".safetensors"
MAX_FILES = 300
MAX_SIMILAR_FILES = 100  # such as one for each sample
MAX_READS = 100
MAX_OPENS = 10_000

# Set if this process trains a model in shared memory, as in Hogwild.
shares_model = False
# Set once it has printed a score or taken a step.
has_trained = False


class Output:
    """Reads what the program prints, until that has shown a training."""

    def __init__(self, needs_anchor: bool) -> None:
        self.needs_anchor = needs_anchor
        self.anchors: list[str] = []
        self.rest = ""
        self.writes_left = MAX_WRITES
        self.positions: dict[str, str] = {}
        self.threads: dict[str, int] = {}  # by the form of the lines that they print
        self.has_parallel_threads = False
        self.scores = self.counts = False

    def watch(self, stream: "Any") -> None:
        plain, guard = stream.write, Guard("observe the output")

        def write(text: str) -> "Any":
            written = plain(text)
            if self.writes_left > 0:
                self.writes_left -= 1 + text.count("\n")
                with guard:
                    self.add(text)
            elif vars(stream).get("write") is write:
                vars(stream).pop("write", None)
            return written

        stream.write = write

    def add(self, text: str) -> None:
        text = (self.rest + text[: 1 << 16]).replace("\r\n", "\n")
        *lines, rest = text.replace("\r", "\r\n").split("\n")
        self.rest = rest[:MAX_LINE]
        for line in lines:
            if self.writes_left > 0 and not line.startswith("cvlab: "):
                self.read(line.rstrip("\r")[:MAX_LINE], is_redrawn=line.endswith("\r"))

    def read(self, line: str, is_redrawn: bool) -> None:
        global has_trained
        lower = line.lower()
        shape = lower.translate(DIGITS)
        if self.needs_anchor and "0" in shape:
            self.needs_anchor = False
            self.anchors = [line]
            record.add(anchors=self.anchors, anchor_at=time.time())
        is_remark = any(word in shape for word in (".py", "error:", "warning"))
        has_number = "0.0" in shape or "0%" in shape
        if not self.scores and has_number and not is_remark and any(w in shape for w in SCORES):
            self.scores = has_trained = True
            record.add(scores=True, scored_at=time.time())
            if self.anchors:  # a filter may drop the first
                record.add(anchors=[*self.anchors, line])
        for word in COUNTERS:
            at = shape.find(word)
            start = shape.find("0", at, at + len(word) + 12)
            if at >= 0 and start >= 0:
                number = lower[start : len(shape) - len(shape[start:].lstrip("0"))]
                form = shape[max(0, at - 8) : start].replace("0", "").strip()
                self.counts = self.counts or self.positions.setdefault(form, number) != number
                # Keras redraws the bar of one training from several threads.
                if has_number and not self.counts and not is_redrawn:
                    self.compare_thread(form + shape[start:].replace("0", ""))
        if self.scores and self.counts:
            self.writes_left = 0
            record.add(counts=True)
            group.observe()
            # The workers of a pool share one output, like ranks, but not one model.
            is_worker = record.identify(os.getpid()) != record.own
            if is_worker and not (process.world_size() or process.rank() or shares_model):
                others, _ = record.enter("workers-" + record.own)
                if others:
                    record.add(pooled=True)

    def compare_thread(self, form: str) -> None:
        """Record a pool if two threads print scores for the first position."""
        own = _thread.get_ident()
        is_repeated = self.threads.setdefault(form, own) != own
        if is_repeated and self.scores and not self.has_parallel_threads:
            self.has_parallel_threads = True
            record.add(pooled=True)


def is_downloading() -> bool:
    """Report whether one of the program's three innermost functions is named like a download."""
    frame: Any = sys._getframe()
    names: list[str] = []
    while frame and len(names) < 3:
        if not frame.f_globals.get("__name__", "").startswith(__name__.partition(".")[0]):
            names.append(frame.f_code.co_name)
        frame = frame.f_back
    return any("download" in name or name == "urlretrieve" for name in names)


class Files:
    """The logs and checkpoints that the program has written or read."""

    def __init__(self) -> None:
        self.seen: set[str] = set()
        self.early: set[str] = set()  # outside the run directory, and written before the training
        self.reads = 0
        self.similar: dict[str, int] = {}

    def add(self, path: str, appends: bool = False) -> None:
        path = os.path.abspath(path)
        if has_trained and path in self.early:
            self.early.discard(path)
            self.seen.discard(path)
        if not record.own or path in self.seen or len(self.seen) >= MAX_OPENS:
            return
        self.seen.add(path)
        name = streams.in_run(path)
        if not name:
            if not has_trained:
                self.early.add(path)
            record.add(outside=os.path.realpath(path), late=has_trained, fetched=is_downloading())
        kind = name.translate(DIGITS).replace("0", "")
        count = self.similar.get(kind, 0)
        if name and count < MAX_SIMILAR_FILES and sum(self.similar.values()) < MAX_FILES:
            self.similar[kind] = count + 1
            size = os.path.getsize(path) if appends and os.path.exists(path) else 0
            record.add(files={name: {"from": size, "at": time.time(), "late": has_trained}})

    def opened(self, path: object, flags: int) -> None:
        writes = flags & (os.O_WRONLY | os.O_RDWR)
        may_load = not has_trained and self.reads < MAX_READS
        if (writes or may_load) and isinstance(path, (str, os.PathLike)):
            name = os.fsdecode(path)
            if not (name.endswith(LOGS + MODELS) or ".tfevents." in name):
                return
            if writes:
                self.add(name, appends=not flags & os.O_TRUNC)
            elif "-packages/" not in name:
                self.loaded(name)

    def loaded(self, path: str) -> None:
        """Record a file of the run that the program reads before it trains."""
        self.reads += 1
        name = streams.in_run(path)
        if name and os.path.exists(path) and record.own.startswith(f"{os.getpid()}-"):
            record.add(reads={name: True})


files = Files()


def audit(event: str, arguments: "tuple[Any, ...]") -> None:
    try:
        if event == "open":
            files.opened(arguments[0], arguments[2])
        elif event == "os.rename":
            files.opened(arguments[1], os.O_WRONLY | os.O_TRUNC)
        elif event == "os.exec" and record.identify(os.getpid()) == record.own:
            record.add(replaced=True)
    except Exception:  # it would abort the program's call, even while Python shuts down
        pass


def stepped(optimizer: "Any", loaded: bool) -> None:
    """Record the first step of this process, and whether it follows the load of a checkpoint."""
    global has_trained, shares_model
    has_trained = True
    first = [p for part in optimizer.param_groups for p in part["params"][:1]]
    # A tensor on a GPU always counts as shared.
    on_cpu = [p for p in first if type(p).__name__ == "Parameter" and p.device.type == "cpu"]
    shares_model = not process.world_size() and any(not p.is_sparse and p.is_shared() for p in on_cpu)
    record.add(stepped=True, stepped_at=time.time(), loaded=loaded)
    group.observe()


def install(needs_anchor: bool) -> None:
    output = Output(needs_anchor)
    for stream in sys.stdout, sys.stderr:
        if stream is not None:
            output.watch(stream)
    if hasattr(sys, "addaudithook"):  # since Python 3.8
        sys.addaudithook(audit)
