"""Save and restore the full state of cvlab-kit's agents, which do neither by themselves.

The state is saved after a training step. An agent keeps some of it in local variables of fit, such
as the epoch's summed loss. A later attempt therefore runs the interrupted epoch again, with the
recorded result in place of each step before the checkpoint, and loads the state after the last.
"""

from __future__ import annotations

import functools
import math
import os
import random
import signal
import sys
import time
from pathlib import Path
from types import ModuleType
from typing import Any

import torch

from . import Guard, components, facts, note, process
from .loaders import Loader, random_state, set_random_state
from .optimizers import Position, training

# The agents that were verified to end with the weights of an undisturbed run, and their training
# loaders. spec.ResumingAgents has the same names.
AGENTS = {"supervised": ("train_loader",), "fixmatch": ("labeled_loader", "unlabeled_loader")}
STATE_FILE, WEIGHTS_FILE = "state.pt", "model.pt"
# In a subdirectory it is not published, so a pause does not take it for a checkpoint to resume.
BEST_FILE = "weights/best.pt"
# The metric that fsm.GuessRanking chooses for these agents, whose other scores name no split.
GOAL = "val_loss"
# The interval between saves grows with the run time, between these bounds in seconds. It is always
# long enough for saves to take under 1 % of the time.
MIN_INTERVAL, MAX_INTERVAL = 10.0, 600.0
# How many steps pass between two checks of whether any of several ranks wants a checkpoint.
AGREE_EVERY = 5


def install(creator: ModuleType) -> None:
    components.install()
    plain = creator._AgentLoader.__call__

    @functools.wraps(plain)
    def create(self: Any, **kwargs: Any) -> Any:
        name, run = str(self.cfg.get("agent")), None
        with Guard("restore the agent, so it starts from the beginning"):
            if process.run_dir and name in AGENTS:
                run = Run(self.cfg.get("seed", None))
            elif process.run_dir:
                note(f"an interruption restarts the agent {name}; {' and '.join(AGENTS)} resume")
        agent = plain(self, **kwargs)
        with Guard(f"save the agent {name}, so an interruption restarts it"):
            if run is not None:
                run.attach(agent, AGENTS[name])
        return agent

    creator._AgentLoader.__call__ = create


def ranks() -> int:
    return process.world_size() or 1


def checkpoint_path(name: str) -> str:
    return os.path.join(process.run_dir, "checkpoints", name)


def read_state() -> dict[str, Any] | None:
    """Return the newest state of the earlier attempts. All ranks get that of rank 0."""
    found: list[Any] = [None]
    if process.rank() == 0:
        # After the loss of a machine, either of the two may be missing or older.
        paths = [checkpoint_path(STATE_FILE), os.environ.get("CVLAB_RESUME_FROM", "")]
        for path in paths:
            with Guard(f"read {path}"):
                if os.path.basename(path) == STATE_FILE and os.path.isfile(path):
                    state = torch.load(path, map_location="cpu", weights_only=False)
                    if found[0] is None or state["steps"] > found[0]["steps"]:
                        found[0] = state
    if ranks() > 1:
        torch.distributed.broadcast_object_list(found)
    return found[0]  # type: ignore[no-any-return]


def write(name: str, value: object) -> None:
    """Replace a file by a rename, which also publishes it as a checkpoint. Bytes are copied."""
    path = Path(checkpoint_path(name))
    partial = path.with_name(f".{path.name}.part")
    path.parent.mkdir(parents=True, exist_ok=True)
    if isinstance(value, bytes):
        partial.write_bytes(value)
    else:
        torch.save(value, str(partial))
    partial.replace(path)


class Best:
    """The weights of the first epoch with the lowest value of GOAL."""

    def __init__(self) -> None:
        self.score = math.inf
        self.path = Path(checkpoint_path(BEST_FILE))

    def offer(self, score: float, model: Any) -> None:
        if score < self.score:
            write(BEST_FILE, model.state_dict())
            self.score = score
            facts.report("best", name=str(self.path))

    def content(self) -> bytes:
        return self.path.read_bytes() if self.path.exists() else b""

    def state(self) -> dict[str, Any]:
        """Include the file, which may be lost with a machine, or replaced by abandoned work."""
        content = bytearray(self.content())  # as a tensor, since pickle inflates bytes
        file = torch.frombuffer(content, dtype=torch.uint8) if content else None
        return {"score": self.score, "file": file}

    def restore(self, state: dict[str, Any] | None) -> None:
        # An earlier release did not save the score, so no epoch is known to be the best.
        self.score = state["score"] if state else -math.inf
        if state and state["file"] is not None:
            content = state["file"].numpy().tobytes()
            if content != self.content():
                write(BEST_FILE, content)


