# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys are retired with a host, so that its retirement revokes their certificates and no others.

A host has proven possession of every key that it generated or imported, but an enrolment station or an import host has
held other people's keys. A key outlives the host if it was exported, was imported from a PKCS#12 file, was removed from
the host before the retirement, or is also on a host in service. A host that the inventory lacks counts as in service
until it is retired, because it may have been renamed, or belong to another inventory.
A CA's key that has vanished from a host may have been moved, so it outlives the host too.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.hsm_keys import SharedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import ca_notes, host_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    host_states,
    key_notes,
    location_notes,
    signing_register,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: The action under which a retirement is logged.
ACTION = "retire_host"
_PAGE_SIZE = 200


@dataclass(frozen=True)
class RetiringHost:
    """A host that is being retired.

    Attributes:
        proven: The IDs of the keys whose possession the host has ever proven.
        present: The IDs of the keys that the retirement removes from the host.
        others: The other hosts of the inventory.
        leaving: The hosts that count as retired, although the vault may not record that yet.
        on_shared_hsms: The keys that count as proven by any host that shares them (shared_hsm_keys.py).
        is_searched: Whether the host still exists, so that ``present`` has all its keys.
    """

    name: str
    proven: Collection[str]
    present: Collection[str]
    others: Collection[str]
    leaving: Collection[str]
    on_shared_hsms: Mapping[str, SharedKey] = field(default_factory=dict)
    is_searched: bool = False


@dataclass(frozen=True)
class EndingKeys:
    """The keys of a retiring host.

    Attributes:
        ending: The IDs of the keys that are retired with the host.
        outliving: By key ID, the reason why each other key stays in use.
    """

    ending: frozenset[str]
    outliving: Mapping[str, str]


def format_event_prefix(host: str, state: str) -> str:
    """Return the start of the log message that a host has a new state, such as ``host web1 is retired: ``."""
    return f"host {host} is {state}: "


def classify(vault: Vault, survey: Survey, host: RetiringHost) -> EndingKeys:
    """Divide the keys of a host that is being decommissioned into those that end with it and those that stay in use.

    A key stays in use if, for example, it was exported or other hosts have it. ``survey`` describes all archived keys.
    """
    certificates = key_notes.read_certificates(vault, (), host.name)
    certified = {certificate.key_id for certificate in certificates}
    own = {*host.proven, *host.on_shared_hsms}
    claimed = certified - own

    # The host that proved possession of a shared key may have been retired first.
    provers = signing_register.read_hosts(vault, claimed)
    states = host_states.read_all(vault, provers.values())
    retired = {name for name, known in states.items() if known.state == host_states.RETIRED}
    retired.update(host.leaving)
    inherited = {key_id for key_id, prover in provers.items() if prover in retired}
    key_ids = own | inherited

    replaced = {(note["key_id"], note["host"]) for note in key_notes.read_replacements(vault, key_ids)}
    used_on_host = set(host.present)
    for key_id, host_name in replaced:
        if host_name == host.name:
            used_on_host.add(key_id)

    exported, removed, destroyed = _find_exported_and_removed(vault, host.name)
    vanished = key_ids.difference(host.present, destroyed) if host.is_searched else set()
    vanished_cas = {known.key_id for known in certificates if known.key_id in vanished and ca_notes.is_ca(known.der)}
    imported = _find_imported(vault, survey, host.name, key_ids - used_on_host - certified)
    sharers = _find_sharers(vault, survey, host, key_ids, replaced)

    # Of several reasons for one key, the last is shown.
    key_ids_by_reason = {
        "the CA's key may have been moved. If the CA has ended, use the module revoked_certificates": vanished_cas,
        "the host has not proven that it has the key": claimed - inherited,
        "the key was removed from the host earlier": (removed - used_on_host) & key_ids,
        "the key was imported from a PKCS#12 file": imported,
        "the key was exported or delivered": exported & key_ids,
    }
    reasons = {}
    for reason, outliving_key_ids in key_ids_by_reason.items():
        for key_id in outliving_key_ids:
            reasons[key_id] = reason
    for key_id, names in sharers.items():
        reasons[key_id] = _explain_sharing(names, host.others)
    return EndingKeys(frozenset(key_ids - reasons.keys()), reasons)


