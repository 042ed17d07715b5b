# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the private key that decrypts an EFS file: by certificate thumbprint, or else by trial."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from ...._base.errors import DataError, DataUnsupported, NoKeyForData
from ..cms.decryptor import Decryptor
from . import efs_metadata
from .efs_files import EncryptedFile, summarize_names
from .efs_metadata import FileKey, KeyHolder

#: A crafted volume may list one certificate very often, and each try is slow on a token.
_MAX_TRIES = 64


@dataclass(frozen=True)
class DecryptedFileKey:
    """A decrypted file encryption key.

    Attributes:
        decrypted_by: The private key that decrypted it.
        holder: The user or data recovery agent to whom it was encrypted.
    """

    decrypted_by: Decryptor
    holder: KeyHolder
    file_key: FileKey = field(repr=False)


def decrypt_file_key(file: EncryptedFile, keys: Sequence[Decryptor]) -> DecryptedFileKey:
    """Decrypt the file encryption key of an EFS file with one of these private keys.

    Keys with a matching certificate are tried before keys without certificates. Within each group, the entries of users
    are tried before those of data recovery agents.

    Raises:
        NoKeyForData: None of the keys is a recipient. The message lists the recipients.
        DataNotOpened, DataUnsupported: A key is a recipient, but no usable file encryption key results.
    """
    named = []
    without_certificates = []
    for holder in file.holders:
        for key in keys:
            is_recipient = key.matches_recipient(holder.key)
            if is_recipient is None:
                without_certificates.append((holder, key))
            elif is_recipient:
                named.append((holder, key))
    candidates = named + without_certificates

    first_failure: DataError | None = None
    host_refusal: DataUnsupported | None = None
    for holder, key in candidates[:_MAX_TRIES]:
        try:
            blob = key.decrypt_content_key(holder.key, 0)
        except DataUnsupported as error:  # the host refuses the operation, so the key may still be the right one
            host_refusal = error
            continue
        try:
            return DecryptedFileKey(key, holder, efs_metadata.parse_file_key(blob))
        except DataError as error:
            if first_failure is None:
                first_failure = error

    if host_refusal is not None:
        raise host_refusal
    if first_failure is not None and named:
        raise first_failure
    names = summarize_names([str(holder) for holder in file.holders]) or "no recipient with a readable entry"
    raise NoKeyForData(f"none of the keys decrypts it; it is encrypted to {names}")
