"""Fit accelerate and submitit to the machines and the number of GPUs that cvlab assigned to a run.

Neither reads its placement from the environment, and both may be started by a script that cvlab
cannot edit, so they are adjusted when they are imported.
"""

from __future__ import annotations

import contextlib
import functools
import os
from argparse import Namespace
from typing import Any

from . import devices, note, ports


def items(text: object) -> list[str]:
    return [item.strip() for item in str(text).strip("[]").split(",") if item.strip()]


def visible_gpus() -> list[str]:
    return devices.parse(os.environ.get(devices.CUDA, ""))


def explain_submitit(local: Any) -> None:
    """Say what submitit's local executor does, since the script was probably written for Slurm."""
    plain = local.start_controller

    @functools.wraps(plain)
    def start_controller(*args: Any, **kwargs: Any) -> Any:
        note("submitit runs its jobs on this machine, on this run's GPUs; a failed job fails the run only if the script calls job.result()")
        return plain(*args, **kwargs)

    local.start_controller = start_controller


def guide_accelerate(launch: Any) -> None:
    """Adjust the arguments of the accelerate and accelerate-launch programs."""
    plain = launch.launch_command

    @functools.wraps(plain)
    def launch_command(args: Namespace) -> Any:
        return plain(placed(args))

    launch.launch_command = launch_command


def guide_accelerate_parser(utils: Any) -> None:
    """Adjust the arguments of python -m accelerate.commands.launch, which is run, not imported."""
    parser = getattr(utils, "CustomArgumentParser", None)  # since accelerate 0.28
    if parser is None:
        return
    plain = parser.parse_args

    def parse_args(self: Any, *args: Any, **kwargs: Any) -> Namespace:
        parsed = plain(self, *args, **kwargs)
        return placed(parsed) if hasattr(parsed, "training_script") and hasattr(parsed, "machine_rank") else parsed

    parser.parse_args = parse_args


def placed(args: Namespace) -> Namespace:
    if not getattr(args, "cvlab_placed", False):
        args.cvlab_placed = True
        try:
            place(args)
        except Exception as error:  # accelerate reports a broken config file itself
            note(f"cannot pass this run's machines and GPUs to accelerate: {error!r}")
    return args


def saved_config(args: Namespace) -> Any:
    """Return the config file that accelerate will read, or None."""
    from accelerate.commands.config import default_config_file, load_config_from_file

    if args.config_file is None and not args.cpu:
        with contextlib.suppress(OSError):
            os.listdir(os.path.dirname(default_config_file))  # so that it is compared with the submitter's
    if args.config_file is not None or (os.path.isfile(default_config_file) and not args.cpu):
        return load_config_from_file(args.config_file)
    return None


def place(args: Namespace) -> None:
    """Set the flags that describe the hardware. Flags take precedence over the config file."""
    import torch

    config = saved_config(args)
    kind = getattr(getattr(config, "distributed_type", None), "value", "NO")
    if args.tpu or kind in ("XLA", "TPU") or getattr(args, "mpirun_hostfile", None) or getattr(config, "mpirun_config", None):
        return
    gpus = choose_gpus(args, config)
    nodes = int(os.environ.get("NNODES") or 1)
    if nodes > 1:
        span(args, nodes, max(1, gpus))
    elif (args.num_machines or 1) > 1 or (args.machine_rank is not None and getattr(config, "num_machines", 1) > 1):
        return  # the user connects separate runs by hand
    else:
        stay(args, config, gpus)
        if config is not None or args.cpu or gpus < 2 or args.num_processes < 2:
            return
    plugins = args.use_deepspeed or args.use_fsdp or args.use_megatron_lm or kind in ("DEEPSPEED", "FSDP", "MEGATRON_LM")
    if not plugins:
        if args.cpu or getattr(config, "use_cpu", False) or not torch.cuda.is_available():
            os.environ["ACCELERATE_USE_CPU"] = "true"  # otherwise each process trains by itself
        args.cpu, args.multi_gpu = False, True  # only this mode starts several processes


def choose_gpus(args: Namespace, config: Any) -> int:
    """Apply gpu_ids within the run's GPUs, and return how many GPUs are left."""
    wanted = args.gpu_ids if args.gpu_ids is not None else getattr(config, "gpu_ids", None)
    if wanted not in (None, "all"):
        os.environ[devices.CUDA] = ",".join(items(wanted))  # devices translates it
        args.gpu_ids = "all"
    return len(visible_gpus())


def span(args: Namespace, nodes: int, per_node: int) -> None:
    """Join the run's machines. --num_processes is kept if it fits; it counts all machines."""
    asked, total = args.num_processes, nodes * per_node
    if asked and asked % nodes == 0 and (asked <= total or not visible_gpus()):
        total = asked
    args.num_machines, args.num_processes, args.machine_rank = nodes, total, int(os.environ["NODE_RANK"])
    args.main_process_ip = os.environ.get("PET_MASTER_ADDR") or os.environ["MASTER_ADDR"]
    args.main_process_port = int(os.environ["MASTER_PORT"])
    args.rdzv_backend, args.deepspeed_multinode_launcher = "static", "standard"
    args.nondefault = {*getattr(args, "nondefault", ()), "deepspeed_multinode_launcher"}
    instead = f", instead of --num_processes {asked}" if asked not in (None, total) else ""
    note(f"accelerate starts {total} processes on {nodes} machines{instead}")


def stay(args: Namespace, config: Any, gpus: int) -> None:
    """Fit a launch to one machine. A config file may have been written for larger hardware."""
    args.num_machines, args.machine_rank = 1, 0
    if args.main_process_port is None and os.environ.get("MASTER_PORT"):
        args.main_process_port = int(os.environ["MASTER_PORT"])  # other runs may use the default
    if args.main_process_port:  # accelerate checks the port before PyTorch opens it
        args.main_process_port = ports.choose(int(args.main_process_port))
    if getattr(config, "num_machines", 1) > 1:
        note(f"accelerate's config is for {config.num_machines} machines, but this run has one; request more with --machines")
    if not gpus or args.cpu or getattr(config, "use_cpu", False):
        return
    if args.num_processes is None:
        saved = getattr(config, "num_processes", -1)
        args.num_processes = saved if 0 < saved < gpus else gpus
        args.multi_gpu = args.multi_gpu and args.num_processes > 1
        if saved > gpus:
            note(f"accelerate's config has num_processes: {saved}; using {gpus}, the number of this run's GPUs")
    if args.num_processes != gpus:
        note(f"accelerate has num_processes {args.num_processes}, but this run has {gpus} GPUs; change --num_processes or --gpus")
