# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Maintain the issuers of a host's or people's keys: renew their CRLs, and warn before they expire."""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._pki.ca.ca_records import Records
from ....module_utils._protocol.common import ErrorRow
from ..._certificates import engine_dates
from ..._certificates.ca_lineages import Subject
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import CrlContext, Issuer
from ..._state.ledger.entries import observed_cas
from ..._state.vault.contract import Vault

IssuerOption = Mapping[str, Any]


@dataclass
class Upkeep:
    """What is known about the issuers, and what was done.

    Attributes:
        not_after: By key reference, the earliest expiry in the chain of the key's issuer, if it is known.
        records: By key reference, the records of the key's issuer, if the controller has them.
        subjects: By key reference, the subject of the key's issuer, if the controller has its certificate.
        renewed_crls: The paths of the CRLs that were renewed, or would be.
        errors: By the CA's certificate, why its CRL could not be renewed.
        needs_task: Whether a CA is on a token or another host, where only a task can renew its CRL.
    """

    not_after: dict[str, datetime.datetime | None] = field(default_factory=dict)
    records: dict[str, Records] = field(default_factory=dict)
    subjects: dict[str, Subject] = field(default_factory=dict)
    advice: list[Message] = field(default_factory=list)
    renewed_crls: list[str] = field(default_factory=list)
    errors: dict[str, ErrorRow] = field(default_factory=dict)
    needs_task: bool = False

    def describe_renewals(self, check_mode: bool) -> list[str]:
        """Return a line for each renewed CRL."""
        verb = "would be" if check_mode else "was"
        return [escape_controls(f"The CRL {path} {verb} renewed.") for path in self.renewed_crls]


def inspect(issuers_by_key: Mapping[str, IssuerOption], playbook_dir: str, now: datetime.datetime) -> Upkeep:
    """Find when each issuer's own chain expires."""
    upkeep = Upkeep()
    for issuer, keys in _group_keys(issuers_by_key):
        status = issuer.inspect(playbook_dir, now)
        upkeep.advice += status.advice
        upkeep.not_after.update(dict.fromkeys(keys, status.not_after))
        if status.records:
            upkeep.records.update(dict.fromkeys(keys, status.records))
        if status.subject:
            upkeep.subjects.update(dict.fromkeys(keys, status.subject))
    return upkeep


def renew_crls(
    upkeep: Upkeep,
    issuers_by_key: Mapping[str, IssuerOption],
    vault: Vault | None,
    playbook_dir: str,
    check_mode: bool,
    scope: str = "",
) -> None:
    """Renew the CRLs that are due, and add the outcome to ``upkeep``. ``scope`` is as in ``CrlContext``."""
    context = CrlContext(vault, playbook_dir, check_mode, scope)
    for issuer, _keys in _group_keys(issuers_by_key):
        if issuer.needs_crl_task():
            upkeep.needs_task = True
            continue
        try:
            upkeep.renewed_crls += issuer.renew_crl(context)
        except KeyopsError as error:
            upkeep.errors[str(issuer.settings["certificate"])] = error.build_row()


def record_dates(issuers_by_key: Mapping[str, IssuerOption | None], vault: Vault | None, playbook_dir: str) -> None:
    """Record for the status the dates of the CAs on the controller and the mounts of PKI engines."""
    configured = {key: issuer for key, issuer in issuers_by_key.items() if issuer}
    mounts = set()
    for issuer, _keys in _group_keys(configured):
        observed_cas.record(vault, issuer.read_dates(playbook_dir))
        mount = issuer.get_mount()
        if mount:
            mounts.add(mount)
    engine_dates.record_mounts(vault, mounts)


def _group_keys(issuers_by_key: Mapping[str, IssuerOption]) -> list[tuple[Issuer, list[str]]]:
    """Return each distinct issuer with its keys."""
    groups: list[tuple[IssuerOption, list[str]]] = []
    for key, issuer in issuers_by_key.items():
        keys = next((keys for other, keys in groups if other == issuer), None)
        if keys is None:
            groups.append((issuer, [key]))
        else:
            keys.append(key)
    return [(registry.load(option), keys) for option, keys in groups]
