"""Keep accelerate and submitit on the machines and GPUs that cvlab assigned to a run.

Neither reads its placement from the environment, and both may be started by a script that cvlab
cannot edit, so they are adjusted when they are imported.
"""

from __future__ import annotations

import functools
import inspect
import os
from argparse import Namespace
from typing import Any

from . import note


def items(text: object) -> list[str]:
    return [item.strip() for item in str(text).strip("[]").split(",") if item.strip()]


def visible_gpus() -> list[str]:
    return items(os.environ.get("CUDA_VISIBLE_DEVICES", ""))


def among(wanted: list[str], visible: list[str]) -> list[str]:
    """Translate GPU numbers that were written for a whole machine into the run's GPUs."""
    if set(wanted) == set(visible):
        return wanted
    if all(gpu.isdigit() and int(gpu) < len(visible) for gpu in wanted):
        return [visible[int(gpu)] for gpu in wanted]
    return wanted if set(wanted) <= set(visible) else visible[: len(wanted)]


def guide_submitit(local: Any) -> None:
    """Run the tasks of submitit's local executor, which counts GPUs from 0, on the run's GPUs."""
    if hasattr(local, "cvlab_guided"):  # a run submitted by another run may load this module twice
        return
    local.cvlab_guided = True
    plain = local.start_controller
    signature = inspect.signature(plain)

    @functools.wraps(plain)
    def start_controller(*args: Any, **kwargs: Any) -> Any:
        call = signature.bind(*args, **kwargs)
        wanted = items(call.arguments.get("cuda_devices", ""))
        if wanted:
            gpus = among(wanted, visible_gpus())
            call.arguments["cuda_devices"] = ",".join(gpus)
            if len(gpus) < len(wanted):
                note(f"submitit requests {len(wanted)} GPUs, but this run has {len(gpus)}; submit it with --gpus {len(wanted)}")
        note("submitit runs its jobs on this machine, on this run's GPUs; a failed job fails the run only if the script calls job.result()")
        return plain(*call.args, **call.kwargs)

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

    if args.config_file is not None or os.path.isfile(default_config_file) and not args.cpu:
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
    elif (args.num_machines or 1) > 1 or args.machine_rank is not None and getattr(config, "num_machines", 1) > 1:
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
    gpus = visible_gpus()
    wanted = args.gpu_ids if args.gpu_ids is not None else getattr(config, "gpu_ids", None)
    if wanted not in (None, "all"):
        gpus = among(items(wanted), gpus)
        for name in ("CUDA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES"):
            if name in os.environ and gpus:
                os.environ[name] = ",".join(gpus)
        args.gpu_ids = "all"
    return len(gpus)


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
    if getattr(config, "num_machines", 1) > 1:
        note(f"accelerate's config is for {config.num_machines} machines, but this run has one; request more with --nodes")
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
