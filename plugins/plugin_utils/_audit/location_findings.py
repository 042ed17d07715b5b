# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the audit does with each state of a location: it reports unreadable keys, lost keys and gaps in the search."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import KEY_ID_BY_HAND
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import (
    AGE,
    AGE_EMBEDDED,
    EXPORT,
    TSS2,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import spellings
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.directory_certificates import NOT_A_DIRECTORY
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.lost_keys import (
    build_request_command,
    get_last_owner,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import Finding, ObservedVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._host_survey.survey import (
    AbsentKey,
    Extent,
    HostSurvey,
    IdentifiedKey,
    UnreadableKey,
    reject_unknown,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import location_notes

_MISSING_DIRECTORY_SEVERITY = "medium"
#: The names of the options of private_key_info that can stop a search early.
_SEARCH_LIMIT = re.compile(r"search\.max_(?:files|seconds|results)")
_UNREACHED = (
    "Attach its token and correct its item, or run the audit as a user who may enter its directory. If the token is "
    "broken, replace it and run provision, which reports the key as lost."
)
_AGE_UNREADABLE = (
    "Repair it if it is damaged. Only X25519 identities can be archived: encrypt its data to one of those too, and "
    "accept this finding."
)
#: By container, the remedy for a key without a key ID.
_UNREADABLE = {
    AGE: _AGE_UNREADABLE,
    AGE_EMBEDDED: _AGE_UNREADABLE,
    TSS2: "If the program that uses it still works, accept this finding.",
}
_UNSUPPORTED = (
    "Follow the advice in the details. Until then, the key cannot be archived, or matched with certificates and other "
    f"keys. Check that it is not a copy of a managed or stolen key: {KEY_ID_BY_HAND}. If it is no such copy, keep the "
    "file, and accept this finding."
)


def evaluate(hosts: Sequence[HostSurvey], vault: ObservedVault | None, inventory: Sequence[str]) -> Iterator[Finding]:
    """Yield the findings that follow from the state of each location.

    Args:
        inventory: The inventory sources, for the ``-i`` options of the command that recovers a lost key.
    """
    existing_key_ids: set[str | None] = set()
    for host in hosts:
        existing_key_ids.update(key.key_id for key in host.keys)

    for host in hosts:
        absent: list[str] = []
        unreached: list[str] = []
        skipped: dict[str, list[str]] = {}
        for location in host.locations:
            if isinstance(location, IdentifiedKey):
                continue  # the rules about keys apply, in the other files of this directory
            elif isinstance(location, UnreadableKey):
                if location.kept_as != EXPORT:  # Only the key's owner has the password of an exported file.
                    yield _report_unreadable(location)
            elif isinstance(location, AbsentKey):
                absent.append(location.path)
            elif location.extent is Extent.HOST:
                yield Finding(finding_kinds.HOST_NOT_AUDITED, host.name, detail=location.reason)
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

        unseen = _find_unseen_keys(host, [*absent, *unreached], existing_key_ids, vault) if vault else {}
        unchecked_paths = {path for path in unreached if path in unseen or _select_identities(unseen, [path])}
        for path, reasons in skipped.items():
            yield _report_skipped(host, path, reasons, path in unchecked_paths)
        unchecked = {*unchecked_paths, *_select_identities(unseen, unchecked_paths)}
        for path, key_id in unseen.items():
            if vault and path not in unchecked:
                yield _report_lost_key(host, path, key_id, vault, inventory)


def _report_unreadable(key: UnreadableKey) -> Finding:
    detail = key.error or "its public key cannot be read without a passphrase"
    remedy = _UNSUPPORTED if key.is_unsupported else _UNREADABLE.get(key.container or "", "")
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
    return Finding(finding_kinds.PLACE_NOT_AUDITED, host.name, path, detail=detail, severity=severity)


def _find_unseen_keys(
    host: HostSurvey, unseen: Sequence[str], existing_key_ids: Collection[str | None], vault: ObservedVault
) -> dict[str, str]:
    """Return, by location, the ID of each archived key that was seen neither there nor elsewhere in the fleet."""
    expected_keys = vault.expected_keys.get(host.name, {})
    noted_at = spellings.match([*unseen, *(key.path for key in host.keys if key.is_named)], expected_keys)
    key_ids = {location: expected_keys[noted_at[location]] for location in unseen if location in noted_at}

    # The vault stores a location for each identity in an age file, and one may be missing from a file that exists.
    identity_files = [key.path for key in host.keys if key.declared and key.container == AGE]
    key_ids.update(_select_identities(expected_keys, [*identity_files, *unseen]))
    return {location: key_id for location, key_id in key_ids.items() if key_id not in existing_key_ids}


def _select_identities(key_ids: Mapping[str, str], paths: Iterable[str]) -> dict[str, str]:
    """Return those of the key IDs, by location, that are age identities in these files."""
    return age_locations.select(key_ids, set(map(location_notes.normalize, paths)))


def _report_lost_key(
    host: HostSurvey, location: str, key_id: str, vault: ObservedVault, inventory: Sequence[str]
) -> Finding:
    on_date = ""
    revisions = vault.records.get(key_id)
    if revisions:
        on_date = " on " + revisions[0].created[:10]
    detail = f"the key was archived{on_date} and is now missing from the host"
    command = build_request_command(inventory, host.name, [location])
    remedy = f"Do not generate a replacement. Request its recovery before it is needed: {command}"
    if revisions and key_id in vault.departed:
        command = build_request_command(inventory, host.name, [location], get_last_owner(revisions, host.name))
        remedy = (
            "Its owner has left, so remove its item from keyops_keys; for the host's next user, set lost: replace "
            f"instead, and run provision. Only if the host may still have this key, request it with: {command}"
        )
    assessed = vault.survey.keys.get(key_id)
    if assessed and assessed.is_written_off:
        remedy = "Its archive is written off. Unless a backup has the file, remove its item from keyops_keys."
    return Finding(finding_kinds.KEY_LOST, host.name, location, key_id, detail, remedy=remedy)
