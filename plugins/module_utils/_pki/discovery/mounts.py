# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read a host's mount table (proc(5)), and tell from it whether other machines may see a file."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from ..._protocol import host_retirement as protocol
from ..usage import untrusted_files

_MAX_MOUNTINFO_BYTES = 1 << 24
#: A line of mountinfo: two IDs, the device as major:minor, a root, the mount point, options, a dash, and the type.
_MOUNTINFO_LINE = re.compile(r"[0-9]+ [0-9]+ ([0-9]+):([0-9]+) \S+ (\S+) .*? - (\S+) ")
_MOUNTINFO = "/proc/self/mountinfo"
#: The directories that an NFS server exports, each at the start of a line (exportfs(8)).
_EXPORTS = "/var/lib/nfs/etab"
_SYSTEM_MOUNT_POINTS = ("/", "/etc", "/var")
_SHARED_FILE_SYSTEMS = frozenset(
    (
        "9p",
        "afs",
        "ceph",
        "cifs",
        "fuse.ceph-fuse",
        "fuse.glusterfs",
        "fuse.sshfs",
        "gfs2",
        "gpfs",
        "lustre",
        "nfs",
        "nfs4",
        "ocfs2",
        "smb3",
        "virtiofs",
    )
)


@dataclass(frozen=True)
class Mount:
    """A mounted file system. ``file_system`` is its type."""

    point: str
    device: int
    file_system: str


def read_table() -> list[Mount]:
    """Return the mounts, oldest first; none on a system without this table."""
    table = []
    for line in _read_lines(_MOUNTINFO):
        match = _MOUNTINFO_LINE.match(line)
        if match:
            major, minor, point, file_system = match.groups()
            table.append(Mount(_decode_octal_escapes(point), os.makedev(int(major), int(minor)), file_system))
    return table


def classify(paths: Iterable[str]) -> dict[str, str]:
    """Return the kind of storage of each file. A directory that this host exports is a network share too."""
    table = read_table()
    exports = [_decode_octal_escapes(line.split()[0]) for line in _read_lines(_EXPORTS) if line.strip()]
    return {path: _classify(PurePosixPath(os.path.realpath(path)), table, exports) for path in paths}


def _classify(path: PurePosixPath, table: Sequence[Mount], exports: Sequence[str]) -> str:
    above = {mount.point: mount for mount in table if path.is_relative_to(mount.point)}  # a later one hides an earlier
    if not above:
        return protocol.OTHER_VOLUME
    mount = above[max(above, key=len)]
    if mount.file_system in _SHARED_FILE_SYSTEMS or any(path.is_relative_to(directory) for directory in exports):
        return protocol.NETWORK_SHARE
    return protocol.SYSTEM_VOLUME if mount.point in _SYSTEM_MOUNT_POINTS else protocol.OTHER_VOLUME


def _read_lines(path: str) -> list[str]:
    files = untrusted_files.read_existing_files([path], _MAX_MOUNTINFO_BYTES, [])
    content = b"".join(content for _path, content in files)
    return os.fsdecode(content).splitlines()


def _decode_octal_escapes(path: str) -> str:
    """Decode the octal escapes that mountinfo uses for whitespace and backslashes in a path."""
    return re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape.group(1), 8)), path)
