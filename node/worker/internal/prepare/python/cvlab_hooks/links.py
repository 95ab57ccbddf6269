"""Treat the links to the submitter's directories as the directories that she has there.

Otherwise a recursive search would silently skip their files, and shutil.rmtree would refuse them.
"""

import os

from .imports import within

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

origins = os.environ.get("CVLAB_CODE_ORIGIN", "").split("\n")
root = os.path.realpath(os.environ.get("CVLAB_CODE_ROOT", "/"))
plain_walk = os.walk


def is_stand_in(path: "Any", is_kind: "Callable[[str], bool]" = os.path.isdir) -> bool:
    """Report whether path is a link to what has its place in the original tree."""
    try:
        parent, name = os.path.split(os.fsdecode(path).rstrip("/"))
        target = os.readlink(os.path.join(parent, name))
        place = os.path.relpath(os.path.join(os.path.realpath(parent), name), root)
    except (OSError, TypeError, ValueError):  # the program's own call reports these
        return False
    is_counterpart = any(os.path.normpath(os.path.join(origin, place)) == target for origin in origins)
    is_substitute = "/by-code/" in target  # for the directory of a laptop
    return (is_counterpart or is_substitute or was_moved(target)) and is_kind(target) and not os.path.islink(target)


def was_moved(target: str) -> bool:
    """Report whether the run has nothing at the place of a path of the original tree."""
    places = [os.path.join(root, os.path.relpath(target, origin)) for origin in origins if origin and within(target, origin)]
    return any(not os.path.lexists(place) for place in places)


def is_in_run(path: "Any") -> bool:
    try:
        return within(os.path.realpath(os.fsdecode(path)), os.path.dirname(root))
    except (OSError, TypeError, ValueError):
        return False


def walk(plain: "Callable[..., Any]", top: "Any", top_down: bool, on_error: "Any") -> "Iterator[Any]":
    """Do what os.walk or Path.walk does, but also enter stand-ins."""
    step = next(plain(top, True, on_error), None)
    if step is None:
        return
    here, directories, files = step
    is_path = not isinstance(here, (str, bytes))
    for name in [name for name in files if is_stand_in(here / name)] if is_path else ():
        files.remove(name)
        directories.append(name)
    if top_down:
        yield step
    for name in directories:
        inner = here / name if is_path else os.path.join(here, name)
        if is_stand_in(inner) or os.path.ismount(inner):  # neither has further ones
            yield from plain(inner, top_down, on_error)
        elif not os.path.islink(inner):
            yield from walk(plain, inner, top_down, on_error)
    if not top_down:
        yield step


def stand_ins_below(top: "Any") -> "Iterator[str]":
    for here, directories, _ in plain_walk(top) if is_in_run(top) else ():
        paths = {name: os.path.join(here, name) for name in directories}
        yield from filter(is_stand_in, paths.values())
        directories[:] = [name for name, path in paths.items() if not os.path.ismount(path)]


def replace(owner: "Any", name: str, wrapper: "Any") -> None:
    """Do what functools.wraps does, which Python has not loaded yet."""
    plain = getattr(owner, name)
    for key in ("__module__", "__name__", "__qualname__", "__doc__"):
        setattr(wrapper, key, getattr(plain, key))
    vars(wrapper).update(vars(plain), __wrapped__=plain)
    setattr(owner, name, wrapper)


def adapt_os() -> None:
    def adapted(top: "Any", topdown: bool = True, onerror: "Any" = None, followlinks: bool = False) -> "Any":
        if followlinks or not is_in_run(top):
            return plain_walk(top, topdown, onerror, followlinks)
        return walk(plain_walk, top, topdown, onerror)

    replace(os, "walk", adapted)


