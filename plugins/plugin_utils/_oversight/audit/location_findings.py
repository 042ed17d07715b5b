# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the audit does with each state of a location: it reports unreadable keys, lost keys and gaps in the search."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from ....module_utils._base.formats import age_locations
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.keys.identity import KEY_ID_BY_HAND
from ....module_utils._pki.usage.directory_certificates import NOT_A_DIRECTORY
from ....module_utils._protocol.private_key_info import AGE, AGE_EMBEDDED, EXPORT, TSS2
from ..._certificates import absent_cas
from ..._state.ledger import differences, holdings, location_notes
from ..._state.ledger.differences import Cause, Difference, Presence
from ..._state.ledger.replaced_keys import ReplacedKeys
from ..._state.vault.contract import Vault
from ..host_survey.survey import AbsentKey, Extent, HostSurvey, IdentifiedKey, UnreadableKey, reject_unknown
from ..status import key_differences, key_sightings
from . import finding_kinds, finding_steps, kept_files
from .fleet_facts import Finding, ObservedVault

_MISSING_DIRECTORY_SEVERITY = "medium"
_MOVED_KEY_SEVERITY = "medium"
#: The names of the options of private_key_info that can stop a search early.
_SEARCH_LIMIT = re.compile(r"search\.max_(?:files|seconds|results)")
#: The errors about a wrong value in one of the role's variables (audit_variables.py, and the action private_key_info).
_WRONG_VARIABLE = re.compile(r"^keyops_\w+ must be |\bkeyops_audit_search\b")
_UNREACHED = (
    "Attach its token and correct its item, or run the audit as a user who may enter its directory. If the token is "
    "broken, replace it and run apply, which reports the key as lost."
)
_AGE_UNREADABLE = finding_steps.build_remedy(
    "Repair it if it is damaged. Only X25519 identities can be archived: encrypt its data to one of those too, and "
    "accept this finding.",
    finding_steps.ACCEPT,
)
#: By container, the remedy for a key without a key ID.
_UNREADABLE = {
    AGE: _AGE_UNREADABLE,
    AGE_EMBEDDED: _AGE_UNREADABLE,
    TSS2: finding_steps.build_remedy(
        "If the program that uses it still works, accept this finding.", finding_steps.ACCEPT
    ),
}
_REFUSED = finding_steps.build_remedy(
    "Follow the advice in the details. Until then, the key cannot be archived, or matched with certificates and other "
    "keys. If it must stay on this host, accept this finding.",
    finding_steps.ACCEPT,
)
_UNSUPPORTED = finding_steps.build_remedy(
    "Follow the advice in the details. Until then, the key cannot be archived, or matched with certificates and other "
    f"keys. Check that it is not a copy of a managed or stolen key: {KEY_ID_BY_HAND}. If it is no such copy, keep the "
    "file, and accept this finding.",
    finding_steps.ACCEPT,
)


def evaluate(hosts: Sequence[HostSurvey], vault: ObservedVault | None, inventory: Sequence[str]) -> Iterator[Finding]:
    """Yield the findings that follow from the state of each location.

    1. Report what is unreadable or was not searched on each host.
    2. Report the recorded keys that the hosts lack.

    Args:
        inventory: The inventory sources, for the ``-i`` options of the command that recovers a lost key.
    """
    existing_key_ids: set[str | None] = set()
    for host in hosts:
        existing_key_ids.update(key.key_id for key in host.keys)

    for host in hosts:
        yield from _evaluate_host(host, existing_key_ids, vault)  # 1
    if vault and vault.differences:
        yield from _report_differences(hosts, existing_key_ids, vault, inventory)  # 2


def _report_not_audited(host: HostSurvey, reason: str) -> Finding:
    if reason != host.unreadable_lists:
        remedy = finding_kinds.CORRECT_VARIABLE if _WRONG_VARIABLE.search(reason) else Remedy()
        return Finding(finding_kinds.HOST_NOT_AUDITED, host.name, detail=reason, remedy=remedy)
    detail = f"some keys were not audited: {reason}"
    advice = "Correct the list, and run the audit again."
    return Finding(finding_kinds.HOST_NOT_AUDITED, host.name, detail=detail, subject="lists", remedy=advice)


