"""Write TensorBoard's events at once.

Its writers buffer for minutes. An interruption would lose values that a checkpoint covers, and that
the next attempt therefore does not log again.
"""

from __future__ import annotations

import functools
from types import ModuleType
from typing import Any

from . import Guard


def install(module: ModuleType) -> None:
    plain = module.RecordWriter.write

    @functools.wraps(plain)
    def write(self: Any, *args: Any, **kwargs: Any) -> None:  # runs in the writer's own thread
        plain(self, *args, **kwargs)
        with Guard("flush TensorBoard's events"):
            name = getattr(self._writer, "name", None)
            if name and "://" not in str(name):  # a flush to object storage uploads the whole file
                self.flush()

    module.RecordWriter.write = write
