# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Register the existing signing keys that the register lacks, as it does after a backup was restored.

An entry gets the time of the key's file, so that registering a key does not postpone its rotation. A key with an
archive record is left to provisioning and the audit, which evaluate the evidence and raise the alarm.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import AlgorithmUnavailable, VaultMoved, VaultReadOnly
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol.key_archive import SigningKeyFacts
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import records, signing_conflicts, signing_register
from ..._state.vault.contract import Vault


def select_unknown(vault: Vault, keys: Iterable[SigningKeyFacts]) -> list[SigningKeyFacts]:
    """Return the keys that are neither registered nor archived."""
    by_id = {canonical.check_digest(key["key_id"]): key for key in keys}
    unregistered = sorted(by_id.keys() - signing_register.find_registered(vault, by_id))
    revisions = records.read_revisions(vault, unregistered)
    return [by_id[key_id] for key_id in unregistered if not revisions[key_id]]


def register(host: ManagedHost, keys: Sequence[SigningKeyFacts], proofs: Mapping[str, str]) -> None:
    """Register the keys that have a proof, given in base64 by key ID; report the others.

    Raises:
        PossessionNotProven: A proof is invalid.
        SigningRegisterRefused: Another host has archived one of the keys in the meantime.
    """
    entries = [_build_entry(host.name, key, proofs[key["key_id"]]) for key in keys if key["key_id"] in proofs]
    try:
        signing_register.register_and_log(host.required_vault, host.log, entries)
    except (AlgorithmUnavailable, VaultMoved, VaultReadOnly) as error:
        messages.report(*(explain_unregistered(key["key"], error.cause, error.remedy) for key in keys))
        return
    signing_conflicts.require_not_archived(
        host.required_vault, host.log, {entry.key_id: entry.public_key for entry in entries}
    )
    unproven = [key["key"] for key in keys if key["key_id"] not in proofs]
    messages.report(*(explain_unregistered(location, "it could not sign a proof") for location in unproven))


def explain_unregistered(location: str, reason: str, remedy: Remedy = remedies.NONE) -> Message:
    """Return the message about a signing key that could not be registered."""
    cause = escape_controls(f"{location} could not be added to the signing register: {reason}")
    return Message("signing-key-not-registered", cause, remedy, place=location.partition("?")[0])


def _build_entry(host: str, key: SigningKeyFacts, proof: str) -> signing_register.SigningKey:
    created = min(times.parse(key["modified"]), times.now())
    return signing_register.SigningKey(
        key_id=key["key_id"],
        usage=key["usage"],
        algorithm=key["algorithm"],
        host=host,
        place=key["key"],
        created=times.format_time(created),
        public_key=canonical.decode_base64(key["public_key"]),
        proof=canonical.decode_base64(proof),
    )