class Metric:
    """Wraps an agent's metric. The agent adds its loss to the computed values, and logs those."""

    def __init__(self, metric: Any) -> None:
        self.wrapped = metric
        self.row: Any = {}

    def compute(self, *args: Any, **kwargs: Any) -> Any:
        self.row = self.wrapped.compute(*args, **kwargs)
        return self.row

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self).get("wrapped"), name)


class Remaining:
    """An agent's config with fewer epochs, because fit adds them to the current one."""

    def __init__(self, config: Any, epochs: int) -> None:
        self.config, self.epochs = config, epochs

    def get(self, key: str, *default: Any) -> Any:
        return self.epochs if key == "epochs" else self.config.get(key, *default)

    def __getitem__(self, key: str) -> Any:
        return self.epochs if key == "epochs" else self.config[key]

    def __contains__(self, key: str) -> bool:
        return key in self.config

    def __getattr__(self, key: str) -> Any:
        return getattr(vars(self).get("config"), key)


class Run:
    """The training of one agent."""

    def __init__(self, seed: object) -> None:
        self.saved = read_state()
        # setup draws the labeled samples, which must be the same in every attempt. PyTorch's own
        # seed is random, and the same on all ranks.
        self.seed = seed if isinstance(seed, int) and seed >= 0 else int(torch.initial_seed())
        if self.saved:
            self.seed = self.saved["seed"]
        random.seed(self.seed)
        torch.manual_seed(self.seed)
        if "numpy" in sys.modules:
            sys.modules["numpy"].random.seed(self.seed % 2**32)
        self.steps, self.best = 0, Best()
        self.results: list[Any] = []  # of the steps of the current epoch
        self.replay: list[Any] = []  # those that are still to be returned again
        self.requested = False
        self.started = time.monotonic()
        self.due = self.started + MIN_INTERVAL

    def attach(self, agent: Any, loaders: tuple[str, ...]) -> None:
        self.agent, self.epoch = agent, agent.current_epoch
        self.target = agent.current_epoch + int(agent.cfg.get("epochs", 1))
        self.plain_fit, self.plain_step = agent.fit, agent.train_step
        self.loaders = {name: Loader(getattr(agent, name)) for name in loaders}
        vars(agent).update(self.loaders, fit=self.fit, train_step=self.train_step)
        signal.signal(signal.SIGUSR1, self.request)
        facts.report("framework", name="cvlab-kit", given=True)
        if process.rank() == 0 and hasattr(agent, "evaluate") and hasattr(agent, "metric"):
            self.plain_evaluate, agent.evaluate = agent.evaluate, self.evaluate

    def request(self, *_: object) -> None:
        self.requested = True

    def fit(self) -> Any:
        if self.saved:
            with Guard("restore the agent, so it starts from the beginning"):
                self.check(self.saved)
                self.rewind(self.saved)
        training.position = lambda: Position(self.steps)
        result = self.plain_fit()
        training.position = None
        with Guard("save the agent"):
            self.results.clear()
            if process.rank() == 0 and hasattr(self.agent, "model"):
                write(WEIGHTS_FILE, self.agent.model.state_dict())
            self.save()
        return result

    def check(self, saved: dict[str, Any]) -> None:
        """Raise an error if the state does not fit, as after a change of a machine's checkout."""
        for name, part in self.parts().items():
            module = isinstance(part, torch.nn.Module)
            state = saved["parts"].get(name)
            if state is None or (module and shapes(state) != shapes(part.state_dict())):
                raise ValueError(f"its {name} differs from the saved one")

    def rewind(self, saved: dict[str, Any]) -> None:
        """Return to the beginning of the interrupted epoch."""
        self.steps = saved["steps"]
        self.epoch = self.agent.current_epoch = saved["values"]["current_epoch"]
        self.agent.cfg = Remaining(self.agent.cfg, self.target - self.epoch)
        if len(saved["ranks"]) == ranks():  # otherwise the batches differ, and the epoch repeats
            own = saved["ranks"][process.rank()]
            self.replay = own["results"][::-1]
            for name, loader in self.loaders.items():
                if self.replay:
                    loader.saved, loader.replaying = own["loaders"][name], True
                elif self.epoch < self.target:  # a finished training gets more epochs
                    loader.follow(own["loaders"][name])
        if self.epoch < self.target:
            note(f"continuing in epoch {self.epoch + 1}, after its step {len(self.replay)}")
        if not self.replay:
            self.restore(saved)
        if process.rank() == 0:
            with Guard("restore the best weights"):
                self.best.restore(saved.get("best"))

    def restore(self, saved: dict[str, Any]) -> None:
        for name, part in self.parts().items():
            part.load_state_dict(saved["parts"][name])
        for name, value in saved["values"].items():
            current = getattr(self.agent, name, None)
            moved = isinstance(value, torch.Tensor) and isinstance(current, torch.Tensor)
            setattr(self.agent, name, value.to(current) if moved else value)
        for loader in self.loaders.values():
            loader.replaying = False
        if len(saved["ranks"]) == ranks():
            set_random_state(saved["ranks"][process.rank()]["random"])
        self.saved = None

    def train_step(self, *args: Any, **kwargs: Any) -> Any:
        if self.agent.current_epoch != self.epoch:
            self.epoch, self.results = self.agent.current_epoch, []
        if self.replay and self.saved:
            self.results.append(self.replay.pop())
            if not self.replay:
                self.restore(self.saved)
            return self.results[-1]
        self.results.append(self.plain_step(*args, **kwargs))
        self.steps += 1
        if self.wants_save():
            with Guard("save the agent"):
                self.save()
        return self.results[-1]

    def evaluate(self, *args: Any, **kwargs: Any) -> Any:
        metric = self.agent.metric = Metric(self.agent.metric)
        try:
            result = self.plain_evaluate(*args, **kwargs)
        finally:
            self.agent.metric = metric.wrapped
        with Guard("save the best weights"):
            self.best.offer(float(metric.row[GOAL]), self.agent.model)
        return result

    def wants_save(self) -> bool:
        wanted = self.requested or time.monotonic() >= self.due
        if ranks() == 1:
            return wanted
        if self.steps % AGREE_EVERY:
            return False
        votes = torch.tensor([int(wanted)], device="cuda" if torch.cuda.is_available() else "cpu")
        torch.distributed.all_reduce(votes)
        return bool(votes.item())

    def parts(self) -> dict[str, Any]:
        """Return the agent's models, optimizers and schedulers, and whatever else has a state."""
        found = {}
        for name, part in vars(self.agent).items():
            # A component that wraps an object of PyTorch inherits methods that do not work.
            attributes = getattr(part, "__dict__", {})
            if "_parameters" not in attributes:
                part = attributes.get("_delegated_component", part)
            if hasattr(type(part), "state_dict") and hasattr(type(part), "load_state_dict"):
                found[name] = part
        return found

    def save(self) -> None:
        began, self.requested = time.monotonic(), False
        self.due = began + MAX_INTERVAL  # if the save fails
        loaders = {name: loader.state() for name, loader in self.loaders.items()}
        own = {"results": self.results, "loaders": loaders, "random": random_state()}
        everyone: list[Any] = [own] * ranks()
        if ranks() > 1:
            torch.distributed.all_gather_object(everyone, own)
        if process.rank() == 0:
            plain = (bool, int, float, torch.Tensor)
            values = {n: v for n, v in vars(self.agent).items() if isinstance(v, plain)}
            parts = {name: part.state_dict() for name, part in self.parts().items()}
            state = {"seed": self.seed, "steps": self.steps, "ranks": everyone}
            write(STATE_FILE, {**state, "values": values, "parts": parts, "best": self.best.state()})
        now = time.monotonic()
        interval = min(max((now - self.started) / 10, MIN_INTERVAL), MAX_INTERVAL)
        self.due = now + max(interval, 100 * (now - began))


def shapes(state: dict[str, Any]) -> dict[str, Any]:
    return {name: value.shape for name, value in state.items() if isinstance(value, torch.Tensor)}
