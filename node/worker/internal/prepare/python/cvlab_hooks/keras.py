"""Report where Keras saves, and between which steps.

The place lets checkpoints outside the run directory get a backup. The steps tell which values belong
to a checkpoint: Keras prints them only after it has saved, and it uses no optimizer of PyTorch.
"""

from __future__ import annotations

import functools
import os
import time
from types import ModuleType
from typing import Any, Callable

from . import Guard, facts
from .spans import FILE_CLOCK, spans

guard = Guard("observe Keras")


def install(keras: ModuleType) -> None:
    keras.Model.save = reporting(keras.Model.save)
    keras.Model.save_weights = reporting(keras.Model.save_weights)
    callbacks = keras.callbacks.CallbackList
    plain = callbacks.on_train_batch_begin

    @functools.wraps(plain)
    def on_train_batch_begin(*args: Any, **kwargs: Any) -> Any:
        with guard:
            spans.stepping()
        return plain(*args, **kwargs)

    callbacks.on_train_batch_begin = on_train_batch_begin


def reporting(plain: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(plain)
    def save(self: Any, filepath: Any, *args: Any, **kwargs: Any) -> Any:
        began = time.clock_gettime(FILE_CLOCK)
        result = plain(self, filepath, *args, **kwargs)
        if spans.steps:
            spans.saved(began)
        if isinstance(filepath, (str, os.PathLike)):
            with Guard("record a checkpoint"):
                facts.report_output(filepath)
        return result

    return save