def adapt_pathlib(pathlib: "Any") -> None:
    kind = pathlib.Path
    plain_glob, plain_rglob, plain_path_walk = kind.glob, kind.rglob, getattr(kind, "walk", None)

    def complete(found: "Any", top: "Any", pattern: str, options: "Any") -> "Iterator[Any]":
        """Yield found, and then what a pattern with ** also matches behind stand-ins."""
        head, stars, tail = pattern.partition("**")
        links = [link for base in (plain_glob(top, head, **options) if head else [top]) for link in stand_ins_below(base)]
        seen = set()
        for path in found:
            if links:
                seen.add(str(path))
            yield path
        for link in links:
            yield from (path for path in plain_glob(type(top)(link), stars + tail, **options) if str(path) not in seen)

    def glob(self: "Any", pattern: "Any", **options: "Any") -> "Any":
        found = plain_glob(self, pattern, **options)
        is_recursive = "**" in str(pattern).split("/")
        return complete(found, self, str(pattern), options) if is_recursive and is_in_run(self) else found

    def rglob(self: "Any", pattern: "Any", **options: "Any") -> "Any":
        if not is_in_run(self):
            return plain_rglob(self, pattern, **options)
        return glob(self, f"**/{pattern}", **options)

    replace(kind, "glob", glob)
    replace(kind, "rglob", rglob)
    if plain_path_walk is None:  # before Python 3.12
        return

    def path_walk(self: "Any", top_down: bool = True, on_error: "Any" = None, follow_symlinks: bool = False) -> "Any":
        if follow_symlinks or not is_in_run(self):
            return plain_path_walk(self, top_down, on_error, follow_symlinks)
        return walk(plain_path_walk, self, top_down, on_error)

    replace(kind, "walk", path_walk)


def adapt_fsspec(local: "Any") -> None:
    plain = local.LocalFileSystem.info

    def info(self: "Any", path: "Any", **options: "Any") -> "Any":
        found = plain(self, path, **options)
        if found.get("islink") and is_stand_in(found["name"]):
            found.update(type="directory", islink=False)
        return found

    replace(local.LocalFileSystem, "info", info)


def adapt_shutil(shutil: "Any") -> None:
    plain, plain_copytree = shutil.rmtree, shutil.copytree

    def rmtree(path: "Any", *args: "Any", **kwargs: "Any") -> "Any":
        if kwargs.get("dir_fd") is None and is_stand_in(path):
            return os.unlink(os.fsdecode(path).rstrip("/"))  # as rm -rf does; her files stay
        return plain(path, *args, **kwargs)

    def copytree(src: "Any", dst: "Any", symlinks: bool = False, ignore: "Any" = None, *args: "Any", **kwargs: "Any") -> "Any":
        if not symlinks or not is_in_run(src):
            return plain_copytree(src, dst, symlinks, ignore, *args, **kwargs)
        top = os.fspath(src)
        later: list[str] = []

        def postpone(directory: "Any", names: "Any") -> "Any":
            ignored = set(ignore(directory, names) if ignore else ())
            if os.fspath(directory) != top:  # the library calls copytree for each directory
                return ignored
            later.extend(name for name in names if name not in ignored and is_stand_in(os.path.join(top, name), os.path.exists))
            return ignored.union(later)

        result = plain_copytree(src, dst, symlinks, postpone, *args, **kwargs)
        for name in later:
            link, copy = os.path.join(top, name), os.path.join(dst, name)
            if os.path.isdir(link):
                plain_copytree(link, copy, symlinks, ignore, *args, **kwargs)
            else:
                shutil.copy2(link, copy)
        return result

    replace(shutil, "rmtree", rmtree)
    replace(shutil, "copytree", copytree)


def adapt_tarfile(tarfile: "Any") -> None:
    plain = tarfile.TarFile.gettarinfo

    def gettarinfo(self: "Any", name: "Any" = None, arcname: "Any" = None, fileobj: "Any" = None) -> "Any":
        found = plain(self, name, arcname, fileobj)
        if found is None or not found.issym() or not is_stand_in(name, os.path.exists):
            return found
        return plain(self, os.path.realpath(name), found.name)

    replace(tarfile.TarFile, "gettarinfo", gettarinfo)
