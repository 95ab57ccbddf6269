"""Data loaders that can continue in the middle of a pass, with the same batches."""

from __future__ import annotations

import operator
import random
import sys
from collections.abc import Iterator
from typing import Any

import torch

# The attributes in which a loader or a sampler keeps the one that it wraps.
INNER = "loader", "sampler", "whole"
# The attributes of a sampler that decide its order, besides the global generators.
ORDER = "indices", "epoch", "seed"


def random_state() -> dict[str, Any]:
    """Return the state of all global generators, as values that need no pickled classes."""
    state = {"python": random.getstate(), "torch": torch.get_rng_state()}
    if torch.cuda.is_initialized():
        state["cuda"] = torch.cuda.get_rng_state()
    if "numpy" in sys.modules:
        kind, keys, *rest = sys.modules["numpy"].random.get_state()
        state["numpy"] = (kind, keys.tolist(), *rest)
    return state


def set_random_state(state: dict[str, Any]) -> None:
    random.setstate(state["python"])
    torch.set_rng_state(state["torch"])
    if "cuda" in state and torch.cuda.is_available():
        torch.cuda.set_rng_state(state["cuda"])
    if "numpy" in state:
        sys.modules["numpy"].random.set_state(state["numpy"])


def parts_of(loader: Any) -> Iterator[dict[str, Any]]:
    """Yield the attributes of a loader and of the loaders and samplers that it wraps."""
    while hasattr(loader, "__dict__"):
        yield vars(loader)
        loader = next((vars(loader)[n] for n in INNER if n in vars(loader)), None)


class Loader:
    """Wraps a loader, and records enough to repeat its current pass."""

    def __init__(self, loader: Any) -> None:
        self.wrapped = loader
        self.current: dict[str, Any] = {}
        self.saved: dict[str, Any] | None = None  # the pass that the next iteration continues
        self.replaying = False  # set while the steps before a checkpoint are skipped

    def __len__(self) -> int:
        return len(self.wrapped)

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self).get("wrapped"), name)

    def __iter__(self) -> Iterator[Any]:
        saved, self.saved = self.saved, None
        if saved:
            now = random_state()
            source, skipped = self.repeat(saved)
            if not self.replaying:  # otherwise the end of the replay restores the generators
                set_random_state(now)
            return self.batches(source, skipped)
        order = [{n: part[n] for n in ORDER if n in part} for part in parts_of(self.wrapped)]
        self.current = {"order": order, "at_iter": random_state(), "taken": 0}
        return self.batches(iter(self.wrapped), None)

    def state(self) -> dict[str, Any]:
        """Return the current pass. Indices become tensors, since pickle is slow with NumPy's."""
        order = [
            {n: torch.tensor([int(i) for i in v]) if n == "indices" else v for n, v in part.items()}
            for part in self.current.get("order", [])
        ]
        return {**self.current, "order": order}

    def repeat(self, saved: dict[str, Any]) -> tuple[Iterator[Any], Any]:
        """Return an iterator at the saved position, and the last batch that it has produced."""
        for part, order in zip(parts_of(self.wrapped), saved["order"]):
            part.update({n: v.tolist() if n == "indices" else v for n, v in order.items()})
        set_random_state(saved["at_iter"])
        source, last = iter(self.wrapped), None
        set_random_state(saved.get("at_first", saved["at_iter"]))  # most samplers draw only then
        for _ in range(saved["taken"]):
            last = next(source)
        self.current = saved
        return source, last

    def follow(self, saved: dict[str, Any]) -> None:
        """Go on after the last epoch of a finished training, whose passes may span epochs."""
        if "at_iter" not in saved:
            return
        if saved["taken"] < operator.length_hint(self.wrapped):
            self.saved = saved
        else:  # samplers advance as a pass begins
            self.repeat({**saved, "taken": min(1, saved["taken"])})

    def batches(self, source: Iterator[Any], skipped: Any) -> Iterator[Any]:
        while self.replaying:
            yield skipped
        current = self.current
        if current["taken"] == 0:
            current["at_first"] = random_state()
        for batch in source:
            current["taken"] += 1
            yield batch
