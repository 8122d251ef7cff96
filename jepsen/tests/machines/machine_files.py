"""Prints the files of the machine whose root is the argument, one line each, for a comparison with `diff`."""

from __future__ import annotations

import hashlib
import os
import stat
import sys
from collections.abc import Iterator
from pathlib import Path

FOLDERS = ["etc", "usr/bin", "usr/sbin", "usr/lib", "usr/share", "var/lib/dpkg/alternatives"]

# Hashing the whole system would take longer than a rollback. The other files are known by their size.
HASHED_PREFIXES = ("etc/", "usr/sbin/", "usr/lib/row", "usr/share/ca-certificates/", "var/")


def content_of(path: Path, name: str, status: os.stat_result) -> str:
    if stat.S_ISLNK(status.st_mode):
        return f"-> {path.readlink()}"
    if not stat.S_ISREG(status.st_mode):
        return ""
    if name.startswith(HASHED_PREFIXES):
        return hashlib.sha256(path.read_bytes()).hexdigest()
    return f"{status.st_size} bytes"


def describe(root: Path, path: Path) -> str:
    name, status = str(path.relative_to(root)), path.lstat()
    keys = sorted(os.listxattr(path, follow_symlinks=False))
    attributes = {key: os.getxattr(path, key, follow_symlinks=False).hex() for key in keys}
    owner = f"{status.st_uid}:{status.st_gid}"
    return f"/{name} {stat.filemode(status.st_mode)} {owner} {attributes} {content_of(path, name, status)}"


def paths_under(root: Path) -> Iterator[Path]:
    for folder in FOLDERS:
        for parent, folders, files in os.walk(root / folder):
            yield from (Path(parent, name) for name in folders + files)


def main() -> None:
    root = Path(sys.argv[1])
    print("\n".join(sorted(describe(root, path) for path in paths_under(root))))


if __name__ == "__main__":
    main()
