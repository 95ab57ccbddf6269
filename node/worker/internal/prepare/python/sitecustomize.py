"""Startup hook for every cvlab run. It only affects torchvision's datasets; see cvlab_downloads.

Your own sitecustomize still loads: this module removes itself from the path and imports the next
one. To disable it, run: env -u PYTHONPATH python ...
It imports only modules that Python has already loaded, and is valid Python 2.
"""

import os
import sys

here = os.path.dirname(os.path.abspath(__file__))


class Finder(object):
    """Patches torchvision.datasets after a normal import. Other programs pay no cost."""

    looks = False

    def find_spec(self, name, path=None, target=None):
        # type: (str, object, object) -> object
        if name != "torchvision.datasets" or self.looks:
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
            try:
                ours = util.spec_from_file_location("cvlab_downloads", os.path.join(here, "cvlab_downloads.py"))
                downloads = util.module_from_spec(ours)
                ours.loader.exec_module(downloads)
                downloads.take_turns(module)
            except Exception as error:  # this hook must never fail a run
                sys.stderr.write("cvlab: cannot coordinate dataset downloads with other runs: %r\n" % error)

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
