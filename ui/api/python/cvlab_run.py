"""What a training script needs to live in cvlab's queue, in one file without dependencies.

    cvlab example python > cvlab_run.py       put it beside your script

A script that resumes from its own files needs none of this: every attempt starts with the files of the earlier ones. With this module,
a run also saves a checkpoint when cvlab is about to move it (SIGUSR1), and cvlab verifies that checkpoint and copies it first. Outside of
cvlab the same script works as it is: files go to the working directory.

Plain PyTorch, a whole script; put your own model and data in the place of the first lines:

    import torch, cvlab_run

    torch.manual_seed(1)
    samples = torch.rand(640, 8)
    data = torch.utils.data.TensorDataset(samples, samples.sum(1, keepdim=True))
    loader = torch.utils.data.DataLoader(data, batch_size=64, shuffle=True)
    model = torch.nn.Sequential(torch.nn.Linear(8, 32), torch.nn.Dropout(0.1), torch.nn.Linear(32, 1))
    optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
    scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 100)

    run = cvlab_run.Run()
    parts = {"model": model, "optimizer": optimizer, "scheduler": scheduler}    # all that learns or counts
    for epoch in range(run.restore(**parts), 100):           # from 0, or where the last attempt was
        for x, y in loader:
            loss = torch.nn.functional.mse_loss(model(x), y)
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            if run.asked():                                  # somebody waits for a checkpoint; this epoch is trained again
                run.checkpoint(epoch, **parts)
        scheduler.step()
        run.log(epoch + 1, loss=loss)                        # curves: cvlab metrics ID
        if epoch % 10 == 9:
            run.checkpoint(epoch + 1, **parts)

It ends with the same weights as if it had never been interrupted. For what has no state_dict there are run.load and run.save.

Lightning:

    trainer = Trainer(callbacks=[cvlab_run.lightning()])
    trainer.fit(model, ckpt_path=cvlab_run.resume_from())

Hugging Face:

    trainer = transformers.Trainer(..., callbacks=[cvlab_run.hugging_face()])
    trainer.train(resume_from_checkpoint=cvlab_run.resume_from())
"""

import json
import math
import os
import re
import shutil
import signal
import sys
import time


def resume_from():
    """The checkpoint to go on from, a file or a directory; None for a fresh start."""
    return os.environ.get("CVLAB_RESUME_FROM") or None


class Run:
    """One run: its checkpoints, its metrics, and whether somebody asks for a checkpoint. Of several ranks only rank 0 writes."""

    def __init__(self, keep=2):
        self.keep = keep  # how many checkpoints of this run stay on disk
        self.checkpoints = os.environ.get("CVLAB_CKPT_DIR") or "checkpoints"
        self.metrics = os.path.join(os.environ.get("CVLAB_RUN_DIR") or ".", "metrics.jsonl")
        self.first = os.environ.get("RANK", "0") == "0"
        self._asked, self._saved = False, []
        os.makedirs(self.checkpoints, exist_ok=True)
        signal.signal(signal.SIGUSR1, self._ask)

    def _ask(self, *_):
        self._asked = True

    def asked(self):
        """Whether a checkpoint is wanted now. Call it after each batch, it costs nothing: cvlab waits for a minute at most."""
        return self._asked

    def restore(self, **parts):
        """Give each part (model=..., optimizer=...) its state from the checkpoint to go on from. Returns the epoch to begin with."""
        path = resume_from()
        if not path:
            return 0
        import torch

        state = torch.load(path, map_location="cpu")
        missing = parts.keys() - state["parts"].keys()
        if missing:
            raise KeyError(f"{path} has no {', '.join(sorted(missing))}; it has {', '.join(state['parts'])}")
        for name, part in parts.items():
            part.load_state_dict(state["parts"][name])
        if self.first:  # the other ranks throw dice of their own
            _set_dice(state["dice"])
        print(f"cvlab: goes on at epoch {state['epoch']} from {path}", flush=True)
        return state["epoch"]

    def checkpoint(self, epoch, **parts):
        """Save what restore() reads; epoch is the one to begin with then. All ranks may call it, and rank 0 writes."""
        import torch

        state = {"epoch": epoch, "parts": {name: part.state_dict() for name, part in parts.items()}, "dice": _dice()}
        self.save("last.pt", lambda path: torch.save(state, path))

    def load(self, read):
        """What read(path) makes of the checkpoint to go on from, None for a fresh start."""
        path = resume_from()
        return read(path) if path else None

    def save(self, name, write):
        """Have write(path) write a checkpoint, a file or a directory, and publish it under a name when it is whole."""
        self._asked = False
        if not self.first:
            return
        hidden, final = os.path.join(self.checkpoints, "." + name + ".part"), os.path.join(self.checkpoints, name)
        _remove(hidden)
        write(hidden)
        if os.path.isdir(final):
            _remove(final)  # a directory cannot be renamed over another
        os.replace(hidden, final)  # cvlab takes what was renamed, never what is still being written
        if not self._saved and resume_from():  # those of earlier attempts count too
            self._saved = _numbered_like(self.checkpoints, name)
        self._saved = [old for old in self._saved if old != final] + [final]
        while len(self._saved) > self.keep:
            _remove(self._saved.pop(0))

    def log(self, step, **values):
        """Add one point to each of some curves."""
        if self.first:
            known = {k: float(v) for k, v in values.items()}
            # JSON has no NaN, so it is written as text: cvlab shows where a training has diverged.
            known = {k: v if math.isfinite(v) else str(v) for k, v in known.items()}
            with open(self.metrics, "a") as file:
                file.write(json.dumps({"step": step, "time": time.time(), **known}) + "\n")


