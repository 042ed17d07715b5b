# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the file to which the user's own tasks write a CA's reply.

With ``rotation_dir`` it is in that directory, because a service may load every file next to its certificate.
"""

from __future__ import annotations

import os

from ..._protocol.key_certificate import ISSUED_SUFFIX, KeyItem


def build_path(item: KeyItem) -> str:
    """Return the path at which the CA's reply for an item's certificate is expected."""
    certificate = item["certificate"]
    rotation_dir = item["rotation_dir"]
    if not rotation_dir or os.path.dirname(os.path.normpath(certificate)) == os.path.normpath(rotation_dir):
        return certificate + ISSUED_SUFFIX
    # Not at the top: most keys have no rotation_dir.
    from . import rotation_files

    paths = rotation_files.KeyPaths(key=item["key"] or "", certificate=certificate, rotation_dir=rotation_dir)
    return rotation_files.build_base_path(paths, "certificate") + ISSUED_SUFFIX


def list_paths(item: KeyItem) -> list[str]:
    """Return the expected path, and then the one next to the certificate, which a user's play may have built itself."""
    paths = [build_path(item), item["certificate"] + ISSUED_SUFFIX]
    return list(dict.fromkeys(paths))
