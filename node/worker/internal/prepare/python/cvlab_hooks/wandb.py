"""Make what a script logs to W&B readable while it runs, and go offline if there is no API key.

W&B buffers its .wandb file, often until the run ends. This module therefore appends each call to a
journal in the run directory, which cluster/runs/metrics reads instead of that file. It copies values that W&B
has already encoded, so it never touches a tensor, and it does not change what W&B receives.
"""

from __future__ import annotations

import functools
import glob
import importlib
import json
import os
import shutil
import sys
import threading
import time
from typing import Any, Callable

from . import Guard, invocation, note
from . import record as program_record
from .process import rank

OFFLINE = (
    "no W&B API key was found, so W&B runs offline. cvlab still shows the curves and images. "
    "To log to W&B too, run: cvlab secret set WANDB_API_KEY"
)

# What the current thread is doing: "run" is the Run that logs, and "unattended" forbids prompts.
current = threading.local()


def install(wandb: Any) -> None:
    """Patch the wandb package."""
    # Without the package, a wandb/ directory of logs is imported as an empty namespace.
    if not hasattr(wandb, "init") or hasattr(wandb, "cvlab_guided"):
        return
    wandb.cvlab_guided = True
    allow_offline(wandb)
    if os.environ.get("CVLAB_RUN_DIR"):
        keep_journals(os.environ["CVLAB_RUN_DIR"])


class NoKey(BaseException):
    """Replaces the prompt for a key. It is no Exception, which W&B would report as a crash."""


def allow_offline(wandb: Any) -> None:
    """Continue offline where W&B would ask for a key. The search for one remains W&B's own."""
    prompt: Any = sys.modules.get("wandb.sdk.lib.wbauth.prompt")
    ask = getattr(prompt, "prompt_and_save_api_key", None)
    if ask is not None:

        @functools.wraps(ask)
        def refuse(*args: Any, **kwargs: Any) -> Any:
            if getattr(current, "unattended", False):
                raise NoKey
            return ask(*args, **kwargs)

        prompt.prompt_and_save_api_key = refuse

    def patch(name: str, without_key: Callable[..., Any]) -> None:
        plain = getattr(wandb, name)

        @functools.wraps(plain)
        def call(*args: Any, **kwargs: Any) -> Any:
            # The wandb command must be able to prompt. Some versions of init call login.
            if "wandb.cli.cli" in sys.modules or getattr(current, "unattended", False):
                return plain(*args, **kwargs)
            current.unattended = True
            try:
                return plain(*args, **kwargs)
            except NoKey:
                pass
            except wandb.errors.UsageError as error:  # versions whose prompt is elsewhere
                if not any(text in str(error) for text in ("api_key not configured", "No API key configured")):
                    raise
            finally:
                current.unattended = False
            note(OFFLINE)
            return without_key(plain, *args, **kwargs)

        setattr(wandb, name, call)
        setattr(sys.modules[plain.__module__], name, call)  # where pickle looks for it

    patch("init", lambda init, *args, **kwargs: init(*args, **{**kwargs, "mode": "offline"}))
    patch("login", lambda *args, **kwargs: False)


def useful(value: str) -> bool:
    """Report whether a JSON value may hold numbers or name a split. The others can be large."""
    return not value.startswith(("[", '{"_type"')) and not (value.startswith('"') and len(value) > 64)


def encode(items: Any) -> str:
    """Join the items of a W&B record, whose values are JSON already, into a JSON object."""
    pairs = (f"{json.dumps(item.key or '.'.join(item.nested_key))}:{item.value_json}" for item in items if useful(item.value_json))
    return "{" + ",".join(pairs) + "}"


