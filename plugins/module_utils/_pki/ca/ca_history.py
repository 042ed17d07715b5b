# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record a CA's replaced names and keys in the directory of its certificate (docs/formats.md).

A task that uses a CA knows neither its item nor its host's state directory. Each file is public, and is written before
the change that it describes.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass

from ..._base import messages
from ..._base.errors import KeyopsError
from ..._base.formats import canonical
from ..._base.fs import safe_directories, safe_files
from ..._base.messages import Message
from ..keys import pem
from ..usage.key_evidence import CertificateFacts
from . import ca_replies

_FORMAT = "keyops-former-ca-key/1"


@dataclass(frozen=True)
class KeptKey:
    """Where a rotation has kept a former key of a CA. The fields are stored by name.

    Attributes:
        successor: The ID of the key that has replaced it.
        item_certificate: The file name of the certificate of the CA's item.
        certificate: The path of its own certificate.
        rotation_dir: That option of the CA's item, or empty.
    """

    key_id: str
    successor: str
    item_certificate: str
    certificate: str
    rotation_dir: str


def plan_former_name(path: str, old: Sequence[CertificateFacts], new: CertificateFacts) -> safe_files.NewFile | None:
    """Return the file that keeps the ``old`` chain at a path, if ``new`` gives the same CA key another subject."""
    if not old or not old[0].is_authority or old[0].key_id != new.key_id:
        return None
    old_name, _issuer = ca_replies.hash_names(old[0].der)
    new_name, _issuer = ca_replies.hash_names(new.der)
    if old_name == new_name:
        return None
    content = b"".join(pem.write("CERTIFICATE", certificate.der) for certificate in old)
    return safe_files.NewFile(os.path.join(_locate(path), f"{new.key_id[:16]}-{old_name}.pem"), content, 0o644)


def list_former_names(certificate_path: str, key_id: str) -> list[str]:
    """Return the paths of the chains that a key had under other subjects. Raise FileError."""
    directory = _locate(certificate_path)
    names = [name for name in list_directory(directory) if name.startswith(key_id[:16]) and name.endswith(".pem")]
    return [os.path.join(directory, name) for name in names]


def note_kept_key(certificate_path: str, kept: KeptKey) -> None:
    """Record where a former key of the CA with this certificate is."""
    content = canonical.dumps({"format": _FORMAT, **asdict(kept)})
    store(safe_files.NewFile(_locate_note(certificate_path, kept.key_id), content, 0o644))


def has_kept_key(certificate_path: str, key_id: str) -> bool:
    """Return whether ``note_kept_key`` has recorded this key."""
    return os.path.lexists(_locate_note(certificate_path, key_id))


def list_kept_keys(certificate_path: str) -> list[KeptKey]:
    """Return the recorded former keys of all CAs in a certificate's directory. Raise FileError."""
    directory = _locate(certificate_path)
    fields = dict.fromkeys(KeptKey.__annotations__, str)
    kept_keys = []
    for name in list_directory(directory):
        if not name.endswith(".json"):
            continue
        path = os.path.join(directory, name)
        try:
            stored = canonical.load_object(safe_files.read_file(path), _FORMAT, fields)
            canonical.check_digest(stored["key_id"])
        except KeyopsError as error:
            report_unusable_key(path, error)
            continue
        kept_keys.append(KeptKey(**{field: stored[field] for field in fields}))
    return kept_keys


def report_unusable_key(path: str, error: KeyopsError) -> None:
    """Report that a former key cannot be used, because its note or its certificate is unreadable."""
    cause = f"A former key of a CA cannot revoke until you restore {path}: {error.cause}"
    messages.report(Message("unreadable-ca-history", cause, error.remedy, place=path))


def store(file: safe_files.NewFile) -> None:
    """Write a file of a CA's history durably, and create its directory if necessary."""
    safe_directories.create_with_parents(os.path.dirname(file.path), 0o755)
    safe_files.replace(file)


def list_directory(path: str) -> list[str]:
    """Return the sorted names in a directory, which may be missing. Raise FileError."""
    try:
        return sorted(os.listdir(path))
    except (FileNotFoundError, NotADirectoryError):
        return []
    except OSError as error:
        raise safe_directories.explain_error(error, path) from error


def _locate(certificate_path: str) -> str:
    return os.path.join(os.path.realpath(os.path.dirname(certificate_path)), "ca-history")


def _locate_note(certificate_path: str, key_id: str) -> str:
    return os.path.join(_locate(certificate_path), f"{key_id[:16]}.json")
