"""Announce the length of a Lightning training, so that the node can show its progress.

Outside a terminal, Lightning prints either no progress at all or epochs without their total.
"""

from __future__ import annotations

import functools
import sys
from types import ModuleType
from typing import Any


def announce_epochs(module: ModuleType) -> None:
    """Make Trainer.fit print its number of epochs. The node takes the current one from the metrics."""
    plain = module.Trainer.fit
    if hasattr(plain, "cvlab_announces"):  # a run submitted by another run may load this module twice
        return

    @functools.wraps(plain)
    def fit(self: Any, *args: Any, **kwargs: Any) -> Any:
        epochs = getattr(self, "max_epochs", None)
        by_steps = (getattr(self, "max_steps", None) or 0) > 0  # max_epochs is then only a bound
        if isinstance(epochs, int) and epochs > 0 and not by_steps and getattr(self, "is_global_zero", True):
            print(f"cvlab: Lightning is training for up to {epochs} epochs", file=sys.stderr, flush=True)
        return plain(self, *args, **kwargs)

    fit.cvlab_announces = True  # type: ignore[attr-defined]
    module.Trainer.fit = fit
