#!/usr/bin/env python3
"""Train one cvlab-kit config on multiple GPUs, with the same result as on one GPU.

    launch.py [--as-is] PROCESSES SCRIPT [ARGUMENT ...]

cvlab writes this file to the run directory of a multi-GPU experiment. It uses torchrun's library to
start PROCESSES ranks, one per GPU, on each machine of the run. cvlab-kit itself is not modified.
A rank differs from a single process as follows:

* Models that an optimizer trains are wrapped in DistributedDataParallel, which averages gradients
  over all ranks.
* Each batch is split across the ranks. Validation and test loaders are not split, so every rank
  computes its metrics on all samples.
* Only rank 0 writes files and reports to W&B. The other ranks work in a temporary directory, and
  their output is shown only if they fail.

With --as-is, torchrun starts the script unchanged, and the script must do all this itself. To
disable the launcher, set cvlab: {launcher: none}.
"""

import atexit
import contextlib
import copy
import functools
import os
import pathlib
import random
import runpy
import shutil
import socket
import sys
import tempfile
import time
import traceback

SCRATCH = "CVLAB_LAUNCH_SCRATCH"  # the directory of this machine's ranks; unset in the process that starts them
AS_IS = "--as-is"
WHOLE = {"val", "valid", "validation", "test", "eval", "evaluation"}  # names of loaders that every rank reads to the end


