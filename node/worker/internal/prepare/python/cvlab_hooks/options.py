"""Observe a program's argparse parser, and insert its resume option in a later attempt."""

from __future__ import annotations

import functools
import os
import sys
from types import ModuleType

from . import Guard, process

TYPE_CHECKING = False
if TYPE_CHECKING:
    from argparse import Action, ArgumentParser, Namespace
    from typing import Any

# The options that are known to continue a training, in order of preference.
ACCEPTED = "resume", "resume_from_checkpoint", "auto_resume"
# Options that begin with one of these are only suggested to the user.
SUGGESTED = "resume", "continue", "restore", "ckpt", "checkpoint", "load", "start_checkpoint"
# Those with a value must also end like a path, unlike --checkpoint_key.
PATHS = *SUGGESTED, "path", "file", "dir", "from", "model", "weights", "state", "net"
# An option that overrides the position in a checkpoint.
STARTS = "start_epoch", "start_iter", "start_step"
TOTALS = "epochs", "num_epochs", "n_epochs", "max_epochs"
MAX_SUGGESTED = 8

# The further options that this process has reported. Some programs parse their arguments often.
suggested: set[str] = set()


def install(argparse: ModuleType) -> None:
    plain = argparse.ArgumentParser.parse_known_args

    @functools.wraps(plain)
    def parse_known_args(self: ArgumentParser, args: Any = None, namespace: Any = None) -> Any:
        options: dict[str, tuple[str, Action]] = {}
        words: list[str] = []
        added: list[str] = []
        is_command_line = False
        with Guard("observe the program's options"):
            options = options_of(self)
            if isinstance(args, (list, tuple, type(None))):
                words = sys.argv[1:] if args is None else list(args)
            is_command_line = all(word in sys.argv for word in words)
            if not is_command_line:
                options = {}
            elif options.keys() & set(ACCEPTED):
                added = additions(self)
        parsed = plain(self, added + words if added else args, namespace)
        if any(name.startswith(SUGGESTED + ACCEPTED) for name in options):
            with Guard("observe the program's options"):
                report(options, parsed[0], words, bool(added))
        if is_command_line and process.facts_path:
            with Guard("observe the program's parameters"):
                from . import parameters

                parameters.report_parsed(self, parsed[0], words, parsed[1])
        return parsed

    argparse.ArgumentParser.parse_known_args = parse_known_args


def options_of(parser: ArgumentParser) -> dict[str, tuple[str, Action]]:
    """Return the spelling and the action of each option, by its name with underscores."""
    return {
        spelling.lstrip("-").replace("-", "_"): (spelling, action)
        for spelling, action in parser._option_string_actions.items()
        if "-" + spelling not in parser._option_string_actions
    }


def additions(parser: ArgumentParser) -> list[str]:
    """Return the words to put first, because some programs give trailing ones another meaning."""
    from . import resume

    words = resume.plan().get("args") or [""]
    known = words[0].partition("=")[0] in parser._option_string_actions
    return list(words) if known and resume.claim("option") else []


def kind_of(action: Action) -> str:
    """Return "flag" or "path", or "" for an option whose value cannot be chosen safely."""
    if action.nargs == 0:
        return "flag" if action.const in (True, None) else ""
    text = action.type is None or action.type is str
    path = isinstance(action.type, type) and issubclass(action.type, os.PathLike)
    # A boolean default suggests "--resume True", unless the value is optional or has a type.
    boolean = isinstance(action.default, bool) and action.nargs != "?" and action.type is None
    single = action.nargs in (None, "?")
    return "path" if (text or path) and single and not boolean and not action.choices else ""


def report(
    options: dict[str, tuple[str, Action]], parsed: Namespace, words: list[str], added: bool
) -> None:
    from . import facts, resume

    def value(name: str) -> object:
        return getattr(parsed, options[name][1].dest, None)

    def typed(name: str) -> bool:
        return any(word.partition("=")[0] in options[name][1].option_strings for word in words)

    usable = [n for n in options if n.startswith(SUGGESTED + ACCEPTED) and kind_of(options[n][1])]
    usable = [n for n in usable if n.endswith(PATHS) or kind_of(options[n][1]) == "flag"]
    accepted = [n for n in ACCEPTED if n in usable and options[n][0].startswith("--")]
    if not usable:
        return
    usable.sort(key=lambda n: (not n.startswith("res"), len(n)))
    name = (accepted or usable)[0]
    # The default counts too, since it may come from a config file. "auto" or True mean that the
    # program resumes by itself.
    chosen = value(name) not in (None, False, "", "none", "None") and not added
    starts = [n for n in STARTS if n in options and (typed(n) or value(n) not in (None, -1, 0, 1))]
    totals = [value(n) for n in TOTALS if n in options]
    facts.report(
        "option",
        program=resume.identity(),
        name=options[name][0],
        flag=kind_of(options[name][1]) == "flag",
        accepted=bool(accepted),
        given=chosen or typed(name),
        start=options[starts[0]][0] if starts else "",
        total=totals[0] if totals and isinstance(totals[0], int) else 0,
    )
    # A program may need several options, such as a path and a flag.
    for other in [n for n in usable if n != name and n not in suggested][:MAX_SUGGESTED]:
        suggested.add(other)
        spelling, action = options[other]
        facts.report(
            "option", program=resume.identity(), name=spelling, flag=kind_of(action) == "flag"
        )
