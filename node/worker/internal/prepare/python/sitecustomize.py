"""Startup hook for every cvlab run. See cvlab_hooks; CVLAB_HOOKS=off disables it.

Your own sitecustomize still loads: this module removes itself from the path and imports the next
one. It is valid Python 2.
"""

import os
import sys

enabled = os.environ.get("CVLAB_HOOKS", "").lower() not in ("off", "0", "false", "no")
if enabled and sys.version_info >= (3, 6):
    try:
        import cvlab_hooks

        cvlab_hooks.install()
    except Exception as error:  # a hook must never fail a run
        sys.stderr.write("cvlab: cannot load the Python hooks: " + repr(error) + "\n")

here = os.path.dirname(os.path.abspath(__file__))
sys.path[:] = [entry for entry in sys.path if not entry or os.path.abspath(entry) != here]
sys.modules.pop("sitecustomize", None)
import sitecustomize  # noqa: E402, F401  if there is none, Python gets the usual ImportError
