"""Continue the trainings of Lightning, transformers and Ultralytics through their own options."""

from __future__ import annotations

import functools
import inspect
import os
from types import ModuleType
from typing import Any, Callable

from . import Guard, facts, resume
from .optimizers import Position, training

guard = Guard("observe the training framework")
started: list[str] = []


def checkpoint_for(framework: str, given: object) -> str | None:
    """Report that a training starts, and return the checkpoint to pass to it, if any."""
    first = not started
    started.append(framework)
    if len(started) < 10:
        facts.report("framework", program=resume.identity(), name=framework, given=bool(given))
    return resume.plan()["checkpoint"] if first and not given and resume.claim(framework) else None


def adapt(
    kind: Any, method: str, framework: str, option: str, position: Callable[[Any], Position]
) -> None:
    """Wrap the method of a trainer that trains, and whose parameter option takes a checkpoint."""
    plain = getattr(kind, method)
    signature = inspect.signature(plain)
    if option not in signature.parameters:
        return

    @functools.wraps(plain)
    def train(*args: Any, **kwargs: Any) -> Any:
        with guard:
            call = signature.bind(*args, **kwargs)
            trainer = args[0]
            given = call.arguments.get(option) or getattr(trainer, "ckpt_path", None)
            checkpoint = checkpoint_for(framework, given)
            if checkpoint:
                call.arguments[option] = checkpoint
                args, kwargs = call.args, call.kwargs
            training.position = functools.partial(position, trainer)
        try:
            return plain(*args, **kwargs)
        finally:
            training.position = None

    setattr(kind, method, train)


def adapt_lightning(module: ModuleType) -> None:
    def position(trainer: Any) -> Position:
        if (trainer.max_steps or 0) > 0:  # max_epochs is then only a bound
            return Position(trainer.global_step)
        epochs = max(0, trainer.max_epochs or 0)
        return Position(trainer.global_step, trainer.current_epoch + 1, epochs)

    adapt(module.Trainer, "fit", "lightning", "ckpt_path", position)
    plain = module.Trainer.save_checkpoint

    @functools.wraps(plain)
    def save_checkpoint(self: Any, filepath: Any, *args: Any, **kwargs: Any) -> None:
        plain(self, filepath, *args, **kwargs)
        with guard:
            facts.report_output(filepath)  # torch.save sees only a buffer
            ranking = self.checkpoint_callback
            if getattr(ranking, "monitor", None) and ranking.best_model_path == str(filepath):
                facts.report("best", name=os.path.abspath(filepath))

    module.Trainer.save_checkpoint = save_checkpoint


def adapt_transformers(module: ModuleType) -> None:
    def position(trainer: Any) -> Position:
        return Position(trainer.state.global_step)

    adapt(module.Trainer, "train", "transformers", "resume_from_checkpoint", position)


def adapt_ultralytics(module: ModuleType) -> None:
    """Pass resume to the trainer. Model.train would replace its path with that of the model."""
    plain = module.BaseTrainer.__init__
    signature = inspect.signature(plain)

    @functools.wraps(plain)
    def init(self: Any, *args: Any, **kwargs: Any) -> None:
        with guard:
            overrides = signature.bind(self, *args, **kwargs).arguments.get("overrides") or {}
            checkpoint = checkpoint_for("ultralytics", overrides.get("resume"))
            if checkpoint:  # in place, because Model.train reads it again
                overrides.update(resume=checkpoint, model=checkpoint)
        plain(self, *args, **kwargs)
        with guard:
            facts.report_output(self.last)
            training.position = lambda: Position(self.epoch)

    module.BaseTrainer.__init__ = init
