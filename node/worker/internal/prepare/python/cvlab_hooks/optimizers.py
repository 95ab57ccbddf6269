"""Observe whether each optimizer has state at its first step, and where that is from."""

from __future__ import annotations

import contextlib
import functools
import os
import sys
import weakref
from types import ModuleType
from typing import Any, Callable, NamedTuple

from . import Guard, activity, facts, hold, process, record, resume
from .checkpoints import files, has_history, steps_in, untraced
from .spans import spans

# Bounds the facts of a program that creates an optimizer for every task or sample.
MAX_OPTIMIZERS = 16


class Position(NamedTuple):
    """How far a framework says that its training is."""

    done: int  # the steps or epochs before the current one
    epoch: int = 0  # from 1; these two are 0 unless the log may lack them
    epochs: int = 0


class Seen:
    """What is known about one optimizer."""

    def __init__(self, later: bool) -> None:
        self.later = later  # it was created after a step, and so belongs to another training
        self.origin = ""  # of its state: "own", "foreign", "unknown", or "" for none
        self.source = ""  # equal for optimizers that have loaded the same state
        self.steps: int | None = None  # in the state that it has loaded
        self.loaded_file = False  # by load_state_dict, which may have given it no state
        self.called = False  # its step method, which may have changed nothing
        self.stepped = False

    def restored(self, optimizer: Any, state: object = None) -> None:
        self.origin = files.origin or "unknown"
        self.steps = steps_of(optimizer)
        self.source = f"{files.digest_of(state)} {self.steps}"

    def has_advanced(self, optimizer: Any) -> bool:
        """Report whether the state has more steps than any file can have given it."""
        if self.origin:
            return (steps_of(optimizer) or 0) > (self.steps or 0)
        return not files.origin and has_state(optimizer)


def steps_of(optimizer: Any) -> int | None:
    return steps_in(next(iter(optimizer.state.values()), None))


def has_gradients(optimizer: Any) -> bool:
    return any(p.grad is not None for group in optimizer.param_groups for p in group["params"])


def has_state(optimizer: Any) -> bool:
    """Report whether an optimizer has a history, or one that it wraps has, as in Lookahead."""
    base = sys.modules["torch"].optim.Optimizer
    inner = [part for part in vars(optimizer).values() if isinstance(part, base)]
    return any(has_history(getattr(each, "state", {})) for each in (optimizer, *inner))


class Training:
    """The optimizers of this process."""

    def __init__(self) -> None:
        self.seen: weakref.WeakKeyDictionary[Any, Seen] = weakref.WeakKeyDictionary()
        self.reported = 0
        # A framework's adapter sets this while it trains.
        self.position: Callable[[], Position] | None = None
        self.epoch = 0

    def of(self, optimizer: Any) -> Seen:
        if optimizer not in self.seen:
            self.seen[optimizer] = Seen(later=files.trained)
        return self.seen[optimizer]

    def loaded(self, optimizer: Any, state: object) -> None:
        seen = self.of(optimizer)
        seen.loaded_file = seen.loaded_file or bool(files.origin)
        # Accelerate reloads a new optimizer's empty state, in order to move it to a device.
        if seen.stepped or not (has_state(optimizer) or files.stateless):
            return
        seen.restored(optimizer, state)
        if seen.origin == "own" and not files.trained:
            record.add(loaded=True)
        self.report("restored", seen, source=seen.source)

    def stepping(self, optimizer: Any, is_training: bool = False) -> None:
        seen = self.of(optimizer)
        if seen.stepped and self.position is None:
            return
        # A program may fill the state by itself, or unpickle the whole optimizer.
        if not seen.called and not seen.origin and has_state(optimizer):
            seen.restored(optimizer)
        seen.called = True
        at = self.position() if self.position else Position(0)
        # torch.distributed.checkpoint creates the state with a step that changes nothing.
        rates = (group.get("lr", 1) for group in optimizer.param_groups)
        if not seen.stepped and (is_training or any(rate != 0 for rate in rates)):
            is_first = not files.trained
            seen.stepped = files.trained = True
            if is_first:
                with Guard("record the first step"):
                    activity.stepped(optimizer, loaded=bool(seen.origin or files.own or at.done))
            self.report_step(optimizer, at, is_first)
        if at.epoch != self.epoch and process.rank() == 0:
            self.epoch = at.epoch
            facts.report("epoch", done=at.epoch, total=at.epochs)

    def compiling_step(self) -> None:
        """Count a step that is being compiled. It comes next, and no hook sees it or later ones."""
        spans.lose_sight()
        optimizers = list(self.seen)
        for optimizer in [each for each in optimizers if has_gradients(each)] or optimizers:
            self.stepping(optimizer, is_training=True)

    def find_steps(self) -> None:
        """Count the steps that have bypassed all hooks, by their effect on the state."""
        for optimizer, seen in list(self.seen.items()):
            if not seen.called and seen.has_advanced(optimizer):
                seen.called = True  # its state is not a restored one
                spans.lose_sight()
                self.stepping(optimizer, is_training=True)

    def report_step(self, optimizer: Any, at: Position, is_first: bool) -> None:
        seen = self.of(optimizer)
        # Under ZeRO and FSDP, a rank's share of the parameters may all be frozen.
        has_empty_share = not seen.origin and (seen.loaded_file or not has_gradients(optimizer))
        stateless = files.stateless or has_empty_share
        loaded = {"weights": bool(files.own), "loaded": files.own, "stateless": stateless}
        start = {**loaded, "done": at.done, "world": process.world_size()}
        # This is decided first, since the node may withdraw its request once it has the facts.
        is_held = is_first and hold.is_requested()
        with hold.deferring_signals() if is_held else contextlib.nullcontext():
            if is_first and process.world_size() > 1:
                who = {"program": resume.identity(), "planned": resume.has_plan()}
                rank = {"origin": seen.origin, **who, **start}
                facts.report("rank", **rank)
                if is_held:
                    with Guard("compare the ranks"):
                        hold.exchange(rank)
            # This follows the ranks, because it can prove a resume unless they contradict it.
            self.report("step", seen, source=seen.source, counters=files.counters, **start)
            if is_held:
                hold.await_node()

    def report(self, kind: str, seen: Seen, **fields: object) -> None:
        self.reported += 1
        if self.reported <= 2 * MAX_OPTIMIZERS and process.rank() == 0:
            who = {"program": resume.identity(), "pid": os.getpid()}
            facts.report(kind, origin=seen.origin, later=seen.later, **who, **fields)