def _dice():
    """The state of all that draws random numbers, as plain values, which every version of torch reads."""
    import random

    import torch

    dice = {"python": random.getstate(), "torch": torch.get_rng_state(), "cuda": torch.cuda.get_rng_state_all() if torch.cuda.is_available() else []}
    if "numpy" in sys.modules:
        kind, keys, *rest = sys.modules["numpy"].random.get_state()
        dice["numpy"] = (kind, keys.tolist(), *rest)
    return dice


def _set_dice(dice):
    import random

    import torch

    random.setstate(dice["python"])
    torch.set_rng_state(dice["torch"])
    if dice["cuda"] and len(dice["cuda"]) == torch.cuda.device_count():
        torch.cuda.set_rng_state_all(dice["cuda"])
    if "numpy" in dice:
        import numpy

        numpy.random.set_state(dice["numpy"])


def _remove(path):
    if os.path.isdir(path) and not os.path.islink(path):
        shutil.rmtree(path)
    elif os.path.lexists(path):
        os.remove(path)


def _numbered_like(directory: str, name: str) -> list:
    """Return the paths in directory whose names differ from name only in numbers, lowest first."""
    pattern = re.compile(r"\d+".join(re.escape(part) for part in re.split(r"\d+", name)))
    paths = [os.path.join(directory, other) for other in os.listdir(directory) if pattern.fullmatch(other)]
    return sorted(paths, key=lambda path: [int(n) for n in re.findall(r"\d+", os.path.basename(path))])


def _numbers(values):
    """The scalars among what a trainer has measured."""
    found = {}
    for name, value in values.items():
        try:
            found[str(name)] = float(value)
        except (TypeError, ValueError):
            pass
    return found


def lightning():
    """A callback for Lightning: a checkpoint after each epoch and when asked, curves of all that is logged."""
    try:
        import lightning.pytorch as pl
    except ImportError:
        import pytorch_lightning as pl

    run = Run()

    def save(trainer) -> None:
        part = os.path.join(run.checkpoints, ".lightning.part")
        trainer.save_checkpoint(part)  # every rank takes part in it, and rank 0 publishes
        run.save("last.ckpt", lambda path: os.replace(part, path))

    def save_if_asked(trainer) -> None:
        asked = run.asked()
        if trainer.world_size > 1:
            asked = trainer.strategy.reduce_boolean_decision(asked, all=False)
        if asked:
            save(trainer)

    # Lightning calls checkpoint callbacks last. A checkpoint saved before them would name a best
    # checkpoint that they are about to replace.
    class AfterCheckpoints(getattr(getattr(pl, "callbacks", None), "Checkpoint", pl.Callback)):
        def on_train_batch_end(self, trainer, *_) -> None:
            save_if_asked(trainer)

        def on_train_epoch_end(self, trainer, _) -> None:
            save(trainer)

    class Cvlab(pl.Callback):
        def __init__(self):
            self.run, self.saves = run, True

        def on_fit_start(self, trainer, _) -> None:
            # Added only now, because a Trainer that is given a checkpoint callback omits its own.
            self.saves = not trainer.checkpoint_callbacks
            if not self.saves and not any(isinstance(c, AfterCheckpoints) for c in trainer.callbacks):
                trainer.callbacks.append(AfterCheckpoints())

        def on_train_batch_end(self, trainer, *_):
            if self.saves:
                save_if_asked(trainer)

        def on_train_epoch_end(self, trainer, _):
            run.log(trainer.current_epoch + 1, **_numbers(trainer.callback_metrics))
            if self.saves:
                save(trainer)

    return Cvlab()


def hugging_face():
    """A callback for transformers.Trainer: publishes each checkpoint that it saves, has one saved when asked, logs its curves."""
    from transformers import TrainerCallback

    class Cvlab(TrainerCallback):
        def __init__(self):
            self.run = Run()

        def on_train_begin(self, args, state, control, **_) -> None:
            if os.path.realpath(args.output_dir) == os.path.realpath(self.run.checkpoints):
                self.run.keep = math.inf  # the Trainer deletes old checkpoints, and spares the best
            best, resumed = state.best_model_checkpoint, resume_from()
            if self.run.first and best and resumed and os.path.basename(best) == os.path.basename(resumed):
                # A machine that fails may have copied only the published form of its last checkpoint.
                shutil.copytree(resumed, best, copy_function=_copy_missing, dirs_exist_ok=True)

        def on_step_end(self, args, state, control, **_):
            if self.run.asked():
                control.should_save = True

        def on_save(self, args, state, control, **_):
            name = f"checkpoint-{state.global_step}"
            saved = os.path.join(args.output_dir, name)
            self.run.save(name, lambda path: shutil.copytree(saved, path, copy_function=_link))

        def on_log(self, args, state, control, logs=None, **_):
            self.run.log(state.global_step, **_numbers(logs or {}))

    return Cvlab()


def _link(source, target):
    """A second name for a file, which costs no space; a copy where the file system has none."""
    try:
        os.link(source, target)
    except OSError:
        shutil.copy2(source, target)


def _copy_missing(source: str, target: str) -> None:
    if not os.path.exists(target):
        shutil.copy2(source, target)
