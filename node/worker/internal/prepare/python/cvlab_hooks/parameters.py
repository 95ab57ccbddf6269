"""Report the values that a program's argparse or Hydra has produced. The node hides secrets."""

from __future__ import annotations

import enum
import functools
import json
import math
import os
import sys
from types import ModuleType

from . import Guard, arguments, invocation, process, record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from argparse import Action, ArgumentParser
    from collections.abc import Iterable, Iterator
    from typing import Any

# Packages whose command lines start or set up a training, and are not its parameters.
TOOLS = "accelerate", "conda", "deepspeed", "horovod", "hydra", "submitit", "tensorboard", "torch"
MAX_VALUE = 300  # bytes of JSON
MAX_REPORT = 15_000  # the node reads lines of up to 16 KiB
MAX_REPORTS = 10

known: dict[str, dict[str, object]] = {}
reports = 0


def plain(value: object) -> object:
    """Return a value as JSON data. Raise TypeError for other objects, whose text may be anything."""
    if isinstance(value, enum.Enum):
        return value.value if isinstance(value.value, str) else value.name
    if isinstance(value, float) and not math.isfinite(value):
        return str(value)
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if isinstance(value, (list, tuple)) and len(value) < MAX_VALUE:
        return [plain(item) for item in value]
    raise TypeError(type(value))


def report(
    found: list[tuple[str, object, str]], replace: bool = True, unknown: Iterable[str] = ()
) -> None:
    """Add keys with their values and options to those of this process, and report all of them."""
    global reports
    if reports >= MAX_REPORTS or process.rank() or "--multiprocessing-fork" in process.startup_argv:
        return
    before = dict(known)
    for key, value, options in found:
        try:
            value = plain(value)
        except TypeError:
            continue
        if len(json.dumps(value)) <= MAX_VALUE and (replace or key not in known):
            known[key] = {"key": key, "value": value, "options": options}
    if known == before:
        return
    from . import facts, resume

    # Those that the command names come first, in case not all fit.
    typed = {word.partition("=")[0].lstrip("+-").replace("-", "_") for word in sys.argv[1:]}
    values, size = [], 0
    for key in sorted(known, key=lambda key: key not in typed):
        size += len(json.dumps(known[key])) + len(", ")
        if size <= MAX_REPORT:
            values.append(known[key])
    reports += 1
    facts.report("parameters", program=resume.identity(), values=values)
    record.add(parsed=True, values=with_overrides(values, list(unknown)))


def with_overrides(values: list[dict[str, object]], unknown: list[str]) -> list[dict[str, object]]:
    """Add the words that a parser has left to a config library, such as SEED 1 or seed=1."""
    own = []
    for item in values:
        words = item["value"]
        if item["key"] in ("opts", "options", "overrides") and isinstance(words, list):
            if len(words) % 2 == 0 and not any("=" in str(key) for key in words[::2]):  # as in yacs
                words = [f"{key}={words[2 * i + 1]}" for i, key in enumerate(words[::2])]
            unknown = unknown + [str(word) for word in words]
        else:
            own.append(item)
    others = {**invocation.context, **arguments.parse(unknown)}
    return invocation.listed({key: others[key] for key in others if key not in known}) + own


def caller() -> tuple[str, str]:
    """Return the package and the file of the code that has called argparse."""
    frame = sys._getframe()
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(("argparse", __package__)):
        frame = frame.f_back
    module = getattr(frame.f_globals.get("__spec__"), "name", "")
    return module.partition(".")[0], frame.f_code.co_filename


def is_installed(file: str) -> bool:
    return "-packages/" in file or file.startswith((os.path.dirname(os.__file__) + "/", "<frozen"))


def spellings(action: Action) -> str:
    """Return the options of an action, the preferred one first. Those of a flag are in braces."""
    options = sorted(action.option_strings, key=lambda option: not option.startswith("--"))
    if action.nargs != 0:
        return " ".join(options)
    if action.default is True:  # BooleanOptionalAction also has the negation
        options.sort(key=lambda option: not option.startswith("--no-"))
    return " ".join(f"{{{option}}}" for option in options)


def report_parsed(parser: ArgumentParser, parsed: Any, words: list[str], unknown: list[str]) -> None:
    """Report the namespace that a parser has made of words of the command line."""
    package, file = caller()
    # A library may look for options of its own, or parse for the program, as transformers does.
    if package in TOOLS or (is_installed(file) and (unknown or not words)):
        return
    options = {action.dest: spellings(action) for action in reversed(parser._actions)}
    found = [
        (key, value, options.get(key, str(known.get(key, {}).get("options", ""))))
        for key, value in getattr(parsed, "__dict__", {}).items()
    ]
    # parse_args([]) is a common way to get the defaults, before or after the real values.
    report(found, replace=bool(words) or len(sys.argv) < 2, unknown=unknown)


def flatten(config: dict[Any, Any], prefix: str = "") -> Iterator[tuple[str, object]]:
    for key, value in config.items():
        if isinstance(value, dict):
            yield from flatten(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}", value


def report_config(config: Any) -> None:
    """Report a config of Hydra. Interpolations stay as they are: resolvers may have side effects."""
    from omegaconf import OmegaConf

    values: Any = OmegaConf.to_container(config, resolve=False)
    choices = values.pop("hydra", {}).get("runtime", {}).get("choices", {})
    groups = [(group, name) for group, name in choices.items() if not group.startswith("hydra")]
    report([(key, value, f"{key}=") for key, value in [*groups, *flatten(values)]])


def observe_hydra(module: ModuleType) -> None:
    plain_compose = module.Hydra.compose_config

    @functools.wraps(plain_compose)
    def compose_config(*args: Any, **kwargs: Any) -> Any:
        config = plain_compose(*args, **kwargs)
        # Hydra also composes configs for its help, for a multirun and for hydra.compose.
        single = getattr(kwargs.get("run_mode"), "name", "") == "RUN"
        if single and kwargs.get("with_log_configuration"):
            with Guard("observe the program's config"):
                report_config(config)
        return config

    module.Hydra.compose_config = compose_config
