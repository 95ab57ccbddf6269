"""Keep a program on its run's GPUs when it, or the script that started it, selects others.

The variables are corrected when Python starts, when the program assigns them, and when it passes
them to a subprocess. A corrected value names only assigned GPUs, and such a value is never changed,
so processes need not tell each other what they have corrected.
"""

import os
from os import putenv

from . import Guard, note_once

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, MutableMapping
    from typing import Any

CUDA, HIP = "CUDA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES"

# The value that cvlab gave to CUDA. None outside a run.
assigned = os.environ.get("CVLAB_VISIBLE_DEVICES")
own = assigned.split(",") if assigned else []
uuids = os.environ.get("CVLAB_GPU_UUIDS", "").split(",")
amd = HIP in os.environ
# The value that selects all of the run's GPUs. For ROCm, an empty value hides nothing.
everything = assigned or ("-1" if amd else "")


def parse(value: str) -> "list[str]":
    """Return the devices that CUDA reads from a value. It stops at an invalid one, such as -1."""
    devices = []
    for item in value.split(","):
        item = item.strip().lstrip("+")
        digits = item[: len(item) - len(item.lstrip("0123456789"))]
        if not digits and not item.startswith(("GPU-", "MIG-")):
            break
        devices.append(str(int(digits)) if digits else item)
    return list(dict.fromkeys(devices))


def is_own(device: str) -> bool:
    """Report whether an index or a UUID, which may be abbreviated, names one of the run's GPUs."""
    return device in own or (not device.isdigit() and any(u.startswith(device) for u in uuids))


def positions(count: int) -> "list[str]":
    """Return the run's GPUs in the order in which a selection of count devices numbers them.

    A smaller selection may be one of several. With GPUs 1 and 2, a worker that selects 1 keeps it,
    so the worker that selects 0 must get GPU 2.
    """
    if count >= len(own):
        return own
    numbers = [str(i) for i in range(len(own))]
    others = (gpu for gpu in own if gpu not in numbers)
    return [number if number in own else next(others) for number in numbers]


def translate(name: str, value: str) -> str:
    """Return the value that selects the same positions among the run's GPUs."""
    value = value.replace("gpu-", "GPU-").replace("mig-", "MIG-")  # Ultralytics lowercases what it reads
    wanted = parse(value)
    if all(map(is_own, wanted)):
        return value
    gpus, chosen = positions(len(wanted)), []
    for i, device in enumerate(wanted[: len(gpus)]):
        start = (int(device) if device.isdigit() else i) % len(gpus)
        chosen.append(next(gpu for gpu in gpus[start:] + gpus[:start] if gpu not in chosen))
    result = ",".join(chosen) or ("-1" if name == HIP else everything)
    advice = f"; to get {len(wanted)}, submit it with --gpus {len(wanted)}" if len(wanted) > len(own) else ""
    if own:
        outcome = f"was assigned {assigned}; taking the numbers as positions among those, it uses {result}"
    else:
        outcome = "has no GPU, so it sees none"
    note_once("devices", f"the program set {name}={value}, but this run {outcome}{advice}")
    return result


def confine(env: "MutableMapping[str, str]") -> None:
    """Correct the environment of a new process."""
    env[CUDA] = translate(CUDA, env.get(CUDA, everything))
    env.setdefault("CUDA_DEVICE_ORDER", "PCI_BUS_ID")  # the order that the indexes refer to
    if env.get(HIP) == everything and env[CUDA] != assigned:  # it would override the selection
        env[HIP] = env[CUDA] or "-1"
    elif HIP in env:
        env[HIP] = translate(HIP, env[HIP])


def text(value: object) -> str:
    return os.fsdecode(value) if isinstance(value, (str, bytes)) else ""


def translating(plain: "Callable[..., None]") -> "Callable[..., None]":
    """Wrap a function or method whose last arguments are a variable and its new value."""

    def assign(*args: "Any") -> None:
        name = text(args[-2]) if len(args) > 1 else ""
        if name not in (CUDA, HIP) or not isinstance(args[-1], (str, bytes)):
            return plain(*args)
        value = translate(name, text(args[-1]))
        plain(*args[:-1], os.fsencode(value) if isinstance(args[-1], bytes) else value)
        if name == CUDA and amd:  # otherwise it would override the selection
            os.environ[HIP] = value or "-1"

    return assign


def restoring(plain: "Callable[..., None]") -> "Callable[..., None]":
    """Wrap a function or method that deletes a variable.

    CUDA and child processes still see it. os.environ must not, or its clear() would never end.
    """

    def delete(*args: "Any") -> None:
        plain(*args)
        if text(args[-1]) == CUDA:
            putenv(CUDA, everything)

    return delete


def install() -> None:
    """Correct what the program was started with, and whatever it sets later."""
    if assigned is None:
        return
    confine(os.environ)
    environ: Any = type(os.environ)
    environ.__setitem__, environ.__delitem__ = translating(environ.__setitem__), restoring(environ.__delitem__)
    os.putenv, os.unsetenv = translating(os.putenv), restoring(os.unsetenv)


def confine_children(subprocess: "Any") -> None:
    """Correct the env argument of subprocess, because the child may be no Python program."""
    if assigned is None:
        return
    import functools

    plain = subprocess.Popen.__init__

    @functools.wraps(plain)
    def init(self: object, *args: "Any", **kwargs: "Any") -> None:
        if kwargs.get("env") is not None:
            with Guard("keep a subprocess on this run's GPUs"):
                env = {os.fsdecode(name): os.fsdecode(value) for name, value in kwargs["env"].items()}
                confine(env)
                kwargs["env"] = env
        plain(self, *args, **kwargs)

    subprocess.Popen.__init__ = init
