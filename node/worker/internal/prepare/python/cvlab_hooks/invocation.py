"""Record the start and the end of each Python program, so that the node can tell trainings apart."""

import os
import sys
import time

from . import Guard, activity, arguments, exits, process, record, streams

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

PROGRAMS = "programs"  # the group of those that have not ended
MAX_COMMAND = 4000
MAX_VALUES = 100

# The parameters that are not in the command line.
context: "dict[str, object]" = {}


def listed(values: "dict[str, object]") -> "list[dict[str, object]]":
    return [{"key": key, "value": value} for key, value in values.items()][:MAX_VALUES]


def initial_rank() -> int:
    """Return the rank that a launcher has assigned. RANK alone may be that of a LoRA."""
    names = "WORLD_SIZE", "LOCAL_RANK", "OMPI_COMM_WORLD_SIZE", "SLURM_NTASKS"
    return process.rank() if any(name in os.environ for name in names) else 0


def begin(parent: str) -> bool:
    """Record the start, and report whether the node must search for the output's beginning."""
    _, killed = record.enter(PROGRAMS)
    for other in killed:
        record.add(id=other, ended=time.time(), killed=True)
    ancestors = record.ancestors()
    tracer = streams.Tracer(ancestors)
    output, errors = tracer.follow("self", 1), tracer.follow("self", 2)
    targets = {**output, **{file: size for file, size in errors.items() if file not in output}}
    script = process.startup_argv[0]
    is_inline = script in ("-c", "-", "")
    name, *words = process.command()
    source = record.read("/proc/self/cmdline" if is_inline else script)
    variables = arguments.variables(ancestors)
    context.update(arguments.used(variables, source))
    directory = streams.in_run(os.path.join(os.curdir, name)).rpartition("/")[0]
    place = process.word_before(words) if script == "-m" else streams.in_run(script) or script
    world = os.environ.get("WORLD_SIZE") or os.environ.get("SLURM_NTASKS", "")
    task = os.environ.get("SLURM_PROCID", "0")
    if task != "0":  # the program may select its settings by it
        variables = {**variables, "SLURM_PROCID": task}
    record.add(
        began=time.time(),
        parent=parent if parent != record.own else "",
        program="python" if is_inline else name,
        place="" if is_inline else place,
        command=" ".join([*words, *map(str, context.values())])[:MAX_COMMAND],
        values=listed({**context, **arguments.parse(words, "" if is_inline else source)}),
        digest=arguments.digest(words, directory, source, arguments.without_times(variables)),
        inline=is_inline or "-packages/" in script,
        replaced=False,
        rank=initial_rank(),
        world=int(world) if world.isdigit() else 0,
        streams=[{"file": file, "from": size} for file, size in targets.items()],
        stdout=next(iter(output), ""),
        stderr=next(iter(errors), ""),
        filters=[record.identify(reader) for reader in tracer.readers.values() if reader],
    )
    return streams.UNKNOWN in targets.values()


def final_sizes() -> "dict[str, int]":
    """Return where the output ends, so that what the script prints next is not taken for it."""
    for stream in sys.stdout, sys.stderr:
        is_unbuffered = getattr(stream, "write_through", False)
        if not is_unbuffered:
            return {}
    tracer = streams.Tracer(record.ancestors())
    sizes = {**tracer.follow("self", 2), **tracer.follow("self", 1)}
    is_complete = not tracer.is_buffered and time.monotonic() < tracer.deadline
    return {file: size for file, size in sizes.items() if is_complete and size != streams.UNKNOWN}


def record_sources() -> None:
    """List the loaded files of the shipped code in runs.SourcesFile."""
    root = os.environ.get("CVLAB_CODE_ROOT")
    if not root:
        return
    modules = [module for module in list(sys.modules.values()) if type(module) is type(sys)]
    files = [process.startup_argv[0], *(vars(module).get("__file__") for module in modules)]
    paths = {os.path.abspath(file) for file in files if isinstance(file, str)}
    names = [path[len(root) + 1 :] + "\n" for path in paths if path.startswith(root + "/")]
    with open(process.beside_facts("-sources"), "ab") as listing:
        listing.write(os.fsencode("".join(names)))


def end(outcome: "Callable[[], tuple[int, str]]") -> None:
    if record.own.partition("-")[0] != str(os.getpid()):  # a fork
        return
    with Guard("record the end of the program"):
        code, error = outcome()
        record.add(ended=time.time(), code=code, error=error)
        record.leave(PROGRAMS, record.own)
        record.add(sizes=final_sizes())
        record_sources()
        if code:
            from . import probes

            record.add(expected=probes.is_expected())


def install() -> None:
    parent = os.environ.get(record.VARIABLE, "")
    command = record.read("/proc/self/cmdline")
    workers = "\0from multiprocessing.", "--multiprocessing-fork", "loky.backend."
    if parent and any(part in command for part in workers):
        record.own = parent
        activity.install(needs_anchor=False)
        return
    record.own = os.environ[record.VARIABLE] = record.identify(os.getpid())
    exits.install(end)
    activity.install(needs_anchor=begin(parent))
