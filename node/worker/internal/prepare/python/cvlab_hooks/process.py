"""What identifies this process: its command as it was started, and its rank."""

import os
import sys

# Holds the node's decision on how this attempt continues, as JSON. See hookPlan.
PLAN_VARIABLE = "CVLAB_RESUME_PLAN"

# The program may change sys.argv and the environment later.
startup_argv = list(getattr(sys, "argv", [""]))
facts_path = os.environ.get("CVLAB_FACTS", "")
run_dir = os.path.dirname(facts_path)
attempt = os.environ.get("CVLAB_ATTEMPT", "")


def beside_facts(suffix: str) -> str:
    """Return the path of runs.InputsFile, or of another file whose name extends that one."""
    return os.path.join(run_dir, ".cvlab-inputs" + suffix)


def word_before(arguments: "list[str]") -> str:
    """Return the module of "python -m", or the code of "python -c", which sys.argv lacks."""
    with open("/proc/self/cmdline", "rb") as file:
        return os.fsdecode(file.read()).split("\0")[-len(arguments) - 2]


def command() -> "list[str]":
    """Return the name of the script or module, followed by its arguments."""
    # multiprocessing gives a new interpreter the arguments of its parent after the startup.
    script, *arguments = sys.argv if "--multiprocessing-fork" in startup_argv else startup_argv
    if script == "-m":
        module = word_before(arguments)
        script = (module[2:] if module.startswith("-m") else module).replace(".", "/")
    if os.path.basename(script) == "__main__.py":
        script = os.path.dirname(script)
    return [os.path.splitext(os.path.basename(script))[0], *arguments]


def world_size() -> int:
    """Return the number of ranks in this process's group, or 0 if it has not joined one."""
    distributed = sys.modules.get("torch.distributed")
    if hasattr(distributed, "is_initialized") and distributed and distributed.is_initialized():
        return int(distributed.get_world_size())
    return 0


def rank() -> int:
    """Return the rank of this process in a distributed training, or 0."""
    if world_size():
        return int(sys.modules["torch.distributed"].get_rank())
    # Slurm sets its variable also for a single task whose children are the ranks.
    names = "RANK", "OMPI_COMM_WORLD_RANK", "LOCAL_RANK", "SLURM_PROCID"
    return next((int(os.environ[n]) for n in names if os.environ.get(n, "").isdigit()), 0)