def _find_exported_and_removed(vault: Vault, host: str) -> tuple[set[str], set[str], set[str]]:
    """Return the IDs of the keys that any host exported, and that ``host`` removed before and in its retirement.

    All come from the vault's event log. A key that the host recovered afterwards does not count as removed.
    """
    exported: set[str] = set()
    removed: set[str] = set()
    destroyed: set[str] = set()
    is_retired = False
    for event in _walk_successful_events(vault):
        if event.action == "export":
            exported.update(key_id for key_id, _detail in event.keys)
        elif event.action == ACTION and event.detail.startswith(format_event_prefix(host, host_states.RETIRED)):
            is_retired = True
        elif event.action == ACTION and event.detail.startswith(format_event_prefix(host, host_states.REBUILT)):
            is_retired = False
        elif event.action == "provision" and event.host == host:
            gone = destroyed if is_retired else removed
            gone.update(key_id for key_id, detail in event.keys if detail.startswith("removed: "))
        elif event.action == "recover" and event.host == host:
            removed.difference_update(key_id for key_id, _detail in event.keys)
    return exported, removed, destroyed


def _walk_successful_events(vault: Vault) -> Iterable[Event]:
    """Iterate over the events in the vault's log that record a success."""
    contents = (content for _path, content in paging.walk_objects(vault, paths.EVENTS, _PAGE_SIZE))
    return (event for event in event_statement.parse_all(contents) if event.outcome == "success")


def _find_imported(vault: Vault, survey: Survey, host: str, key_ids: Collection[str]) -> set[str]:
    """Return the IDs of the given keys that the host has had only in PKCS#12 files, which suggests an import."""
    imported = set()
    for key_id in key_ids:
        locations = host_keys.list_locations(vault, survey, host, key_id)
        # In the vault's records, only the name of a location marks a copy.
        if locations and all(reference.is_pkcs12(location) for location in locations):
            imported.add(key_id)
    return imported


def _find_sharers(
    vault: Vault, survey: Survey, host: RetiringHost, key_ids: set[str], replaced: set[tuple[str, str]]
) -> dict[str, set[str]]:
    """Return the other hosts that have the given keys and are neither retired nor compromised, by ID of a shared key.

    Args:
        replaced: The key ID and host of each key that a rotation has replaced.
    """
    certificates = key_notes.read_certificates(vault, key_ids)
    candidates = set(host.others)
    candidates.update(certificate.host for certificate in certificates if certificate.host)
    for key_id in survey.keys.keys() & key_ids:
        candidates.update(record.host for record in survey.keys[key_id].key.revisions)
    in_service = set(host_keys.list_in_service(vault, candidates - {host.name, *host.leaving}))

    sharers: dict[str, set[str]] = {}
    for certificate in certificates:
        if certificate.host not in in_service or (certificate.key_id, certificate.host) in replaced:
            continue
        shared_key = host.on_shared_hsms.get(certificate.key_id)
        if not (shared_key and token_users.has_given_up(vault, certificate.host, shared_key.identity)):
            sharers.setdefault(certificate.key_id, set()).add(certificate.host)
    for host_name, expected_keys in location_notes.find_expected_by_host(vault, in_service).items():
        if host_name in in_service:
            for key_id in key_ids.intersection(expected_keys.values()):
                sharers.setdefault(key_id, set()).add(host_name)
    return sharers


def _explain_sharing(sharers: set[str], inventory: Collection[str]) -> str:
    """Say why a key that these hosts also have stays in use, and what to do if the inventory has none of them."""
    if not sharers.isdisjoint(inventory):
        return "other hosts have the key"
    names = escape_controls(", ".join(sorted(sharers)))
    return (
        f"the key was also on {names}, which the inventory lacks. If that is a former name or a host that no longer "
        "exists, run provision on the remaining hosts, and then retire that name with -e keyops_host_is_gone=true"
    )
