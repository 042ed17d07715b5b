# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The result of decrypting one email, whatever kind of file contained it."""

from __future__ import annotations

from dataclasses import dataclass, field

from ...._base.errors import KeyopsError
from ..item_outcomes import FAILED, KEPT, ItemOutcome


def describe_oversized(name: str, max_size: int, is_encrypted: bool, offset: int = -1) -> ItemOutcome:
    """Return the report entry for an email that exceeds ``max_size`` bytes and is therefore copied undecrypted.

    It reports a failure if the email is encrypted. ``offset`` is its position in an mbox file, or -1 if it is in none.
    """
    if not is_encrypted:
        return ItemOutcome(name, KEPT, offset=offset)
    detail = f"the message is larger than {max_size >> 20} MiB and has encrypted content"
    return ItemOutcome(name, FAILED, "DataTooLarge", detail, offset=offset)


@dataclass
class MailResult:
    """The result of decrypting one email.

    Attributes:
        status: DECRYPTED, KEPT or FAILED, as in ``item_outcomes.ItemOutcome``.
        errors: The reasons why parts of the email were not decrypted.
        content: The decrypted email, or None if nothing was decrypted and the email stays unchanged.
        key_ids: The IDs of the keys that decrypted parts of the email.
        message_id: The value of the Message-ID field.
        signers: A description of each signer whose opaque signature was removed.
    """

    status: str = KEPT
    errors: tuple[KeyopsError, ...] = ()
    content: bytes | None = field(default=None, repr=False)
    key_ids: tuple[str, ...] = ()
    message_id: str = ""
    signers: tuple[str, ...] = ()

    @property
    def error(self) -> KeyopsError | None:
        """The first error, or None if there was none."""
        if not self.errors:
            return None
        return self.errors[0]

    def to_report_item(self, name: str, offset: int = -1) -> ItemOutcome:
        """Return the report entry that says whether this email was decrypted, with which keys, or why not.

        ``name`` is its file's path or its number in a mailbox. ``offset`` is its position in an mbox file, or else -1.
        """
        reason = ""
        detail = ""
        if self.error:
            reason = type(self.error).__name__
            detail = str(self.error)
        if len(self.errors) > 1:
            detail += f" (and {len(self.errors) - 1} more parts of the message that were not decrypted)"
        return ItemOutcome(name, self.status, reason, detail, self.key_ids, self.message_id, offset, self.signers)
