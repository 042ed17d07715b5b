# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Raise the alarm for a key that is both archived and in the signing register, whichever was written last."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils._base.errors import SigningRegisterRefused
from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record
from ....module_utils._base.remedies import Remedy, list_steps, offer
from ....module_utils._pki.keys import curve25519
from ..log.task_log import TaskLog
from ..vault.contract import Vault
from . import alarms, records, signing_register
from .entries import freezes


def require_not_archived(vault: Vault, log: TaskLog, signing_keys: Mapping[str, bytes]) -> None:
    """Raise the alarm if the vault has the secret of one of these signing keys, given as DER public keys by key ID.

    Every writer of the signing register calls this afterwards.
    """
    # The secret of an Ed25519 key can only have been archived as an X25519 key.
    key_ids = {curve25519.find_converted_id(public_key) or key_id for key_id, public_key in signing_keys.items()}
    # An object that is not a valid record proves nothing: an attacker may have stored it to occupy the path.
    revisions = records.read_valid(vault, sorted(key_ids))
    archived = [valid[0] for valid in revisions.values() if valid]
    if archived:
        raise_alarm(vault, log, archived)


def require_not_registered(vault: Vault, log: TaskLog, written: Mapping[str, Record]) -> None:
    """Raise the alarm if the signing register covers the key of one of these new records, given by key ID."""
    public_keys = {key_id: revision.public_key for key_id, revision in written.items()}
    conflicts = signing_register.find_covering(vault, public_keys)
    if conflicts:
        raise_alarm(vault, log, [written[key_id] for key_id in conflicts])


def record_alarm(vault: Vault, log: TaskLog, archived: Sequence[Record]) -> None:
    """Do what ``raise_alarm`` does, without failing."""
    if log.check_mode:
        return
    reason = "archived, and registered as a signing key"
    key_ids = sorted(revision.key_id for revision in archived)
    for revision in archived:
        entry_ids = signing_register.list_covering_ids(revision.key_id, revision.public_key)
        for entry_id in sorted(signing_register.find_proven(vault, entry_ids)):
            evidence = [paths.signing_key(entry_id), paths.record(revision.key_id, 1)]
            freezes.freeze(vault, revision.key_id, reason, evidence)
    log.write("freeze", "alarm", [(key_id, reason) for key_id in key_ids])
    alarms.add(vault, dict.fromkeys(key_ids, reason))


def raise_alarm(vault: Vault, log: TaskLog, archived: Sequence[Record]) -> None:
    """Log and store a security alert that these archived keys are also in the vault's list of signing keys, and fail.

    A key's recovery is also blocked (frozen) if its entry in that list has a valid proof of possession. In check mode,
    nothing is written.

    Raises:
        SigningRegisterRefused: Always.
    """
    record_alarm(vault, log, archived)

    key_ids = sorted(revision.key_id for revision in archived)
    text = "generate a new key"
    steps = list_steps(offer(text, "replace_key", key_id=key_id) for key_id in key_ids)
    conversion = ""
    if any(revision.algorithm == "x25519" for revision in archived):
        conversion = ". An X25519 key has the secret of the Ed25519 key from which it was converted: replace both"
    raise SigningRegisterRefused(
        f"ALARM: the vault holds an archive of {', '.join(key_ids)}, which is registered as a signing key. It is "
        f"frozen if the key itself signed that registration. Its signatures can no longer be trusted{conversion}",
        Remedy(f"Revoke its certificates and {text}", tuple(steps)),
    )
