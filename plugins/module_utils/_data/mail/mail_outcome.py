# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What came of a mail, whatever file it was in."""

from __future__ import annotations

from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import FAILED, KEPT, Item
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError


def describe_large(name: str, max_size: int, is_encrypted: bool, offset: int = -1) -> Item:
    """A mail that is too large to be taken apart, and is copied; ``most`` is the size up to which none is."""
    if not is_encrypted:
        return Item(name, KEPT, offset=offset)
    detail = f"the message is larger than {max_size >> 20} MiB and has encrypted content"
    return Item(name, FAILED, "DataTooLarge", detail, offset=offset)


@dataclass
class Mail:
    """What came of a mail.

    Attributes:
        status: as in ``item_outcomes.Item``.
        errors: why parts of it were not decrypted.
        content: the decrypted mail, or None when nothing was decrypted and it stays as it was.
        key_ids: of the keys that opened something in it.
        message_id: as its header says.
        signers: as in ``Item``.
    """

    status: str = KEPT
    errors: tuple[KeyopsError, ...] = ()
    content: bytes | None = field(default=None, repr=False)
    key_ids: tuple[str, ...] = ()
    message_id: str = ""
    signers: tuple[str, ...] = ()

    @property
    def error(self) -> KeyopsError | None:
        """The first of them."""
        if not self.errors:
            return None
        return self.errors[0]

    def item(self, name: str, offset: int = -1) -> Item:
        """As an item of a source."""
        reason = ""
        detail = ""
        if self.error:
            reason = type(self.error).__name__
            detail = str(self.error)
        if len(self.errors) > 1:
            detail += f" (and {len(self.errors) - 1} more parts of the message that were not decrypted)"
        return Item(name, self.status, reason, detail, self.key_ids, self.message_id, offset, self.signers)
