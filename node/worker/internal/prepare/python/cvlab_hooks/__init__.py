"""The hooks that cvlab loads into every Python process of a run.

They observe a training (see facts), apply the node's decision on how it continues (see resume), and
adapt programs to a shared machine (see devices, links and ports). They start no threads, open no
network connections, and draw no random numbers. An error in a hook is printed once and is otherwise
ignored.

This module, devices, imports, links, reads, stacks, process, and invocation with its imports load
at startup, so they import only what Python has already loaded. The others load with the library
that they patch.
"""

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType

# For each patched module: the module of this package and its function that receives it. Further pairs
# may follow.
PATCHES: "dict[str, tuple[str, ...]]" = {
    "accelerate.commands.launch": ("launchers", "guide_accelerate"),
    "accelerate.commands.utils": ("launchers", "guide_accelerate_parser"),
    "argparse": ("options", "install"),
    "cvlabkit.core.creator": ("kit", "install"),
    "hydra._internal.hydra": ("parameters", "observe_hydra"),
    "keras": ("keras", "install"),
    "lightning.pytorch.trainer.trainer": ("frameworks", "adapt_lightning"),
    "pytorch_lightning.trainer.trainer": ("frameworks", "adapt_lightning"),
    "safetensors.torch": ("spans", "observe_safetensors"),
    "submitit.local.local": ("launchers", "explain_submitit"),
    "subprocess": ("devices", "confine_children"),
    "tensorboard.summary.writer.record_writer": ("events", "install"),
    "tensorboardX.record_writer": ("events", "install"),
    "torch.distributed": ("ports", "install"),
    "torch.optim.optimizer": ("optimizers", "install"),
    "torch.serialization": ("checkpoints", "install"),
    "torch.utils.data.dataloader": ("waits", "install"),
    "torchvision.datasets": ("downloads", "take_turns"),
    "transformers.trainer": ("frameworks", "adapt_transformers"),
    "transformers.trainer_callback": ("trainerlog", "install"),
    "ultralytics.engine.trainer": ("frameworks", "adapt_ultralytics"),
    "wandb": ("wandb", "install"),
}

printed: "set[str]" = set()

# A directory that the processes of this attempt on this machine share. It is deleted afterwards.
attempt_dir = os.environ.get("CVLAB_SHELL_DIR", "")


def note(text: str) -> None:
    """Print a message to the run's log, once."""
    if text in printed:
        return
    printed.add(text)
    try:
        sys.stderr.write(f"cvlab: {text}\n")
        sys.stderr.flush()
    except (AttributeError, OSError, ValueError):  # the program has closed stderr
        pass


def note_once(topic: str, text: str) -> None:
    """Print a message, unless a process of this attempt has printed one on the same topic."""
    try:
        if attempt_dir:
            os.mkdir(os.path.join(attempt_dir, f"noted-{topic}"))
    except FileExistsError:
        return
    except OSError:  # a repeated message is better than none
        pass
    note(text)


class Guard:
    """A context that turns an error into a note about what a hook could not do."""

    def __init__(self, task: str) -> None:
        self.task = task

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: object, traceback: object) -> bool:
        if isinstance(error, Exception):
            note(f"cannot {self.task}: {error!r}")
        return isinstance(error, Exception)


def patch(name: str, module: "ModuleType") -> None:
    for file, function in zip(PATCHES[name][::2], PATCHES[name][1::2]):
        with Guard(f"adapt {name}"):
            getattr(__import__(f"{__name__}.{file}", fromlist=[function]), function)(module)


class Finder:
    """Patches the modules in PATCHES after a normal import. Other programs pay no cost."""

    searching = False

    def find_spec(
        self, name: str, path: "Sequence[str] | None" = None, target: "ModuleType | None" = None
    ) -> "ModuleSpec | None":
        if name not in PATCHES or self.searching:
            return None
        from importlib import util

        self.searching = True
        try:
            spec = util.find_spec(name)
        finally:
            self.searching = False
        # A loader without a name, such as that of an archive, is shared with other modules.
        if spec is None or spec.loader is None or getattr(spec.loader, "name", None) != name:
            return spec
        plain = spec.loader.exec_module

        def execute(module: "ModuleType") -> None:
            plain(module)
            patch(name, module)

        spec.loader.exec_module = execute  # type: ignore[method-assign]
        return spec


def import_cached(name: str) -> "ModuleType":
    """Import a module of this package, and keep its bytecode for the attempt's later programs."""
    settings = vars(sys)
    before = {key: settings.get(key) for key in ("pycache_prefix", "dont_write_bytecode")}
    if os.path.isdir(attempt_dir):  # the package's own directory is read-only
        settings.update(pycache_prefix=attempt_dir + "/bytecode", dont_write_bytecode=False)
    try:
        return __import__(f"{__name__}.{name}", fromlist=["install"])
    finally:
        settings.update(before)


installed = False


def install() -> None:
    """Install the hooks. A run that another run has submitted may call this twice."""
    global installed
    if installed:
        return
    installed = True
    with Guard("keep the program on this run's GPUs"):
        from . import devices

        devices.install()
    origin, root = os.environ.get("CVLAB_CODE_ORIGIN"), os.environ.get("CVLAB_CODE_ROOT")
    if origin and root:
        with Guard("point editable installs at the uploaded code"):
            from . import imports

            imports.redirect(origin.split("\n"), root)
    if sys.version_info < (3, 7):
        return
    if origin and root:
        with Guard("follow the links to your data"):
            import_cached("links").adapt_os()
            PATCHES.update(pathlib=("links", "adapt_pathlib"), shutil=("links", "adapt_shutil"))
            PATCHES["tarfile"] = ("links", "adapt_tarfile")
            PATCHES["fsspec.implementations.local"] = ("links", "adapt_fsspec")
    from . import process

    if process.facts_path and os.environ.get("CVLAB_KNOWN_PATHS") and sys.version_info >= (3, 8):
        with Guard("record what the program reads"):
            import_cached("reads").install()
            PATCHES["pathlib"] = (*PATCHES.get("pathlib", ()), "reads", "observe_pathlib")
            for name in "cv2", "h5py", "lmdb", "safetensors.torch":
                PATCHES[name] = (*PATCHES.get(name, ()), "reads", "observe_library")
    if process.facts_path:
        with Guard("record the start of the program"):
            import_cached("invocation").install()
    if process.PLAN_VARIABLE in os.environ:
        with Guard("add the arguments of --on-resume"):
            from . import resume

            resume.extend_arguments()
    sys.meta_path.insert(0, Finder())
    for name in PATCHES.keys() & sys.modules.keys():  # imported by a .pth file
        patch(name, sys.modules[name])
    had_faulthandler = "faulthandler" in sys.modules
    try:
        from . import stacks

        stacks.install()
    except Exception:  # "cvlab stack" reports the missing handler
        pass
    if not had_faulthandler:  # programs start with the same modules as without cvlab
        sys.modules.pop("faulthandler", None)