def _evaluate_host(
    host: HostSurvey, existing_key_ids: Collection[str | None], vault: ObservedVault | None
) -> Iterator[Finding]:
    """Yield the findings about one host's locations. ``existing_key_ids`` has the keys of all audited hosts."""
    unreached: list[str] = []
    skipped: dict[str, list[str]] = {}
    for location in host.locations:
        if isinstance(location, IdentifiedKey):
            continue  # the rules about keys apply, in the other files of this directory
        elif isinstance(location, UnreadableKey):
            if location.kept_as != EXPORT:  # Only the key's owner has the password of an exported file.
                yield _report_unreadable(location)
        elif isinstance(location, AbsentKey):
            continue  # add_differences has compared it with the vault
        elif location.extent is Extent.HOST:
            yield _report_not_audited(host, location.reason)
        elif location.extent is Extent.BEYOND_LIMIT:
            yield _report_limit(host)
        elif location.extent is Extent.NAMED_KEY:
            if not location.is_store_present:
                unreached.append(location.path)
            skipped.setdefault(location.path, []).append(location.reason)
        elif location.extent is Extent.SKIPPED:
            if location.path:  # the host's entry in the report lists the others
                skipped.setdefault(location.path, []).append(location.reason)
        else:
            reject_unknown(location.extent)

    unchecked = _find_unchecked(host, unreached, existing_key_ids, vault) if vault and unreached else set()
    for path, reasons in skipped.items():
        yield _report_skipped(host, path, reasons, location_notes.normalize(path) in unchecked)


def add_differences(
    vault: Vault,
    observed: ObservedVault,
    hosts: Sequence[HostSurvey],
    is_offline: Callable[[str, str], bool],
    inventory_hosts: Collection[str],
) -> ObservedVault:
    """Return the vault's facts with the recorded keys that the audited hosts lack."""
    present = {host.name: _describe_presence(host, [key.path for key in host.absent]) for host in hosts}
    incomplete = {name for name, presence in present.items() if presence.absent}
    recovered = key_sightings.find_recovered(vault, incomplete, observed.events)
    found = differences.compare(vault, present, observed.expected_keys, recovered)
    # Asked last, because it reads the issuers of the whole inventory.
    found = [key for key in found if key.is_noted or not is_offline(key.host, key.location)]
    found += key_differences.find_replaced_hosts(vault, observed.survey, observed.events, {*inventory_hosts, *present})

    held = {(host.name, key.key_id) for host in hosts for key in host.keys}
    lacking = [key for key in found if key.cause is Cause.MISSING or (key.host, key.key_id) not in held]
    audited = tuple(key for key in lacking if key.host in present)
    moved_keys = _find_moved_keys(vault, audited, hosts, observed.replacements)
    return replace(observed, differences=audited, moved_keys=moved_keys)


def _find_moved_keys(
    vault: Vault, found: Sequence[Difference], hosts: Sequence[HostSurvey], replacements: ReplacedKeys
) -> dict[Difference, str]:
    """Return, for missing keys, another host that declares and has the key, or the key to which it has rotated."""
    missing = [difference for difference in found if difference.cause is Cause.MISSING]
    if not missing:
        return {}
    moved_keys: dict[Difference, str] = {}
    for host in hosts:
        key_ids = {key.key_id for key in host.keys if kept_files.is_in_use(key) and not key.declared.is_absent}
        for difference in missing:
            key_id = difference.key_id
            if key_id not in key_ids and replacements.includes(host.name, key_id):
                key_id = holdings.follow_rotations(vault, host.name, key_id)
            if key_id in key_ids and host.name != difference.host:
                moved_keys.setdefault(difference, host.name)
    return moved_keys


def _describe_presence(host: HostSurvey, absent: Sequence[str]) -> Presence:
    found = {key.path: key.key_id or "" for key in host.keys if key.is_named}
    # An application may prune or overwrite the keys that a pattern matches.
    identity_files: dict[str, set[str]] = {
        key.path: set() for key in host.keys if key.declared and key.container == AGE and not key.is_match
    }
    for key_ids in identity_files.values():
        key_ids.update(key.key_id for key in host.keys if key.key_id)
    return Presence(found, absent, identity_files)


def _report_unreadable(key: UnreadableKey) -> Finding:
    detail = key.error or "its public key cannot be read without a passphrase"
    remedy = _UNSUPPORTED if key.is_unsupported else _UNREADABLE.get(key.container or "", "")
    if key.needs_library and not key.is_unsupported:
        remedy = _REFUSED
    return Finding(finding_kinds.KEY_UNREADABLE, key.host, key.location, detail=detail, remedy=remedy)


