# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the events of one task: its successes, and its refusals and failures before their errors propagate."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base import errors, messages
from ....module_utils._base.errors import KeyopsError, RecoveryError, Refusal, StateError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._pki.statements.codec import Head
from ..vault.contract import Vault
from ..vault.required import require_vault
from . import acceptances, event_log, known_heads


@dataclass(frozen=True)
class TaskLog:
    """A writer for the event log that adds the actor, host and signature of one task to each event."""

    vault: Vault | None
    actor: str
    host: str
    signing_key: Any = field(repr=False)
    check_mode: bool

    def write(
        self,
        action: str,
        outcome: str,
        keys: Iterable[tuple[str, str]] = (),
        detail: str = "",
        new_keys: bool = False,
    ) -> Head:
        """Append an event to the vault's audit log, and return its number and digest.

        The controller notes both, to detect a later rollback of the vault.

        Args:
            action: For example, ``archive``.
            outcome: ``success``, ``refused``, ``failed`` or ``alarm``.
            keys: Pairs of key ID (or the empty string) and detail. Control characters are escaped.
            new_keys: Whether the event is about new keys. ``VaultMoved`` is then raised if the vault's content was
                moved to another vault.
        """
        head = event_log.append(
            require_vault(self.vault),
            action=action,
            outcome=outcome,
            keys=[(key_id, escape_controls(text)) for key_id, text in keys],
            detail=escape_controls(detail)[:1000],
            actor=self.actor,
            host=self.host,
            signing_key=self.signing_key,
            new_keys=new_keys,
        )
        self.remember_head(head, binds_copies=action in ("hold", "destroy"))
        return head

    def remember_head(self, head: Head, binds_copies: bool = False) -> None:
        """Store an event's number and digest on the controller to detect a later rollback, except in check mode.

        An unusable state directory causes only a warning, so that completed work does not fail.

        Args:
            binds_copies: Whether every copy of the vault must have the event, and not only the vault at this address.
        """
        vault = require_vault(self.vault)
        vault.evidence.last_seen = head
        if self.check_mode:
            return

        try:
            known_heads.remember(vault, head, binds_copies)
        except StateError as error:
            messages.report(Message("log-head-not-remembered", error.cause, error.remedy, place=vault.address))

    def accept_rollback(self, reason: str) -> bool:
        """Log that the operator accepts a rollback, except in check mode; return whether there is one to accept.

        A controller without state takes the operator's word for it, because hosts' receipts may reveal the rollback.
        """
        vault = require_vault(self.vault)
        lost = known_heads.find_unaccepted_heads(vault)
        if not lost and (known_heads.was_known(vault) or acceptances.is_recorded(vault)):
            return False
        if not self.check_mode:
            losses = [acceptances.describe_loss(head) for head in lost]
            finding = losses[-1] if losses else "this controller remembers no head"
            self.write(acceptances.ROLLBACK, "success", [("", loss) for loss in losses], f"{finding}: {reason}")
            known_heads.forget(vault, lost)
        return True

    @contextmanager
    def refusals_recorded(self, action: str, key_ids: Iterable[str]) -> Iterator[None]:
        """Write any KeyopsError from the ``with`` block to the audit log as a refusal or failure, and re-raise it.

        The event names ``action`` and ``key_ids``. Nothing is logged in check mode or without a vault.
        """
        try:
            yield
        except KeyopsError as error:
            self.record_refusal(action, key_ids, error)
            raise

    def record_refusal(self, action: str, key_ids: Iterable[str], error: KeyopsError) -> None:
        """Log an error as ``refusals_recorded`` does."""
        if self.vault is not None and not self.check_mode:
            outcome = "refused" if _is_refusal(error) else "failed"
            keys = [(key_id, "") for key_id in key_ids]
            self.write(action, outcome, keys, f"{_get_error_class_name(error)}: {error}")


def _get_error_class_name(error: KeyopsError) -> str:
    """Return the name of an error's class or, for a failure on a host, the class name that the host reported."""
    host_result = getattr(error, "result", {})
    return str(host_result.get("error_class", type(error).__name__))


def _is_refusal(error: KeyopsError) -> bool:
    """Return whether an error is a deliberate refusal or a failed check in key recovery, not a technical failure."""
    error_class = getattr(errors, _get_error_class_name(error), None)
    return isinstance(error_class, type) and issubclass(error_class, (Refusal, RecoveryError))