def start(words):
    """Run torchrun in this process until all ranks have ended, and give the exit code."""
    as_is = words[0] == AS_IS
    processes, script, *arguments = words[as_is:]
    nodes, node = int(os.environ.get("NNODES") or 1), int(os.environ.get("NODE_RANK") or 0)
    # cvlab says where the ranks meet. With this backend no machine has to find itself by its own name.
    host, port = os.environ.get("MASTER_ADDR") or "127.0.0.1", os.environ.get("MASTER_PORT") or free_port()
    place = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    meet = {"rdzv_backend": "static", "rdzv_endpoint": place, "rdzv_configs": {"rank": node, "timeout": 900}}
    os.environ.setdefault("OMP_NUM_THREADS", str(max(1, len(os.sched_getaffinity(0)) // int(processes))))
    os.environ.setdefault("LOGLEVEL", "CRITICAL")  # torchrun's own report would hide what the script said last

    from torch.distributed.elastic.multiprocessing.api import SignalException
    from torch.distributed.elastic.multiprocessing.errors import ChildFailedError
    from torch.distributed.launcher.api import LaunchConfig, elastic_launch

    scratch = tempfile.mkdtemp(prefix="cvlab-ranks-")
    os.environ[SCRATCH] = scratch
    command = [os.path.abspath(script), *arguments]
    if not as_is:
        command.insert(0, os.path.abspath(__file__))
    config = LaunchConfig(nodes, nodes, int(processes), run_id="cvlab", max_restarts=0, monitor_interval=0.5, start_method="spawn", **meet)
    try:
        elastic_launch(config, entrypoint=sys.executable)("-u", *command)
    except ChildFailedError as failed:
        tell_first_failure(pathlib.Path(scratch))
        code = failed.get_first_failure()[1].exitcode
        return code if code >= 0 else 128 - code
    except SignalException as stopped:
        return 128 + int(stopped.sigval)
    finally:
        shutil.rmtree(scratch, ignore_errors=True)
    return 0


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def tell_first_failure(scratch):
    """Print last what went wrong first: when one rank fails, the others complain of a lost connection."""
    failures = sorted((file.read_text(), file.parent) for file in scratch.glob("rank*/failed"))
    for _, rank in failures[:1]:
        with open(rank / "output", "rb") as output:
            output.seek(max(0, os.path.getsize(output.name) - 8192))
            text = output.read().decode(errors="replace")
        print(f"\n{rank.name} failed first:\n{text.rstrip()}", file=sys.stderr, flush=True)


def train(command):
    """Be one rank: run the script with models and loaders that are shared with the other ranks."""
    rank = int(os.environ["RANK"])
    here = pathlib.Path(os.environ[SCRATCH], f"rank{rank}")
    here.mkdir()
    take_gpu(int(os.environ["LOCAL_RANK"]))
    output = open(here / "output", "wb", buffering=0)
    if rank > 0:
        leave_files_alone(here, output)
        os.environ.setdefault("WANDB_MODE", "disabled")
    sys.argv, sys.path[0] = command, os.path.dirname(command[0])
    try:
        import torch

        torch.distributed.init_process_group("nccl" if torch.cuda.is_available() else "gloo")
        share_loaders()
        share_agents()
        runpy.run_path(command[0], run_name="__main__")
        torch.distributed.barrier()  # nobody leaves while others still need them
        torch.distributed.destroy_process_group()
    except Exception as error:
        (here / "failed").write_text(str(time.time_ns()))
        if rank == 0:  # its output is seen anyway; this is for the end of it
            output.write(f"{type(error).__name__}: {error}\n".encode())
        traceback.print_exc()
        leave(1)


def leave(code):
    """End with this code. An ordinary end may abort in threads of PyTorch that wait for other ranks, and hide what went wrong."""
    atexit._run_exitfuncs()
    for stream in (sys.stdout, sys.stderr):
        stream.flush()
    os._exit(code)


def take_gpu(local):
    """See only one card. A config says device: 0, which is each rank's own then."""
    cards = [card for card in os.environ.get("CUDA_VISIBLE_DEVICES", str(local)).split(",") if card]
    os.environ["CUDA_VISIBLE_DEVICES"] = cards[local] if local < len(cards) else ""


def leave_files_alone(here, output):
    """Work in a directory of one's own, where the run's config and ./data are seen."""
    for entry in pathlib.Path.cwd().iterdir():
        if entry.is_file() or entry.is_symlink():
            (here / entry.name).symlink_to(entry.resolve())
    (here / "checkpoints").mkdir()
    os.environ.update(CVLAB_RUN_DIR=str(here), CVLAB_CKPT_DIR=str(here / "checkpoints"))
    os.chdir(here)
    for stream in (sys.stdout, sys.stderr):
        stream.flush()
        os.dup2(output.fileno(), stream.fileno())


@contextlib.contextmanager
def same_dice(seed):
    """Throw the same dice on all ranks, and go on with one's own afterwards."""
    import numpy
    import torch

    before = random.getstate(), numpy.random.get_state(), torch.get_rng_state()
    throw(seed)
    try:
        yield
    finally:
        random.setstate(before[0])
        numpy.random.set_state(before[1])
        torch.set_rng_state(before[2])


def throw(seed):
    """Seed everything that agents draw from."""
    import numpy
    import torch

    random.seed(seed)
    numpy.random.seed(seed % 2**32)
    torch.manual_seed(seed)


def agreed_seed():
    """Give all ranks the number that rank 0 has drawn."""
    import torch

    seed = torch.randint(2**31, (1,), device="cuda" if torch.cuda.is_available() else "cpu")
    torch.distributed.broadcast(seed, 0)
    return int(seed)


def share_loaders():
    """Give each rank its part of every batch of every loader that trains."""
    from torch.utils import data

    class Share(data.DistributedSampler):
        """Every n-th sample of what the loader's own sampler draws, so that n ranks together have the batch that one would have.

        Where the number of samples is no multiple of n, the first few are taken twice, so that no rank waits for another for ever."""

        def __init__(self, whole):
            super().__init__(whole, shuffle=False)
            self.whole, self.seed = whole, agreed_seed()

        def __iter__(self):
            same_parameters()
            self.set_epoch(self.epoch + 1)
            with same_dice(self.seed + self.epoch):
                drawn = list(self.whole)
            return iter([drawn[i] for i in super().__iter__()])

    plain = data.DataLoader.__init__

    @functools.wraps(plain)
    def shared(self, dataset, batch_size=1, shuffle=None, sampler=None, batch_sampler=None, *more, **named):
        trains = loader_name.lower() not in WHOLE if loader_name else bool(shuffle or sampler)
        if trains and batch_size and batch_sampler is None and not isinstance(dataset, data.IterableDataset):
            ranks = int(os.environ["WORLD_SIZE"])
            whole = sampler or (data.RandomSampler(dataset) if shuffle else data.SequentialSampler(dataset))
            sampler, shuffle, batch_size = Share(whole), False, -(-batch_size // ranks)
            print(f"cvlab: splitting the {loader_name or 'data'} loader across {ranks} ranks, {batch_size} samples per rank and batch", flush=True)
        plain(self, dataset, batch_size, bool(shuffle), sampler, batch_sampler, *more, **named)

    data.DataLoader.__init__ = shared


loader_name = ""  # of the loader that is being made: train, val, labeled …
trained = []  # the parameters that must be the same on all ranks


def share_agents():
    """Have cvlab-kit make the same agent on all ranks, and share the models that it trains."""
    from cvlabkit.core import creator

    loaders, agents = creator._ComponentCategoryLoader, creator._AgentLoader
    by_name, make_agent = loaders.__getattr__, agents.__call__

    def named(self, option):
        make = by_name(self, option)

        def remember(*args, **kwargs):
            global loader_name
            loader_name = option
            try:
                return make(*args, **kwargs)
            finally:
                loader_name = ""

        return remember if self.category == "dataloader" else make

    def agent(self, **kwargs):
        import torch

        asked = self.cfg.get("seed", None)
        throw(asked if isinstance(asked, int) and asked >= 0 else agreed_seed())  # the same split of the data everywhere
        made = make_agent(self, **kwargs)
        share_models(made)
        throw(torch.initial_seed() + int(os.environ["RANK"]))  # each rank augments its samples in its own way
        return made

    loaders.__getattr__, agents.__call__ = named, agent


def share_models(agent):
    """Wrap those models of an agent that an optimizer of its trains; a teacher that only follows stays as it is."""
    import torch
    from torch.nn.parallel import DistributedDataParallel

    class Shared(DistributedDataParallel):
        """Looks like the model itself to the agent and in checkpoints."""

        def __getattr__(self, name):
            try:
                return super().__getattr__(name)
            except AttributeError:
                return getattr(super().__getattr__("module"), name)

        def __deepcopy__(self, memo):
            return copy.deepcopy(self.module, memo)

        def state_dict(self, *args, **kwargs):
            return self.module.state_dict(*args, **kwargs)

        def load_state_dict(self, *args, **kwargs):
            return self.module.load_state_dict(*args, **kwargs)

        def named_parameters(self, *args, **kwargs):
            return self.module.named_parameters(*args, **kwargs)

        def named_buffers(self, *args, **kwargs):
            return self.module.named_buffers(*args, **kwargs)

    groups = [group for part in vars(agent).values() for group in getattr(part, "param_groups", None) or []]
    trained[:] = [parameter for group in groups for parameter in group["params"]]
    known, wrapped = {id(parameter) for parameter in trained}, {}
    for name, part in list(vars(agent).items()):
        if not isinstance(part, torch.nn.Module) or not any(id(p) in known for p in part.parameters()):
            continue
        if id(part) not in wrapped:
            if torch.cuda.is_available():  # as on one GPU: the mean and variance are of the whole batch
                part = torch.nn.SyncBatchNorm.convert_sync_batchnorm(part)
            wrapped[id(part)] = Shared(part, broadcast_buffers=False)
        setattr(agent, name, wrapped[id(part)])
    if not wrapped:
        raise RuntimeError("cannot train on multiple GPUs: this agent has no model with an optimizer; request one GPU, or set cvlab: {launcher: none}")


def same_parameters():
    """Stop when the ranks train different models, which happens if an agent goes past the models it was given."""
    import torch

    if not trained:
        return
    mine = torch.stack([parameter.detach().double().sum() for parameter in trained])
    first = mine.clone()
    torch.distributed.broadcast(first, 0)
    if not torch.allclose(mine, first, rtol=1e-4, atol=1e-4, equal_nan=True):
        raise RuntimeError("the ranks' parameters have diverged: this agent does not support multi-GPU training; request one GPU, or set cvlab: {launcher: none}")


if __name__ == "__main__":
    if SCRATCH in os.environ:
        train(sys.argv[1:])
    else:
        sys.exit(start(sys.argv[1:]))