def _report_limit(host: HostSurvey) -> Finding:
    limits = ", ".join(_list_exceeded_limits(host.not_looked_at)) or "a limit"
    detail = f"the search ended early, because of {limits}"
    # The files beyond the limit are as unknown as those of a host that was not audited.
    severity = finding_kinds.HOST_NOT_AUDITED.severity
    return Finding(finding_kinds.PLACE_NOT_AUDITED, host.name, detail=detail, severity=severity)


def _list_exceeded_limits(not_looked_at: Iterable[str]) -> list[str]:
    """Return the names of the limit options that cut short a host's search for key files, without duplicates.

    ``not_looked_at`` has the host's messages about what it skipped.
    """
    limits = []
    for sentence in not_looked_at:
        for limit in _SEARCH_LIMIT.findall(sentence):
            if limit not in limits:
                limits.append(limit)
    return limits


def _report_skipped(host: HostSurvey, path: str, reasons: Sequence[str], hides_archived_key: bool) -> Finding:
    # A missing directory is more serious, because the operator asked for it to be searched. The host (host_search.py)
    # writes this reason from the same constant, so the two sides cannot drift apart.
    severity = _MISSING_DIRECTORY_SEVERITY if NOT_A_DIRECTORY in reasons else ""
    detail = "; ".join(dict.fromkeys(reasons))
    if hides_archived_key:
        detail += "; so it is unknown whether the archived key is still there"
        return Finding(
            finding_kinds.PLACE_NOT_AUDITED, host.name, path, detail=detail, severity="high", remedy=_UNREACHED
        )
    remedy = finding_kinds.CORRECT_PATH if NOT_A_DIRECTORY in reasons else ""
    return Finding(finding_kinds.PLACE_NOT_AUDITED, host.name, path, detail=detail, severity=severity, remedy=remedy)


def _find_unchecked(
    host: HostSurvey, unreached: Sequence[str], existing_key_ids: Collection[str | None], vault: ObservedVault
) -> set[str]:
    """Return, normalized, the unreached locations whose archived key was not seen elsewhere in the fleet."""
    presence = replace(_describe_presence(host, unreached), identity_files={})
    unseen = differences.find_missing_archived(presence, vault.expected_keys.get(host.name, {}))
    locations = [location for location, key_id in unseen.items() if key_id not in existing_key_ids]
    return {location_notes.normalize(age_locations.get_file(location)) for location in locations}


def _report_differences(
    hosts: Sequence[HostSurvey],
    existing_key_ids: Collection[str | None],
    vault: ObservedVault,
    inventory: Sequence[str],
) -> Iterator[Finding]:
    """Yield a finding for each recorded key that its location lacks."""
    absent_ca_keys: set[tuple[str, str]] = set()
    for host in hosts:
        ca_keys = [key for key in host.absent if key.declared.usage == "certificate_signing"]
        absent_ca_keys.update((host.name, key.path) for key in ca_keys)

    for difference in vault.differences:
        finding = _report_difference(difference, existing_key_ids, vault, inventory)
        other_host = vault.moved_keys.get(difference)
        if finding.kind is not finding_kinds.KEY_MISSING:
            yield finding
        elif other_host:
            detail = f"{finding.detail}, but {other_host} declares and has it or its successor"
            remedy = "In a failover cluster, nothing is needed. Otherwise: " + finding.remedy
            yield replace(finding, detail=detail, severity=_MOVED_KEY_SEVERITY, remedy=remedy)
        elif (difference.host, difference.location) in absent_ca_keys:
            yield replace(finding, remedy=f"{absent_cas.OPTION_HINT}. " + finding.remedy)
        else:
            yield finding


def _report_difference(
    difference: Difference, existing_key_ids: Collection[str | None], vault: ObservedVault, inventory: Sequence[str]
) -> Finding:
    key_id = difference.key_id
    if difference.cause is Cause.HOST_REPLACED:
        kind = finding_kinds.KEY_OF_REPLACED_HOST
    elif (difference.is_noted or key_id in vault.records) and key_id not in existing_key_ids:
        kind = finding_kinds.KEY_LOST
    else:
        kind = finding_kinds.KEY_MISSING
    text = key_differences.explain(difference, vault.survey, vault.departed, inventory)
    return Finding(kind, difference.host, difference.location, key_id, text.detail, remedy=text.build_remedy())
