"""Report where Keras saves, so that checkpoints outside the run directory get a backup."""

from __future__ import annotations

import functools
import os
from types import ModuleType
from typing import Any, Callable

from . import Guard, facts


def install(keras: ModuleType) -> None:
    keras.Model.save = reporting(keras.Model.save)
    keras.Model.save_weights = reporting(keras.Model.save_weights)


def reporting(plain: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(plain)
    def save(self: Any, filepath: Any, *args: Any, **kwargs: Any) -> Any:
        result = plain(self, filepath, *args, **kwargs)
        if isinstance(filepath, (str, os.PathLike)):
            with Guard("record a checkpoint"):
                facts.report_output(filepath)
        return result

    return save
