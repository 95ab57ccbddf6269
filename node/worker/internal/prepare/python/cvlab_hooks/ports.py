"""Give a run another port for its rendezvous if the one that it names is taken on this machine.

torchrun, DeepSpeed, accelerate and init_process_group all meet at a TCPStore, so the port is
replaced there, and nowhere else. The first process of an attempt that uses a port decides for all:
it writes the port's replacement, or the port itself, to a file in the attempt's directory. The
decision holds as long as a process that has read it is alive.
"""

from __future__ import annotations

import errno
import fcntl
import os
import socket
import sys
from typing import Any

from . import Guard, attempt_dir, note_once

chosen: dict[int, int] = {}  # the decisions that this process holds


def is_local(host: str) -> bool:
    """Report whether a host is this machine."""
    try:
        family, kind, _, _, address = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)[0]
        with socket.socket(family, kind) as probe:
            probe.bind(address)
    except OSError:
        return host == "localhost"  # it may resolve to ::1 on a machine without IPv6
    return True


def probe(port: int) -> int:
    """Return port if a store could listen on it, or else 0. For port 0, return any free one."""
    try:
        server = socket.socket(socket.AF_INET6)
        server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    except OSError:  # the kernel has no IPv6
        server = socket.socket()
    try:
        with server:
            server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            server.bind(("", port))
            return int(server.getsockname()[1])
    except OSError as error:
        if error.errno != errno.EADDRINUSE or not port:
            raise
        return 0


def claim(port: int) -> bool:
    """Reserve a port until this process exits, and report whether no other run had done so.

    A store may start listening long after the decision. The name of an abstract socket is exclusive
    across users and containers, and leaves nothing behind.
    """
    with socket.socket(socket.AF_UNIX) as lock:
        try:
            lock.bind(f"\0cvlab-port-{port}")
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return False
        lock.detach()
    return True


def choose(port: int, may_move: bool = True) -> int:
    """Return the port that all processes of this attempt use in place of port."""
    # Other machines could not learn of the decision.
    if not attempt_dir or os.environ.get("NNODES", "1") not in ("", "1"):
        return port
    if port not in chosen:
        turn = os.open(attempt_dir, os.O_RDONLY)
        try:
            fcntl.flock(turn, fcntl.LOCK_EX)
            decide(port, may_move)
        finally:
            fcntl.flock(turn, fcntl.LOCK_UN)  # a child that another thread forks would keep it
            os.close(turn)
    return chosen[port]


def decide(port: int, may_move: bool) -> None:
    """Hold the attempt's decision on a port, and make one if no living process holds any."""
    fd = os.open(os.path.join(attempt_dir, f"port-{port}"), os.O_RDWR | os.O_CREAT, 0o600)
    try:
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            actual = int(os.read(fd, 5))
        else:
            actual = port
            while may_move and not (probe(actual) and claim(actual)):
                actual = probe(0)
            os.write(fd, b"%5d" % actual)
        fcntl.flock(fd, fcntl.LOCK_SH)  # until this process exits
    except BaseException:
        os.close(fd)
        raise
    chosen[port] = actual
    if actual != port:
        decide(actual, may_move=False)  # a launcher may pass the replacement on to its ranks
        note_once(f"port-{port}", f"port {port} is in use on this machine, so this run's processes meet at port {actual}")


def install(distributed: Any) -> None:
    """Patch TCPStore, which builds of PyTorch without distributed training lack."""
    if not hasattr(distributed, "TCPStore"):
        return
    plain = distributed.TCPStore.__init__

    def init(self: Any, host_name: str, port: int, *args: Any, **kwargs: Any) -> None:
        # A program that creates a store itself may mean to reach another run, such as a server.
        rendezvous = sys._getframe(1).f_globals.get("__name__", "").startswith("torch.distributed.")
        with Guard("check the port of the rendezvous"):
            if port and is_local(host_name):
                port = choose(port, may_move=rendezvous)
        plain(self, host_name, port, *args, **kwargs)
        if not port:  # the kernel has chosen one, which the ranks must not take for another run's
            with Guard("check the port of the rendezvous"):
                choose(self.port, may_move=False)

    init.__doc__ = plain.__doc__
    distributed.TCPStore.__init__ = init