training = Training()


def install(module: ModuleType) -> None:
    base, torch, guard = module.Optimizer, sys.modules["torch"], Guard("observe an optimizer")
    has_hooks = hasattr(module, "register_optimizer_step_pre_hook")  # since PyTorch 2.0
    files.find_steps = training.find_steps

    def while_compiling() -> bool:
        with guard:
            training.compiling_step()
        return True

    # As with torch.compiler.assume_constant_result, the compiler calls it instead of tracing it,
    # so the graph stays whole. Only constants can be passed, which excludes the optimizer.
    vars(while_compiling)["_dynamo_marked_constant"] = True

    @untraced
    def after_load(optimizer: Any, state: object) -> None:
        with guard:
            training.loaded(optimizer, state)

    def after_creation(optimizer: Any) -> None:
        with guard:
            training.of(optimizer)
            # Some classes, such as those of bitsandbytes, do not call their base class.
            wrap_method(type(optimizer), "load_state_dict", watch_loads)
            if not has_hooks:
                wrap_method(type(optimizer), "step", watch_steps)

    def before_step(optimizer: Any, *_: object) -> None:
        if hasattr(getattr(torch, "compiler", None), "is_compiling"):
            if torch.compiler.is_compiling():  # this function must not become part of a graph
                while_compiling()
                return
        with guard:
            training.stepping(optimizer)
            if files.trained:
                spans.stepping()

    def watch_steps(plain: Any) -> Any:
        def step(self: Any, *args: Any, **kwargs: Any) -> Any:
            before_step(self)
            return plain(self, *args, **kwargs)

        return step

    def watch_loads(plain: Any) -> Any:
        def load_state_dict(self: Any, *args: Any, **kwargs: Any) -> Any:
            result = plain(self, *args, **kwargs)
            after_load(self, args[0] if args else kwargs.get("state_dict"))
            return result

        return load_state_dict

    def watch_creation(plain: Any) -> Any:
        # The compiler skips PyTorch's own constructors, and fails if a wrapper leads it into one.
        @untraced
        def create(self: Any, *args: Any, **kwargs: Any) -> None:
            plain(self, *args, **kwargs)
            after_creation(self)

        return create

    wrap_method(base, "__init__", watch_creation)
    wrap_method(base, "__setstate__", watch_creation)  # by unpickling
    wrap_method(base, "load_state_dict", watch_loads)
    if has_hooks:
        module.register_optimizer_step_pre_hook(before_step)


def wrap_method(kind: Any, name: str, wrap: Callable[[Any], Any]) -> None:
    """Replace a method of a class by a wrapper, unless it has one already."""
    plain = getattr(kind, name)
    if not hasattr(plain, "cvlab_watched"):
        wrapper = functools.wraps(plain)(wrap(plain))
        vars(wrapper)["cvlab_watched"] = True
        setattr(kind, name, wrapper)
