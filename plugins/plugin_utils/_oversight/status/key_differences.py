# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the differences between the recorded keys and those that runs last saw (_state/ledger/differences.py)."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ....module_utils._base.locations import spellings
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._protocol.archive_status import DifferenceRow
from ..._custody.archive import difference_texts
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import differences, holdings, standing
from ..._state.ledger.differences import Difference, Presence
from ..._state.ledger.entries import observed_keys
from ..._state.vault.contract import Vault
from . import key_sightings
from .undeclared_items import InventoryItems


def find(vault: Vault, survey: Survey, events: Sequence[Event], hosts: Collection[str]) -> list[Difference]:
    """Return the differences that are known without contacting a host."""
    observed = {host: keys for host, keys in observed_keys.read_all(vault, hosts).items() if keys}
    sightings = key_sightings.find(vault, observed, events)
    in_service = sorted(observed.keys() - standing.find_out_of_service(vault, observed))
    recovered = key_sightings.find_recovered(vault, {host for host, _key in sightings}, events)
    present = {host: _recall(host, observed[host], sightings, recovered.get(host, {})) for host in in_service}
    found = differences.compare(vault, present, holdings.find_archived_keys(vault, present), recovered)
    return found + find_replaced_hosts(vault, survey, events, hosts)


def find_replaced_hosts(
    vault: Vault, survey: Survey, events: Sequence[Event], hosts: Collection[str]
) -> list[Difference]:
    """Return the recoverable keys that replaced hosts have left behind."""
    found = differences.find_replaced_hosts(vault, hosts, survey.archives, events)
    return [difference for difference in found if survey.keys[difference.key_id].is_recoverable]


def _recall(
    host: str,
    keys: observed_keys.ObservedKeys,
    sightings: Mapping[tuple[str, str], key_sightings.Sighting],
    recovered: Collection[str],
) -> Presence:
    """Return what runs last found on a host. A key whose recovery is requested is reported with its request."""
    found = differences.list_last_found(keys)
    destinations = spellings.match(keys, recovered)
    absent = []
    for location, key in keys.items():
        if location in found or not (key.certified_key or location in destinations):
            continue
        sighting = sightings[host, location]
        if not sighting.seen and not sighting.is_lost:
            absent.append(location)
    return Presence(found, absent)


def explain(
    difference: Difference, survey: Survey, departed: Collection[str], inventory: Sequence[str]
) -> difference_texts.Explanation:
    """Explain a difference. ``departed`` has the IDs of the keys whose owners have left."""
    key_id = difference.key_id
    is_written_off = key_id in survey.keys and survey.keys[key_id].is_written_off
    revisions = survey.archives.get(key_id, ())
    return difference_texts.explain(difference, revisions, inventory, key_id in departed, is_written_off)


def describe(
    vault: Vault, found: Sequence[Difference], survey: Survey, inventory: Sequence[str], items: InventoryItems
) -> list[tuple[DifferenceRow, Remedy]]:
    """Return the status report's entry for each difference, with its remedy."""
    departed = standing.find_departed_keys(vault, [difference.key_id for difference in found])
    keys = items.find_managers(vault, [(difference.host, difference.location) for difference in found])
    rows = []
    for difference, (_location, manager) in zip(found, keys):
        text = explain(difference, survey, departed, inventory)
        is_archived = difference.is_noted or difference.key_id in survey.archives
        needs_item = difference.cause is differences.Cause.DISPLACED or not is_archived  # a request needs none
        if manager.is_play and (needs_item or difference.is_noted):
            variables = {} if needs_item else {"keyops_apply_recover": "true"}
            run = offer("Run its play, which prints how to go on", "run_play", host=manager.host, **variables)
            text = text._replace(advice=run, command=manager.format_command(inventory, **variables))
        elif needs_item and manager.is_unknown:
            text = text._replace(advice=Remedy("Add it to keyops_keys"), command=None)
        row = DifferenceRow(
            cause=difference.cause.value,
            host=difference.host,
            key=difference.location,
            key_id=difference.key_id,
            former_host=difference.former_host or None,
            text=text.detail,
            remedy=text.advice.text,
            command=text.command,
        )
        rows.append((row, text.advice))
    return rows
