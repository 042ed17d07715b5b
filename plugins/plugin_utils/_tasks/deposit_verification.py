# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify a deposit on the escrow agency's own machine, without the owner's vault, and sign a receipt for it.

1. The manifest's signature verifies with the certificate that the owner has handed over in person.
2. The objects match the manifest's digest, and every key has its sealed key and all shares of the group.
"""

from __future__ import annotations

import os

from ...module_utils._base.errors import DigestMismatch, FormatError, ObjectNotFound, OptionError
from ...module_utils._base.formats import paths, times
from ...module_utils._base.formats.record import Record
from ...module_utils._base.fs import safe_files
from ...module_utils._base.remedies import offer
from ...module_utils._custody.sealing.agent_certificate import read_certificate
from ...module_utils._lifecycle.key_access.key_files import read_private_key
from ...module_utils._pki.statements.deposit_statement import DepositReceipt, Manifest
from ...module_utils._protocol import deposit_verification as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.escrow import deposits
from .._state.ledger import current_revisions, records


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Verify an escrow deposit (a copy of a key archive for a third party), and write a signed receipt for it.

    The option ``vault`` names the deposit.
    """
    certificate = parse_signer_certificate(task.params["depositor_certificate"], "depositor_certificate")
    envelope = task.vault.read([paths.MANIFEST]).get(paths.MANIFEST)
    if envelope is None:
        raise ObjectNotFound(
            "vault: this is not a deposit; it has no manifest. Have the owner write it with escrow_deposit"
        )

    manifest = Manifest.verify(envelope, certificate)  # 1
    if deposits.compute_digest(task.vault) != (manifest.objects, manifest.digest):  # 2
        raise DigestMismatch(
            "vault: the deposit does not match its manifest: something was changed, added or lost in transit. Have "
            "the owner send it again"
        )
    owners = _check_keys(task, manifest)

    changed = _write_receipt(task, manifest)
    return {
        "changed": changed,
        "group": manifest.group,
        "created": manifest.created,
        "key_count": manifest.keys,
        "digest": manifest.digest,
        "key_owners": sorted(owners),
    }


def parse_signer_certificate(pem: str, option: str) -> bytes:
    """Convert the PEM certificate of the signer of an escrow deposit or its receipt to DER.

    It may have expired, because deposits (copies of a key archive for a third party) outlive certificates. ``option``
    is the option's name, for the error message.

    Raises:
        OptionError: The value is not a valid certificate.
    """
    try:
        return read_certificate(pem, option, None)
    except FormatError as error:
        raise OptionError(str(error)) from error


def _check_keys(task: ControllerTask[protocol.Options], manifest: Manifest) -> set[str]:
    """Check that an escrow agency's copy of the key archive is complete, and return the owners of its keys.

    Every key needs its encrypted private key, and the secret shares of the recovery group that the manifest names.

    Raises:
        ObjectNotFound: A key could not be recovered from this copy.
    """
    owners: set[str] = set()
    for _valid, present in current_revisions.iterate_valid_and_current(task.vault):
        for key_id, revisions in present.items():
            group_revisions = []
            for revision in revisions:
                if any(group.name == manifest.group for group in revision.groups):
                    group_revisions.append(revision)

            if not group_revisions or len(records.list_intact(task.vault, group_revisions)) != len(group_revisions):
                raise ObjectNotFound(
                    f"key {key_id[:16]}... is incomplete in this deposit; have the owner write a new deposit"
                )
            owners.update(revision.key_owner for revision in group_revisions if isinstance(revision, Record))
    return owners


def _write_receipt(task: ControllerTask[protocol.Options], manifest: Manifest) -> bool:
    """Write the escrow agency's signed receipt for a copy of the key archive, except in check mode.

    Return False if the file in the option ``receipt`` already is the receipt for this manifest, and otherwise True.

    Raises:
        OptionError: The path is relative, or another file exists there.
    """
    dest = task.params["receipt"]
    if not os.path.isabs(dest):
        raise OptionError("receipt: is not an absolute path")
    signing_key = read_private_key(task.params["signing_key"], task.params["signing_key_passphrase"], "signing_key")

    existing = safe_files.read_existing(dest, 1024 * 1024)
    if existing:
        for earlier in DepositReceipt.iter_unverified([existing.content]):
            if earlier.digest == manifest.digest and earlier.deposited == manifest.created:
                return False
        remedy = offer("choose another path", "correct")
        raise OptionError(f"receipt: {dest} exists and is not the receipt for this deposit", remedy)

    if not task.check_mode:
        now = times.format_time(times.now())
        receipt = DepositReceipt(manifest.group, now, manifest.created, manifest.keys, manifest.digest)
        safe_files.replace_all([safe_files.NewFile(dest, receipt.sign(signing_key), mode=0o644)])
    return True
