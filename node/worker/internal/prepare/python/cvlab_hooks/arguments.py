"""Find the parameters in a command line, for programs whose parser the hooks do not see."""

import os

from . import record

MAX_VALUE = 300
CONFIGS = ".yaml", ".yml", ".json", ".toml", ".gin", ".cfg", ".conf", ".ini", ".py"
# Variables with these parts say where a program runs, or are none of cvlab's business.
IGNORED = (
    *("CVLAB", "SLURM", "CUDA", "NCCL", "TORCH", "CONDA", "MASTER", "RANK", "WORLD", "PORT"),
    *("SHLVL", "PWD", "PATH", "THREADS", "KEY", "TOKEN", "SECRET", "PASS", "AUTH"),
)


def typed(text: str) -> object:
    """Return the number that a text spells, or else the text."""
    for kind in int, float:
        try:
            if text[-1:].isdigit() and "_" not in text and abs(kind(text)) < 1e18:
                return kind(text)
        except ValueError:
            pass
    return text


def is_option(word: str) -> bool:
    return word.startswith("-") and isinstance(typed(word), str)


def is_config_key(word: str) -> bool:
    is_nested = word.isupper() and ("." in word or word.endswith(("_SEED", "_DIR")))
    return is_nested or word.lower() in ("seed", "fold")


def parse(words: "list[str]", source: str = "") -> "dict[str, object]":
    """Read --lr 0.1, lr=0.1, flags, and SOLVER.LR 0.1. The source may name the other words."""
    values: dict[str, object] = {}
    key = ""  # it waits for its value
    for i, word in enumerate(words, 1):
        name, equals, text = word.lstrip("-+").partition("=")
        if key and not is_option(word):
            values[key], key = typed(word), ""
        elif equals:
            values[name.replace("-", "_")], key = typed(text), ""
        elif is_option(word) or (i < len(words) and is_config_key(word)):
            key = name.replace("-", "_")
            values[key] = True
        else:
            values[name_of(i, source)] = typed(word)
    return {key: value for key, value in values.items() if len(f"{key}{value}") <= MAX_VALUE}


def name_of(position: int, source: str) -> str:
    """Return the variable in a line such as "seed = int(sys.argv[1])", or else arg1."""
    before, found, _ = source.partition(f"argv[{position}]")
    names, _, values = before.rpartition("\n")[2].rpartition(";")[2].partition("=")
    name = "".join(names.split(",")[values.count(",") :][:1]).strip()
    return name if found and name.isidentifier() else f"arg{position}"


def variables(ancestors: "list[int]") -> "dict[str, str]":
    """Return the environment variables that the run's scripts have set."""
    if not ancestors:
        return {}
    initial = set(record.read(f"/proc/{ancestors[-1]}/environ").split("\0"))
    return {
        name: value
        for name, value in sorted(os.environ.items())
        if f"{name}={value}" not in initial and name != "_" and len(value) <= MAX_VALUE
        if not any(part in name.upper() for part in IGNORED)
    }


def without_times(environment: "dict[str, str]") -> "dict[str, str]":
    return {k: v for k, v in environment.items() if "." in v or sum(map(str.isdigit, v)) < 8}


def used(environment: "dict[str, str]", source: str) -> "dict[str, object]":
    """Return the variables that are parameters of a program."""
    return {
        name: typed(value)
        for name, value in environment.items()
        if name.upper() in ("SEED", "FOLD") or f'"{name}"' in source or f"'{name}'" in source
    }


def digest(words: "list[str]", *others: object) -> str:
    """Return a checksum that also tells commands apart whose configs a script has edited."""
    configs = [word.rpartition("=")[2] for word in words if word.endswith(CONFIGS)]
    text = repr([*others, *(record.read(name, 1 << 16) for name in configs[:4])])
    return str(int.from_bytes(text.encode(), "big") % 999_999_937)
