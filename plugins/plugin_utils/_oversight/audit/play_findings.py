# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Adapt the findings about the keys of a team's own plays, and about unmanaged keys. The audit has no item for them.

The remedy becomes the command for that play. A finding that only the missing item has caused is dropped, and so is
that of an unmanaged key's age. A description is an unsigned note, so it never drops a finding of a key's permissions,
copies or archive.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.remedies import Remedy
from ..._state.ledger import key_managers
from ..._state.ledger.key_managers import Coverage, KeyManagers, Manager
from ..._state.vault.contract import Vault
from ..host_survey.survey import HostSurvey, ObservedKey, UnreadableKey
from . import finding_kinds as kinds
from . import finding_steps
from .fleet_facts import Finding, ObservedVault

_ACCEPT_UNARCHIVED = finding_steps.build_remedy(
    " If its item has archive: false, accept this finding.", finding_steps.ACCEPT
)
#: By kind, what the key's play does about it.
_EFFECTS = {
    kinds.NOT_ARCHIVED: "archives it",
    kinds.KEY_BANNED: "replaces it",
    kinds.UNDECLARED_KEY_LOST: "prints how to request it",
    kinds.UNDECLARED_CERTIFICATE_EXPIRED: "renews the certificate",
    kinds.UNDECLARED_CRL_DUE: "renews the CRL",
}
#: The kinds that a healthy key has if its item is unknown.
_OF_UNKNOWN_ITEMS = (
    kinds.UNKNOWN_USAGE,
    kinds.CERTIFICATE_WITHOUT_KEY,
    kinds.KEY_WITHOUT_CERTIFICATE,
    kinds.KEY_UNREADABLE,
)


def adapt(
    vault: Vault,
    observed: ObservedVault,
    findings: Sequence[Finding],
    hosts: Sequence[HostSurvey],
    declared: Mapping[str, Collection[Coverage]],
    inventory: Sequence[str],
) -> Iterator[Finding]:
    """Yield the findings that remain. ``declared`` has the locations of each host's items, if all are known."""
    adaptable = {*_EFFECTS, *_OF_UNKNOWN_ITEMS, kinds.CRYPTOPERIOD_OVER}
    names = {finding.host for finding in findings if finding.kind in adaptable}.intersection(declared)
    by_host = key_managers.read_all(vault, {name: declared[name] for name in names}) if names else {}
    with_plays = {host.name: host for host in hosts if host.name in by_host and by_host[host.name].list_unlisted()}
    keys = {(host.name, key.location): key for host in with_plays.values() for key in host.keys}

    for finding in findings:
        if finding.host not in with_plays or finding.kind not in adaptable:
            yield finding
            continue
        managers = by_host[finding.host]
        key = keys.get((finding.host, finding.location))
        manager = managers.find(key.path if key else finding.location)
        if finding.kind is kinds.CERTIFICATE_WITHOUT_KEY:
            if not _has_unsearched_key(finding.location, with_plays[finding.host], managers):
                yield finding
        elif finding.kind is kinds.CRYPTOPERIOD_OVER:
            if not manager.is_unmanaged:
                yield finding
        elif finding.kind in _EFFECTS:
            yield replace(finding, remedy=_advise(finding, manager, inventory)) if manager.is_play else finding
        elif key is None or not _is_as_described(finding, key, manager, observed):
            yield finding


def _advise(finding: Finding, manager: Manager, inventory: Sequence[str]) -> Remedy | str:
    is_unarchived = finding.kind is kinds.NOT_ARCHIVED
    if is_unarchived and not (isinstance(finding.remedy, Remedy) and finding_steps.ADD_ITEM in finding.remedy.steps):
        return finding.remedy  # no item would let the key be archived
    variables = {"keyops_apply_recover": "true"} if finding.kind is kinds.UNDECLARED_KEY_LOST else {}
    remedy = manager.offer_play(inventory, **variables) + f" (its play, which {_EFFECTS[finding.kind]})."
    return remedy + _ACCEPT_UNARCHIVED if is_unarchived else remedy


def _is_as_described(finding: Finding, key: ObservedKey, manager: Manager, observed: ObservedVault) -> bool:
    """Return whether the key's item explains a finding of one of ``_OF_UNKNOWN_ITEMS``."""
    description = manager.description
    if description is None or not (manager.is_play or manager.is_unmanaged):
        return False
    if finding.kind is kinds.UNKNOWN_USAGE:
        return key.key_id in observed.registered
    if finding.kind is kinds.KEY_UNREADABLE:
        return description.is_encrypted and isinstance(key, UnreadableKey) and key.needs_passphrase
    return "certificate" not in description.files


def _has_unsearched_key(certificate: str, host: HostSurvey, managers: KeyManagers) -> bool:
    """Return whether a certificate's file is that of a play's key, which is not gone but was not read."""
    identified = {key.path for key in host.keys if key.key_id}
    for description in managers.list_unlisted():
        if certificate in description.files.values() and description.key not in identified:
            return host.noted_files.get(description.key) is not False
    return False
