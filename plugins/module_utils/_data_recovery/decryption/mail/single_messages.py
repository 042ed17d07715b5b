# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt a source that is a single file: an email (.eml), or a CMS or PKCS#7 message.

The plaintext is returned in memory, so the size of the file is limited (``MAX_SIZE``).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ...._base.errors import KeyopsError
from ...._base.fs import safe_files
from .. import encryption_markers, streamed_output
from ..cms import messages
from ..cms.decryptor import Decryptor
from ..item_outcomes import DECRYPTED, ItemOutcome, Source, describe_failure
from . import mail_files

#: Mail servers accept no larger emails, and several copies of a file are in memory at once.
MAX_SIZE = 128 << 20


@dataclass(frozen=True)
class SingleFileResult:
    """The result of decrypting a source that is a single file.

    Attributes:
        item: The entry for the report.
        source_state: The state of the source file before it was read.
        content: The content of the output, or None if the source could not be read.
    """

    source: Source
    item: ItemOutcome
    source_state: streamed_output.FileState
    content: bytes | None = field(default=None, repr=False)


def recover(source: Source, keys: Sequence[Decryptor], refusal: KeyopsError | None = None) -> SingleFileResult:
    """Read and decrypt one email or CMS file. If decryption fails, the result has the error and the original content.

    Args:
        source: The paths and the format of a file of at most ``MAX_SIZE`` bytes.
        refusal: An error to report instead of decrypting, if the caller already knows that decryption is impossible.
    """
    source_state: streamed_output.FileState = {}
    try:
        source_state = streamed_output.read_state_at(source.src) or {}
        data = safe_files.read_file(source.src, MAX_SIZE)
    except KeyopsError as error:
        return SingleFileResult(source, describe_failure(error), source_state)

    if source.dest.lower().endswith(".eml"):
        data = mail_files.unwrap_emlx(data)
    if refusal:
        return SingleFileResult(source, describe_failure(refusal), source_state, data)

    item, content = decrypt(data, source.kind, keys)
    if content is None:
        content = data
    return SingleFileResult(source, item, source_state, content)


def decrypt(data: bytes, kind: str, keys: Sequence[Decryptor]) -> tuple[ItemOutcome, bytes | None]:
    """Decrypt the content of an email or CMS file. Return its report entry, and its plaintext or None if there is none.

    Args:
        kind: ``cms`` for a CMS message. Any other value means an email.
    """
    if kind != "cms":
        mail = mail_files.recover(data, keys)
        return mail.to_report_item(""), mail.content

    try:
        decrypted = messages.decrypt(messages.remove_armor(data), keys)
    except KeyopsError as error:
        return describe_failure(error), None

    content = messages.wrap_in_content_info(decrypted.content, decrypted.content_type)
    item = ItemOutcome("", DECRYPTED)
    still_encrypted_error = encryption_markers.find_remaining_ciphertext(content)
    if still_encrypted_error:
        item = describe_failure(still_encrypted_error)
    return replace(item, key_ids=(decrypted.decrypted_by.key_id,)), content
