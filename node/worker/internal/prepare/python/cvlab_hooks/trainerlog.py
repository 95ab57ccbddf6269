"""Record what the Trainer of transformers knows, but neither its output nor its files show."""

from __future__ import annotations

import functools
import glob
import json
import os
from types import ModuleType
from typing import Any, Callable

from . import Guard, facts, process

STATE = "trainer_state.json"
# The progress is reported this many times, at most.
REPORTS = 1000


def install(module: ModuleType) -> None:
    follow(module.CallbackHandler, "on_train_begin", report_progress)
    follow(module.CallbackHandler, "on_epoch_begin", report_epoch)
    follow(module.CallbackHandler, "on_step_end", report_step)
    follow(module.CallbackHandler, "on_train_end", finish)


def follow(handler: Any, event: str, observe: Callable[[Any, Any], None]) -> None:
    """Call observe in rank 0 after an event. A callback would be visible to the program."""
    plain = getattr(handler, event)

    @functools.wraps(plain)
    def notify(self: Any, args: Any, state: Any, *more: Any, **kwargs: Any) -> Any:
        control = plain(self, args, state, *more, **kwargs)
        with Guard("observe the Trainer"):
            if state.is_world_process_zero:
                observe(args, state)
        return control

    setattr(handler, event, notify)


def report_progress(args: Any, state: Any) -> None:
    """Report the steps. In the output, the bar of an evaluation looks like that of the training."""
    facts.report("progress", done=int(state.global_step), total=int(state.max_steps))


def report_epoch(args: Any, state: Any) -> None:
    # With max_steps, the number of epochs is only a bound. Of a single one, the steps say more.
    if args.max_steps <= 0 and state.num_train_epochs > 1:
        facts.report("epoch", done=int(state.epoch or 0) + 1, total=int(state.num_train_epochs))


def report_step(args: Any, state: Any) -> None:
    steps_left = state.max_steps - state.global_step
    if steps_left % (state.max_steps // REPORTS + 1) == 0:
        report_progress(args, state)


def finish(args: Any, state: Any) -> None:
    for kind in "progress", "epoch":
        facts.report(kind)  # clears it, because another training may follow
    run_dir = os.path.realpath(process.run_dir)
    output = os.path.relpath(os.path.realpath(args.output_dir), run_dir)
    is_outside = output.split(os.sep)[0] == os.pardir
    has_states = glob.glob(os.path.join(glob.escape(args.output_dir), "checkpoint-*", STATE))
    # Without states in the run directory, the node reads the output, which has every value.
    if process.run_dir and has_states and not is_outside:
        saved = os.path.join(args.output_dir, f"checkpoint-{state.global_step}", STATE)
        complete_history(state.log_history, saved, os.path.join(run_dir, "trainer-history", output))


def complete_history(logged: list[dict[str, Any]], saved: str, directory: str) -> None:
    """Write the history into a directory, unless the state of the last checkpoint has all of it.

    By default, the Trainer saves that state before the last evaluation. With save_total_limit=1, it
    deletes it in favor of the best one.
    """
    rows = [row for row in logged if "train_runtime" not in row]  # the closing summary
    if os.path.exists(saved):
        with open(saved, encoding="utf-8") as file:
            if len(json.load(file)["log_history"]) >= len(rows):
                return
    os.makedirs(directory, exist_ok=True)
    with open(os.path.join(directory, STATE), "w", encoding="utf-8") as file:
        file.write(json.dumps({"log_history": rows}, indent=2) + "\n")
