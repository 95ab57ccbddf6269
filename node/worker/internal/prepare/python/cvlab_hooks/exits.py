"""Find out with which code Python is about to exit. It does not tell its exit handlers."""

import _signal
import os
import sys

from . import process

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any, NoReturn

    OnExit = Callable[[Callable[[], tuple[int, str]]], None]

MAX_ERROR = 4000  # the node masks secrets before it shortens the text

# The argument of the SystemExit that nothing has caught.
status: object = None


def builtin(name: str) -> "Any":
    """Import a built-in module, without changing the modules that a program starts with."""
    was_loaded, module = name in sys.modules, __import__(name)
    if not was_loaded:
        del sys.modules[name]
    return module


class Witness:
    """Accompanies a SystemExit. If no code runs when that is freed, nothing has caught it."""

    def __init__(self, code: object) -> None:
        self.code, self.frame = code, sys._getframe

    def __del__(self) -> None:
        global status
        if self.frame().f_back is None:
            status = self.code


def witnessed(*code: "Any") -> SystemExit:
    error = SystemExit(*code)
    # A handler that exits with 0 does not make a terminated training complete.
    handler = getattr(_signal.getsignal(_signal.SIGTERM), "__code__", None)
    frame: FrameType | None = sys._getframe()
    while frame and frame.f_code is not handler:
        frame = frame.f_back
    vars(error)["_cvlab"] = Witness(error.code or (frame and 128 + _signal.SIGTERM))
    return error


class Exits:
    """Replaces built-in functions. Like those, bound methods can be attributes of a class."""

    plain_exit = os._exit

    def __init__(self, on_exit: "OnExit") -> None:
        self.on_exit = on_exit

    def exit(self, *code: "Any") -> "NoReturn":
        raise witnessed(*code)

    def _exit(self, status: int) -> "NoReturn":
        try:
            self.on_exit(lambda: (int(status), ""))
        finally:
            Exits.plain_exit(status)


def watch_module() -> None:
    """Catch sight of "raise SystemExit" under "python -m"."""
    import runpy

    plain = vars(runpy)["_run_module_as_main"]

    def run_module(*arguments: object) -> object:
        global status
        try:
            return plain(*arguments)
        except BaseException as error:
            status = error.code if isinstance(error, SystemExit) else None
            error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
            raise

    vars(runpy)["_run_module_as_main"] = run_module


def watch_raise(stream: "Any") -> None:
    """Catch sight of "raise SystemExit". Python flushes its streams before it handles that."""
    plain, frame, gc = stream.flush, sys._getframe, builtin("gc")

    def flush() -> None:
        global status
        if frame().f_back is None and vars(stream).pop("flush", None):
            for item in gc.get_objects(0) + gc.get_objects(1):  # the young generations
                if type(item) is SystemExit and has_left_program(item):
                    status = item.code
        plain()

    stream.flush = flush


def has_left_program(error: SystemExit) -> bool:
    """Tell an exception on its way out from one that the program has caught and kept."""
    outermost = error.__traceback__
    if outermost is None:
        return True
    frame = outermost.tb_frame
    operation = frame.f_code.co_code[frame.f_lasti]
    has_returned = builtin("opcode").opname[operation].startswith("RETURN")
    return not has_returned


def outcome() -> "tuple[int, str]":
    """Return the exit code, and the error that has caused it."""
    error, trace = getattr(sys, "last_value", None), getattr(sys, "last_traceback", None)
    # pytest and consoles also store the errors that they handle.
    outermost = trace.tb_frame.f_globals.get("__name__") if trace else "__main__"
    is_uncaught = outermost in ("__main__", "runpy", __name__)
    if error is not None and is_uncaught and not hasattr(sys, "ps1"):
        return 1, f"{type(error).__name__}: {error}".rstrip(": ")[:MAX_ERROR]
    if status is None or isinstance(status, int):
        return int(status or 0) % 256, ""
    return 1, str(status)[:MAX_ERROR]


def install(on_exit: "OnExit") -> None:
    """Call on_exit after the program's own handlers, with a function that returns the outcome."""
    vars(sys)["exit"], vars(os)["_exit"] = Exits(on_exit).exit, Exits(on_exit)._exit
    vars(builtin("_sitebuiltins"))["SystemExit"] = witnessed  # for exit() and quit()
    if process.startup_argv[0] == "-m":
        watch_module()
    elif sys.stderr is not None and sys.version_info >= (3, 8):
        watch_raise(sys.stderr)
    # Before Python 3.10, a second import of atexit would discard the handlers of the first.
    atexit = builtin("atexit") if sys.version_info >= (3, 10) else __import__("atexit")
    atexit.register(on_exit, outcome)
