"""Prints what a program sees of some directories, and what happens when it changes the first.

Lines that begin with "read" follow links, so they must also be the same in a terminal.
"""

import errno
import os
import stat
import sys
import zlib


def attempt(action, *args):
    try:
        return action(*args)
    except OSError as error:
        return errno.errorcode[error.errno]


def walk(top, below=b"."):
    yield below
    if os.path.isdir(os.path.join(top, below)):
        for name in sorted(os.listdir(os.path.join(top, below))):
            yield from walk(top, os.path.join(below, name))


def describe(path):
    info = os.stat(path)
    seen = [stat.filemode(info.st_mode), [os.access(path, mode) for mode in (os.R_OK, os.W_OK, os.X_OK)]]
    if stat.S_ISREG(info.st_mode):
        with open(path, "rb") as file:
            sparse = info.st_size > 1 << 20 and info.st_blocks * 512 < info.st_size / 2
            seen += [info.st_size, info.st_mtime_ns, zlib.crc32(file.read()), sparse]
    return seen


def append(path):
    with open(path, "ab") as file:
        file.write(b"changed")
    return os.path.getsize(path)


def replace(path):
    os.rename(path, path + b".old")
    os.unlink(path + b".old")


mode, *tops = [os.fsencode(word) for word in sys.argv[1:]]
for number, top in enumerate(tops):
    for name in walk(top):
        print("read", number, name, attempt(describe, os.path.join(top, name)))
if mode == b"write":
    os.chdir(tops[0])
    names = list(walk(b"."))
    for name in names:
        info = os.lstat(name)
        print("entry", name, attempt(os.readlink, name), stat.S_ISLNK(info.st_mode) or info.st_uid == os.getuid())
    for name in names:
        if os.path.exists(name):
            print("write", name, attempt(append, name + b"/new.lock" if os.path.isdir(name) else name))
    for name in names:
        if os.path.isfile(name):
            print("remove", name, attempt(os.chmod, name, 0o600), attempt(replace, name))
