# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operation of csr: enforce the policy and confirm archives before the host writes its CSRs.

1. With a policy, anything that it forbids is refused before anything changes.
2. The host writes the CSRs. With a vault, it first reports the nonsigning keys that would be certified because it has
   a receipt for their archive, and writes nothing until the vault has confirmed those archives.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import NotArchivedRefused
from ....module_utils._base.messages import Message
from ....module_utils._protocol import csr as protocol
from ..._ansible.host_reply import HostReply, hold_messages
from ..._ansible.managed_host import KeyJob
from ..._ansible.outcomes import Outcome
from ..._custody.archive import confirmed_archives


@dataclass(frozen=True)
class Requesting(KeyJob[protocol.KeyItem]):
    """The CSRs to write.

    Attributes:
        confirmed: By key ID, the digests of the sealed keys that this task has just archived. These need not be looked
            up in the vault.
    """

    confirmed: Mapping[str, str] = field(default_factory=dict)


def request(job: Requesting, predicted: HostReply[Any, protocol.Row] | None = None) -> Outcome[protocol.Row]:
    """Check the CSRs against any policy, and have the host write them.

    Args:
        predicted: The host's reply if the step has just run in check mode, so that it need not run that way again.
    """
    host = job.host
    advice: list[Message] = []
    if host.policy is not None:
        # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
        from ..._policy import policy_enforcement

        items = job.items
        policy_enforcement.check_csrs(host.policy, items, items)  # 1
        if predicted is None:
            predicted = hold_messages(lambda: job.call(protocol.WRITE, None, predicting=True))
        advice = policy_enforcement.check_csrs(host.policy, items, predicted.results)

    only_predicts = host.check_mode and host.vault is None
    if predicted and (only_predicts or _is_prediction_final(predicted)):
        return _build_outcome(job, predicted, [*predicted.messages, *advice])
    reply = _write_csrs(job)  # 2
    return _build_outcome(job, reply, advice)


def check_drafts(job: Requesting, written: HostReply[None, protocol.Row]) -> Outcome[protocol.Row]:
    """Check CSRs that are yet to be written against any policy, and return the outcome that writing them has."""
    host = job.host
    items = job.items
    advice: list[Message] = []
    if host.policy is not None:
        # Not at the top, as in request.
        from ..._policy import policy_enforcement

        policy_enforcement.check_csrs(host.policy, items, items)
        advice = policy_enforcement.check_csrs(host.policy, items, written.results)
    return _build_outcome(job, written, advice)


def _build_outcome(
    job: Requesting, reply: HostReply[Any, protocol.Row], advice: Sequence[Message]
) -> Outcome[protocol.Row]:
    messages.report(*advice)
    _check_names(job.items)
    return Outcome.of_reply(reply)


def _check_names(items: Sequence[protocol.KeyItem]) -> None:
    """Warn of servers whose alternative names omit their common name. The host has checked the syntax."""
    named_items = [item for item in items if item["subject"] and item["subject_alt_name"]]
    if not named_items:
        return

    # Not at the top: loading X.509 support takes about 50 ms.
    from ..._certificates import server_names

    for item in named_items:
        messages.report(*server_names.check_omitted_common_names(item))


def _is_prediction_final(predicted: HostReply[Any, protocol.Row]) -> bool:
    """Return whether the host's check mode reply makes a real run unnecessary: it has no changes and no advice.

    Advice counts because check mode only warns where a real run fails.
    """
    return not (predicted.changed or predicted.messages)


def _write_csrs(
    job: Requesting,
) -> HostReply[None, protocol.Row] | HostReply[protocol.WriteIfConfirmedReply | None, protocol.Row]:
    """Have the host write the CSRs once the vault has confirmed that their encryption keys are archived.

    Raises:
        NotArchivedRefused: An archive is missing; the refusal is logged in the vault. Check mode only warns.
    """
    host = job.host
    if host.vault is None:
        return job.call(protocol.WRITE, None)

    relay = protocol.WriteIfConfirmedRequest(confirmed=job.confirmed) if job.confirmed else None
    first_reply = job.call(protocol.WRITE_IF_CONFIRMED, relay)
    unconfirmed = first_reply.relay.get("unconfirmed", []) if first_reply.relay else []
    if not unconfirmed:
        return first_reply

    archives = confirmed_archives.read(host.vault, [key["key_id"] for key in unconfirmed])
    missing = [key for key in unconfirmed if not archives.is_confirmed(key["key_id"], key["sealed_key"])]
    refusals = [_describe_missing_archive(key) for key in missing]
    if missing and not host.check_mode:
        with host.log.refusals_recorded("provision", [key["key_id"] for key in missing]):
            raise NotArchivedRefused("; ".join(refusal.cause for refusal in refusals))

    messages.report(*refusals)
    return job.call(protocol.WRITE, None)


def _describe_missing_archive(key: protocol.UnconfirmedKey) -> Message:
    """Return the message for a key that its host records as archived, but that the vault cannot recover."""
    cause = (
        f"{key['key']}: this host has a receipt for {key['key_id'][:16]}..., but the vault has no recoverable "
        "archive of it, or the key is frozen, so no certificate is requested. Archive it with key_archive, specify "
        "the vault that has its archive, or set require_receipt: false"
    )
    return Message("csr-awaits-archive", cause, place=key["key"], key_id=key["key_id"])
