"""Keeps Python's bytecode outside the image, which contains none and is reset at every restart.

Each user has a private directory, because anyone who can write bytecode can run code as its readers.
"""

import _imp
import os
import stat
import sys

from _frozen_importlib_external import SourceFileLoader

# Below these limits, the cache is still read but no longer grows.
MIN_FREE_BYTES = 32 << 20
MIN_FREE_INODES = 2000


def path_stats(loader, path):
    """Identifies a source file by its content: different images give their files the same times."""
    source = loader.get_data(path)
    digest = _imp.source_hash(0, source)
    return {"mtime": int.from_bytes(digest[:4], "little"), "size": len(source)}


def private_directory(parent):
    """Returns the current user's directory in `parent`, or None if it is not safe to use."""
    uid = os.geteuid()
    path = f"{parent}/python-{uid}"
    try:
        if not os.path.lexists(path):
            os.mkdir(path, 0o700)
        found = os.lstat(path)
        above = os.stat(parent)
    except OSError:
        return None
    is_private = stat.S_ISDIR(found.st_mode) and found.st_uid == uid and not found.st_mode & 0o077
    is_replaceable = above.st_uid not in (0, uid) or above.st_mode & 0o022 and not above.st_mode & stat.S_ISVTX
    return path if is_private and not is_replaceable and os.access(path, os.W_OK) else None


def keep_in(*parents):
    """Uses the first of `parents` that is writable, unless PYTHONPYCACHEPREFIX is set."""
    if sys.pycache_prefix is None:
        directories = (private_directory(parent) for parent in parents if parent)
        sys.pycache_prefix = next(filter(None, directories), None)
        if sys.pycache_prefix is None:
            return
        space = os.statvfs(sys.pycache_prefix)
        if space.f_bavail * space.f_frsize < MIN_FREE_BYTES or space.f_favail < MIN_FREE_INODES:
            sys.dont_write_bytecode = True
    SourceFileLoader.path_stats = path_stats
