"""Startup hook for every cvlab run. It points editable installs at the shipped code (see
cvlab_imports), makes stacks readable (see cvlab_stacks), and patches the modules in HOOKS.

Your own sitecustomize still loads: this module removes itself from the path and imports the next
one. To disable it, run: env -u PYTHONPATH python ...
It imports as little as possible, and is valid Python 2.
"""

import os
import sys

here = os.path.dirname(os.path.abspath(__file__))

# For each patched module: the file of this directory and its function that receives the module.
HOOKS = {
    "torchvision.datasets": ("cvlab_downloads", "take_turns"),
    "cvlabkit.core.creator": ("cvlab_components", "install"),
    "accelerate.commands.launch": ("cvlab_launchers", "guide_accelerate"),
    "accelerate.commands.utils": ("cvlab_launchers", "guide_accelerate_parser"),
    "lightning.pytorch.trainer.trainer": ("cvlab_progress", "announce_epochs"),
    "pytorch_lightning.trainer.trainer": ("cvlab_progress", "announce_epochs"),
    "submitit.local.local": ("cvlab_launchers", "guide_submitit"),
    "wandb": ("cvlab_wandb", "install"),
}


def load(name):
    # type: (str) -> object
    """Loads a module of this directory without registering it."""
    from _frozen_importlib_external import SourceFileLoader  # unlike importlib, already loaded

    module = type(sys)(name)
    module.__file__ = os.path.join(here, name + ".py")
    SourceFileLoader(name, module.__file__).exec_module(module)
    return module


class Finder(object):
    """Patches the modules in HOOKS after a normal import. Other programs pay no cost."""

    looks = False

    def find_spec(self, name, path=None, target=None):
        # type: (str, object, object) -> object
        if name not in HOOKS or self.looks:
            return None
        from importlib import util

        self.looks = True
        try:
            spec = util.find_spec(name)
        finally:
            self.looks = False
        if spec is None or spec.loader is None:
            return spec
        plain = spec.loader.exec_module

        def execute(module):
            # type: (object) -> None
            plain(module)
            file, function = HOOKS[name]
            try:
                getattr(load(file), function)(module)
            except Exception as error:  # this hook must never fail a run
                sys.stderr.write("cvlab: cannot apply %s to %s: %r\n" % (file, name, error))

        try:
            spec.loader.exec_module = execute
        except AttributeError:
            pass
        return spec


if sys.version_info >= (3, 7):
    sys.meta_path.insert(0, Finder())
    had_faulthandler = "faulthandler" in sys.modules
    try:
        load("cvlab_stacks").install()
    except Exception:  # "cvlab stack" reports the missing handler
        pass
    if not had_faulthandler:  # programs start with the same modules as without cvlab
        sys.modules.pop("faulthandler", None)
if sys.version_info >= (3, 6) and os.environ.get("CVLAB_CODE_ORIGIN") and os.environ.get("CVLAB_CODE_ROOT"):
    try:
        load("cvlab_imports").redirect(os.environ["CVLAB_CODE_ORIGIN"].split("\n"), os.environ["CVLAB_CODE_ROOT"])
    except Exception as error:  # this hook must never fail a run
        sys.stderr.write("cvlab: editable installs may not use the uploaded code: %r\n" % error)
sys.path[:] = [entry for entry in sys.path if not entry or os.path.abspath(entry) != here]
sys.modules.pop("sitecustomize", None)
import sitecustomize  # noqa: E402, F401  if there is none, Python gets the usual ImportError
