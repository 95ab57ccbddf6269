"""Guess whether the script that has started this program expects that it may fail."""

from __future__ import annotations

import os
import re

from . import process, record, streams

CONDITION = r"(?:^|[;&({]|\b(?:do|then|else))\s*(?:if|elif|while|until|!)\s[^;]*$"
# What follows the command: "|| ...", "&& found=1", or a test of its status.
REACTION = r"[^;\n]*(?:\|\||&&\s*(?:\w+=|export\b|break\b)|[;\n]\s*(?:if|case|test|\[)[^;\n]*\$\?)"


def command_line(pid: int) -> list[str]:
    return record.read(f"/proc/{pid}/cmdline").split("\0")


def script_of(shell: int) -> str:
    """Return the text of a shell's commands, without comments and with one line for each."""
    # bash and dash keep their script open, which helps after a change of directory.
    names = {os.path.basename(word) for word in command_line(shell)[1:]}
    paths = [streams.target(pid, fd) for pid in record.ancestors() for fd in (255, 10, 11)]
    files = {path for path in paths if os.path.basename(path) in names}
    text = "\n".join([*command_line(shell)[1:], *map(record.read, files)])
    return re.sub(r"(?m)^\s*#.*", "", text).replace("\\\n", " ")


def is_expected() -> bool:
    shell = next((pid for pid in record.ancestors() if streams.is_shell(pid)), 0)
    text, script = script_of(shell), process.startup_argv[0]
    is_inline = script in ("-c", "-", "")
    if script in ("-c", "-m"):
        name = process.word_before(process.startup_argv[1:])
    else:
        name = os.path.basename(script)
    mentions = list(re.finditer(r"(?<![\w-])" + re.escape(name), text)) if len(name) > 1 else []
    for mention in mentions:
        before = text[: mention.start()].rpartition("\n")[2]
        if re.search(CONDITION, before) or re.match(REACTION, text[mention.end() :]):
            return True
    return is_inline and (not mentions or streams.target("self", 2) == os.devnull)
