"""Observe whether each optimizer has loaded its state before its first step."""

from __future__ import annotations

import functools
import os
import sys
import weakref
from types import ModuleType
from typing import Any, Callable, NamedTuple

from . import Guard, facts, process, resume
from .checkpoints import files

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
        self.origin = ""  # of its loaded state: "own", "foreign", "unknown", or "" for none
        self.stepped = False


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

    def loaded(self, optimizer: Any, state: Any) -> None:
        seen = self.of(optimizer)
        # Accelerate reloads a new optimizer's empty state, in order to move it to a device.
        if seen.stepped or not state.get("state") and not files.stateless:
            return
        seen.origin = files.origin or "unknown"
        self.report("restored", seen)

    def stepping(self, optimizer: Any) -> None:
        seen = self.of(optimizer)
        if seen.stepped and self.position is None:
            return
        at = self.position() if self.position else Position(0)
        # torch.distributed.checkpoint creates the state with a step that changes nothing.
        if not seen.stepped and any(group.get("lr", 1) != 0 for group in optimizer.param_groups):
            seen.stepped = files.trained = True
            self.report("step", seen, weights=files.loaded_own, done=at.done)
        if at.epoch != self.epoch and process.rank() == 0:
            self.epoch = at.epoch
            facts.report("epoch", done=at.epoch, total=at.epochs)

    def report(self, kind: str, seen: Seen, **fields: object) -> None:
        self.reported += 1
        if self.reported <= 2 * MAX_OPTIMIZERS and process.rank() == 0:
            who = {"program": resume.identity(), "pid": os.getpid()}
            facts.report(kind, origin=seen.origin, later=seen.later, **who, **fields)


training = Training()


def install(module: ModuleType) -> None:
    base, torch, guard = module.Optimizer, sys.modules["torch"], Guard("observe an optimizer")
    plain_init, plain_load = base.__init__, base.load_state_dict
    has_hooks = hasattr(module, "register_optimizer_step_pre_hook")  # since PyTorch 2.0

    def before_step(optimizer: Any, *_: object) -> None:
        if hasattr(getattr(torch, "compiler", None), "is_compiling"):
            if torch.compiler.is_compiling():  # this function must not become part of a graph
                return
        with guard:
            training.stepping(optimizer)

    def watch_steps(kind: Any) -> None:
        plain_step = kind.step

        @functools.wraps(plain_step)
        def step(self: Any, *args: Any, **kwargs: Any) -> Any:
            before_step(self)
            return plain_step(self, *args, **kwargs)

        if not hasattr(plain_step, "cvlab_watched"):
            vars(step)["cvlab_watched"] = True
            kind.step = step

    @functools.wraps(plain_init)
    def init(self: Any, *args: Any, **kwargs: Any) -> None:
        plain_init(self, *args, **kwargs)
        with guard:
            training.of(self)
            if not has_hooks:
                watch_steps(type(self))

    @functools.wraps(plain_load)
    def load_state_dict(self: Any, state_dict: Any, *args: Any, **kwargs: Any) -> Any:
        result = plain_load(self, state_dict, *args, **kwargs)
        with guard:
            training.loaded(self, state_dict)
        return result

    base.__init__, base.load_state_dict = init, load_state_dict
    if has_hooks:
        module.register_optimizer_step_pre_hook(before_step)
