# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sources that are one file each: a mail (.eml), or a CMS or PKCS#7 file.

What is decrypted is handed back in memory: an item is bounded in size (``LARGEST``).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import encrypted_marks, streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import (
    DECRYPTED,
    Item,
    Source,
    describe_failure,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import mail_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files

#: Mail servers take no larger mails; several copies of one item are in memory at once.
LARGEST = 128 << 20


@dataclass(frozen=True)
class Single:
    """What came of a source that is one file, and its state before; ``content`` is what is to be written, if any."""

    source: Source
    item: Item
    before: streamed_output.FileState
    content: bytes | None = field(default=None, repr=False)


def recover(source: Source, keys: Sequence[Decryptor], refusal: KeyopsError | None = None) -> Single:
    """Decrypt one file; what stands in the way becomes its reason, and the output has the file as it was.

    Args:
        source: a file of at most ``LARGEST`` bytes.
        keys: to decrypt with.
        refusal: why it cannot be decrypted, when that is known.
    """
    source_state: streamed_output.FileState = {}
    try:
        source_state = streamed_output.read_state_at(source.src) or {}
        data = safe_files.read_file(source.src, LARGEST)
    except KeyopsError as error:
        return Single(source, describe_failure(error), source_state)

    if source.dest.lower().endswith(".eml"):
        data = mail_files.unwrap_emlx(data)
    if refusal:
        return Single(source, describe_failure(refusal), source_state, data)

    item, content = decrypt(data, source.kind, keys)
    if content is None:
        content = data
    return Single(source, item, source_state, content)


def decrypt(data: bytes, kind: str, keys: Sequence[Decryptor]) -> tuple[Item, bytes | None]:
    """What came of the content of a file, and what it is decrypted; None when it stays as it was.

    Args:
        data: the content.
        kind: ``cms``, or another for a mail.
        keys: to decrypt with.
    """
    if kind != "cms":
        mail = mail_files.recover(data, keys)
        return mail.item(""), mail.content

    try:
        decrypted = messages.decrypt(messages.remove_armor(data), keys)
    except KeyopsError as error:
        return describe_failure(error), None

    content = messages.wrap(decrypted.content, decrypted.content_type)
    item = Item("", DECRYPTED)
    still_encrypted_error = encrypted_marks.find_leftovers(content)
    if still_encrypted_error:
        item = describe_failure(still_encrypted_error)
    return replace(item, key_ids=(decrypted.by.key_id,)), content
