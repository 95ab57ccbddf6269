"""Record whether a program trains together with others, which its variables alone do not show."""

import os
import sys

from . import process, record

# With any of these, a library other than PyTorch may connect the processes.
LAUNCHER_VARIABLES = (
    *("OMPI_COMM_WORLD_SIZE", "PMI_SIZE", "HOROVOD_SIZE"),
    *("TF_CONFIG", "PADDLE_TRAINERS_NUM", "DMLC_ROLE"),
)
# A module, its state, and the attribute that is set once it has connected to other processes.
CONNECTIONS = (
    ("jax._src.distributed", "global_state", "client"),
    ("tensorflow.python.eager.context", "_context", "_collective_leader"),
)


def may_communicate() -> bool:
    """Report whether a library other than PyTorch may have connected this process to others."""
    for module, variable, attribute in CONNECTIONS:
        # A version without these names counts as connected.
        state = getattr(sys.modules[module], variable, True) if module in sys.modules else None
        if state is not None and getattr(state, attribute, True):
            return True
    return any(name in os.environ for name in LAUNCHER_VARIABLES)


def observe() -> None:
    """Record the group of a process that has begun to train."""
    size = process.world_size()
    is_worker = record.identify(os.getpid()) != record.own
    if size:
        is_local = str(size) == os.environ.get("LOCAL_WORLD_SIZE", "1")
        if not is_worker or process.rank() == 0:
            record.add(rank=process.rank(), world=size, local=is_local)
    elif not is_worker and not may_communicate():
        record.add(local=True)
        is_task = os.environ.get("SLURM_NTASKS", "1") != "1"
        has_launcher = "WORLD_SIZE" in os.environ or "LOCAL_RANK" in os.environ
        if is_task and not has_launcher:
            record.add(rank=0, world=0)