class Journal:
    """The calls to one W&B run, one JSON object per line. See cluster/runs/metrics/formats."""

    def __init__(self, root: str, run: Any) -> None:
        self.files = os.path.realpath(run.dir)
        name = os.path.basename(os.path.dirname(self.files))
        home = os.path.join(root, "wandb")
        # Images are shown only from the run directory, and not from hidden directories.
        below = os.path.relpath(self.files, os.path.realpath(root))
        self.copies = os.path.join(home, name, "files") if f"{os.sep}." in os.sep + below else None
        os.makedirs(home, exist_ok=True)
        # A process that has attached to another's run shares its journal.
        found = glob.glob(os.path.join(glob.escape(home), f"cvlab-*-{glob.escape(name)}.jsonl"))
        if found and getattr(run, "_is_attached", False):
            self.path = max(found)
            return
        self.path = os.path.join(home, f"cvlab-{rank():05d}-{int(time.time() * 1000)}-{name}.jsonl")
        self.write(f'"start":{int(getattr(run, "_starting_step", 0) or 0)}')
        with Guard("record the config of a W&B run"):
            self.describe(run)

    def describe(self, run: Any) -> None:
        """Record what tells this run from others of the same program."""
        from .parameters import MAX_VALUE, flatten, plain

        config = dict(flatten(dict(getattr(run, "config", {}))))
        config.setdefault("run_name", getattr(run._settings, "run_name", None))
        scalars = {k: v for k, v in config.items() if isinstance(v, (bool, int, float, str))}
        values = {k: plain(v) for k, v in scalars.items() if len(str(v)) <= MAX_VALUE}
        name = "wandb/" + os.path.basename(self.path)
        program_record.add(configs={name: invocation.listed(values)})

    def write(self, fields: str) -> None:
        # A single append keeps the lines of threads and forked processes apart.
        with open(self.path, "ab") as file:
            file.write(("{" + fields.replace("\n", " ") + "}\n").encode("utf-8", "replace"))

    def log(self, request: Any) -> None:
        fields = f'"log":{encode(request.item)}'
        stepped = request.HasField("step")
        if stepped:
            fields += f',"step":{request.step.num}'
        if request.action.flush if request.HasField("action") else not stepped:
            fields += ',"commit":true'
        self.write(fields)

    def summarize(self, record: Any) -> None:
        self.write(f'"summary":{encode(record.update)}')

    def define(self, record: Any) -> None:
        if record.step_metric:
            self.write(f'"define":{json.dumps(record.name or record.glob_name)},"axis":{json.dumps(record.step_metric)}')

    def keep(self, name: str) -> None:
        """Bring a media file into the run directory, if W&B stores its files elsewhere."""
        if self.copies is None:
            return
        source, target = os.path.join(self.files, name), os.path.join(self.copies, name)
        partial = f"{target}.{os.getpid()}.tmp"
        try:
            os.makedirs(os.path.dirname(target), exist_ok=True)
            shutil.copyfile(source, partial)
            os.replace(partial, target)
        except OSError as error:
            note(f"cannot copy W&B's media into the run directory ({error.strerror}); they remain in {self.files}")


def keep_journals(root: str) -> None:
    """Copy what each run publishes to its journal."""
    run_type = importlib.import_module("wandb.sdk.wandb_run").Run
    interface = importlib.import_module("wandb.sdk.interface.interface_shared").InterfaceShared
    journals: dict[str, Journal | None] = {}  # by directory; None after a failure

    def record(run: Any, action: Callable[[Journal, Any], None], argument: Any) -> None:
        key = ""
        try:
            key = run._settings.files_dir
            if key not in journals:
                journals[key] = Journal(root, run)
            journal = journals[key]
            if journal is not None:
                action(journal, argument)
        except Exception as error:  # this hook must never fail a run
            journal, journals[key] = journals.get(key), None
            note(f"cannot record W&B's values live ({error!r}); they are read from its .wandb file if that is in the run directory")
            if journal is not None:
                try:
                    os.remove(journal.path)  # an incomplete journal would hide the .wandb file
                except OSError:
                    pass

    def entered(plain: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a method of Run, so that the interface below it knows the run."""

        @functools.wraps(plain)
        def method(self: Any, *args: Any, **kwargs: Any) -> Any:
            outer, current.run = getattr(current, "run", None), self
            try:
                return plain(self, *args, **kwargs)
            finally:
                current.run = outer

        return method

    def copied(plain: Callable[..., Any], action: Callable[[Journal, Any], None]) -> Callable[..., Any]:
        """Wrap a method that publishes its first argument."""

        @functools.wraps(plain)
        def method(self: Any, *args: Any, **kwargs: Any) -> Any:
            result = plain(self, *args, **kwargs)
            run = self if isinstance(self, run_type) else getattr(current, "run", None)
            if run is not None:
                record(run, action, next(iter((*args, *kwargs.values())), None))
            return result

        return method

    def log(journal: Journal, request: Any) -> None:
        step = getattr(current.run, "_local_step", getattr(current.run, "_step", 0))  # by version
        if request.HasField("step") and request.step.num < step:
            note("W&B drops values whose step= is below its current step, so they have no curve; log the step as a value and use define_metric")
        journal.log(request)

    # All methods are looked up before any is replaced, so an unknown version is left untouched.
    publish = "_publish_file" if hasattr(run_type, "_publish_file") else "_datatypes_callback"  # up to 0.19.9
    patches = [
        (run_type, "_log", entered(run_type._log)),
        (run_type, "_summary_update_callback", entered(run_type._summary_update_callback)),
        (run_type, "_metric_callback", copied(run_type._metric_callback, Journal.define)),
        (run_type, publish, copied(getattr(run_type, publish), Journal.keep)),
        (interface, "_publish_partial_history", copied(interface._publish_partial_history, log)),
        (interface, "_publish_summary", copied(interface._publish_summary, Journal.summarize)),
    ]
    for owner, name, method in patches:
        setattr(owner, name, method)
