"""Makes Python import a run's copy of the code wherever the environment refers to the original.

An editable install records the absolute path of a checkout. On this machine, that path may hold
newer code, older code or nothing. The environment is shared, so only this process is changed.
"""

import os
import site
import sys
from importlib.machinery import FileFinder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class Copy:
    """Maps paths in the original tree to the run's copy."""

    def __init__(self, origins: "list[str]", root: str) -> None:
        self.origins = origins
        self.root = root
        self.real = os.path.realpath(root)

    def find(self, path: object) -> "str | None":
        """Returns the counterpart of path, or None if it was not shipped."""
        if not isinstance(path, str) or not path.startswith("/"):
            return None
        path = os.path.normpath(path)
        if within(path, self.root):
            return None
        for origin in self.origins:
            # An environment inside the project stays in place.
            if not within(path, origin) or (within(sys.prefix, origin) and within(path, sys.prefix)):
                continue
            moved = self.root + path[len(origin) :]
            if self.shipped(moved) or self.shipped(moved + ".py"):
                return moved
        return None

    def shipped(self, path: str) -> bool:
        """Reports whether path is code. Ignored directories are links out of the copy, or empty."""
        if not within(os.path.realpath(path), self.real):
            return False
        try:
            with os.scandir(path) as entries:
                return next(entries, None) is not None
        except OSError:
            return os.path.isfile(path)

    def path_hook(self, path: str) -> "Any":
        """Serves entries that are added to sys.path or a package's __path__ later."""
        moved = self.find(path)
        if moved is not None:
            for hook in sys.path_hooks:
                try:
                    return hook(moved)
                except ImportError:
                    pass
        raise ImportError(path)

    def rewrite(self, table: object, depth: int = 2) -> None:
        """Replaces the paths in a finder's dict or list, in place."""
        if isinstance(table, dict):
            items = list(table.items())
        elif isinstance(table, list):
            items = list(enumerate(table))
        else:
            return
        for key, value in items:
            moved = self.find(value)
            if moved is not None:
                table[key] = moved
            elif depth > 1:
                self.rewrite(value, depth - 1)


def within(path: str, directory: str) -> bool:
    return path == directory or path.startswith(directory + "/")


def pth_entries() -> "list[str]":
    """Returns the paths in .pth files, including the missing ones that Python has skipped."""
    directories = list(getattr(site, "getsitepackages", list)())
    if site.ENABLE_USER_SITE and site.USER_SITE:
        directories.append(site.USER_SITE)
    entries = []
    for directory in sorted(set(directories) & set(sys.path), key=sys.path.index):
        try:
            names = sorted(os.listdir(directory))
        except OSError:
            continue
        for name in names:
            if not name.endswith(".pth") or name.startswith("."):
                continue
            try:
                with open(os.path.join(directory, name), "rb") as file:
                    lines = os.fsdecode(file.read()).lstrip("\ufeff").splitlines()
            except OSError:
                continue
            for line in lines:
                if line.strip() and not line.startswith(("#", "import ", "import\t")):
                    entries.append(os.path.join(directory, line.rstrip()))
    return entries


def redirect(origins: "list[str]", root: str) -> None:
    """Points sys.path and the finders of editable installs at the copy in root."""
    copy = Copy(origins, root)
    copy.rewrite(sys.path)
    for entry in pth_entries():
        moved = copy.find(entry)
        if moved is not None and moved not in sys.path:
            sys.path.append(moved)

    # setuptools keeps its tables in a generated module, other build backends in the finder.
    for name, module in list(sys.modules.items()):
        if name.startswith("__editable__"):
            copy.rewrite(getattr(module, "MAPPING", None))
            copy.rewrite(getattr(module, "NAMESPACES", None))
    for finder in sys.meta_path:
        if "editable" in str(getattr(finder, "__module__", "")):
            for table in list(getattr(finder, "__dict__", {}).values()):
                copy.rewrite(table)

    sys.path_hooks.insert(0, copy.path_hook)
    for path, cached in list(sys.path_importer_cache.items()):
        if (cached is None or isinstance(cached, FileFinder)) and copy.find(path) is not None:
            del sys.path_importer_cache[path]
