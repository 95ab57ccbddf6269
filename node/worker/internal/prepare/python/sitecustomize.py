"""Python reads this at its start, in every run of cvlab. It leaves Python as it was, but for torchvision's data sets: see cvlab_downloads.

Your own sitecustomize is read as well: this one takes itself out of the way, and imports the next. To go without: env -u PYTHONPATH python ...
It imports nothing that Python has not imported by then, and Python 2 can read it.
"""

import os
import sys

here = os.path.dirname(os.path.abspath(__file__))


class Finder(object):
    """Finds torchvision.datasets as Python would, and has it changed once it is imported. Who does not import it pays nothing."""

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
            except Exception as error:  # a run never fails because of this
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
import sitecustomize  # noqa: E402, F401  where there is none, Python hears that from here as it would without this file
