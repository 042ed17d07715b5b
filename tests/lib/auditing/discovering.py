# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search for keys with private_key_info in this process, and read the same directory with openssl for comparison."""

from __future__ import annotations

import hashlib
import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from asn1crypto import pem
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from harness.ordinary_user import drop_unreadable_ssh_files

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import private_key_info
from ansible_collections.keyops.lifecycle.plugins.modules.private_key_info import ARGUMENT_SPEC

_DEFAULTS = {
    name: option.get("default") for name, option in ARGUMENT_SPEC["search"]["options"].items() if name != "paths"
}
_PEM_BLOCK = re.compile(rb"  [0-9]+: (Pkey|Certificate)\n(-----BEGIN .*?-----END [A-Z ]+-----)", re.S)


def look(*directories: object, state: object = "/nonexistent", keys: Sequence[dict] = (), **options: object) -> dict:
    """Search directories for private keys with the module private_key_info, and return its result.

    Args:
        state: The module's state directory.
        keys: Keys to inspect in addition to those found.
        options: Further search options. ``passphrases`` are plain strings here.
    """
    options["passphrases"] = [{"passphrase": text} for text in options.get("passphrases", ())]
    search = {**_DEFAULTS, **options, "paths": [str(directory) for directory in directories]}
    params = {"keys": list(keys), "search": search, "state_dir": str(state), "authorized_keys": [], "tokens": []}
    result = private_key_info.run(HostTask(params))
    skipped = drop_unreadable_ssh_files(result.extra["not_looked_at"])
    return {"results": result.results, **result.extra, "not_looked_at": skipped}


@dataclass
class FileContents:
    """The keys and certificates that openssl finds in one file.

    Attributes:
        keys: The key IDs, with None for a key that cryptography cannot load.
        certificates: The SHA-256 fingerprints of the certificates.
    """

    keys: list[str | None] = field(default_factory=list)
    certificates: list[str] = field(default_factory=list)


def read_with_openssl(folder: Path, passphrase: str) -> dict[str, FileContents]:
    """Return the keys and certificates in each file of a flat directory, by file name, using one openssl process."""
    providers = ["-provider", "default", "-provider", "legacy"]
    command = ["openssl", "storeutl", *providers, "-r", "-passin", f"pass:{passphrase}", folder]
    output = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False, timeout=600).stdout
    files: dict[str, FileContents] = {}
    for part in re.split(rb"^[0-9]+: Name: ", output, flags=re.M)[1:]:
        name, _line_end, rest = part.partition(b"\n")
        file = files.setdefault(Path(name.decode()).name, FileContents())
        for kind, block in _PEM_BLOCK.findall(rest):
            if kind == b"Pkey":
                file.keys.append(_compute_key_id(block + b"\n"))
            else:
                der = pem.unarmor(block)[2]
                file.certificates.append(hashlib.sha256(der).hexdigest())
    return files


def _compute_key_id(block: bytes) -> str | None:
    """Return the key ID of a PEM private key, or None if cryptography cannot load it."""
    try:
        key = serialization.load_pem_private_key(block, None, unsafe_skip_rsa_key_validation=True).public_key()
    except (ValueError, TypeError, UnsupportedAlgorithm):
        return None
    form = serialization.PublicFormat.SubjectPublicKeyInfo
    return hashlib.sha256(key.public_bytes(serialization.Encoding.DER, form)).hexdigest()
