"""Let the node read this process's stack without py-spy. See node/internal/stack.

On SIGURG, faulthandler writes the stack to an anonymous file, which the node opens through /proc.
SIGURG is ignored by default, so it cannot kill a process that has no handler. The node sends it
only while the file is open under the descriptor in its name: a program that closes all descriptors
must not get a stack written into whichever file reuses the number.

Only the interrupted thread is dumped. Reading the frames of another thread, which keeps running,
can crash the interpreter.
"""

import _signal
import faulthandler
import os


def replace_with_new_file(fd: int, kind: str = "stack") -> "os.stat_result":
    """Make fd refer to a new anonymous file in memory, and return its status."""
    name = f"cvlab-{kind}-{fd}"
    try:
        new = os.memfd_create(name)
    except (AttributeError, OSError):  # conda builds Python without it
        path = f"/dev/shm/{name}.{os.urandom(8).hex()}"
        new = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
        os.unlink(path)
    try:
        os.dup2(new, fd, inheritable=False)
    finally:
        os.close(new)
    return os.fstat(fd)


class Dumper:
    """The handler of SIGURG and its file."""

    def __init__(self, fd: int) -> None:
        self.fd = fd
        self.file = replace_with_new_file(fd)
        faulthandler.register(_signal.SIGURG, file=fd, all_threads=False)
        self.enabled = True

    def owns_descriptor(self) -> bool:
        try:
            return self.enabled and os.path.samestat(os.fstat(self.fd), self.file)
        except OSError:
            return False

    def after_fork(self) -> None:
        """Give a forked child, such as a loader worker, a file of its own."""
        try:
            if self.owns_descriptor():
                self.file = replace_with_new_file(self.fd)
        except OSError:
            self.disable()

    def disable(self) -> None:
        if self.owns_descriptor():
            os.close(self.fd)
        if self.enabled:
            faulthandler.unregister(_signal.SIGURG)
        self.enabled = False


def install() -> None:
    """Register the handler, unless the program or its parent has a use for SIGURG."""
    plain = _signal.signal
    if hasattr(plain, "cvlab_dumper") or _signal.getsignal(_signal.SIGURG) != _signal.SIG_DFL:
        return
    fd = os.open(os.devnull, os.O_RDONLY)  # reserves a number
    if fd <= 2:  # a standard stream is closed, and must stay so
        os.close(fd)
        return
    try:
        dumper = Dumper(fd)
    except BaseException:
        os.close(fd)
        raise
    os.register_at_fork(after_in_child=dumper.after_fork)

    # The node cannot see whose handler is installed, so withdraw when the program sets its own.
    def signal(signalnum: int, handler: object) -> object:
        if signalnum == _signal.SIGURG:
            dumper.disable()
        return plain(signalnum, handler)

    signal.__doc__ = plain.__doc__
    signal.cvlab_dumper = dumper  # type: ignore[attr-defined]
    _signal.signal = signal
