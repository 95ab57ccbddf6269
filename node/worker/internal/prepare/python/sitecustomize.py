"""Startup hook for every cvlab run. It only affects the modules in HOOKS.

Your own sitecustomize still loads: this module removes itself from the path and imports the next
one. To disable it, run: env -u PYTHONPATH python ...
It imports only modules that Python has already loaded, and is valid Python 2.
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
    "submitit.local.local": ("cvlab_launchers", "guide_submitit"),
}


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
                ours = util.spec_from_file_location(file, os.path.join(here, file + ".py"))
                hook = util.module_from_spec(ours)
                ours.loader.exec_module(hook)
                getattr(hook, function)(module)
            except Exception as error:  # this hook must never fail a run
                sys.stderr.write("cvlab: cannot apply %s to %s: %r\n" % (file, name, error))

        try:
            spec.loader.exec_module = execute
        except AttributeError:
            pass
        return spec


if sys.version_info >= (3, 7):
    sys.meta_path.insert(0, Finder())
sys.path[:] = [entry for entry in sys.path if not entry or os.path.abspath(entry) != here]
sys.modules.pop("sitecustomize", None)
import sitecustomize  # noqa: E402, F401  if there is none, Python gets the usual ImportError
