# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the hosts and tokens that have an incident's keys according to the vault, and that the run has not searched.

A host that the inventory lacks may have been deleted (presence.py), but only its retirement shows that.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import Remedy, offer
from ..._custody.owners.declared_owners import OwnedItem
from ..._oversight.host_survey.survey import HostSurvey
from ..._state.ledger import presence, unfinished_incidents
from ..._state.ledger.commands import format_option
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.ledger.key_managers import KeyManagers
from ..._state.ledger.obligations import Kind, Obligation
from .stolen_copies import FleetCopies

_MAX_NAMED_HOSTS = 10


def list_for_theft(evidence: KeyEvidence, inventory: Collection[str]) -> list[Obligation]:
    """Return an obligation for each stolen key on a host that the inventory lacks."""
    consequence = (
        "The vault shows a stolen key there, which this run has not replaced. A service that uses it may now have a "
        "revoked certificate. Run this again with the whole inventory"
    )
    return _list_unknown(evidence, inventory, Kind.LOCATE_STOLEN_KEY, consequence)


def list_for_departure(evidence: KeyEvidence, inventory: Collection[str]) -> list[Obligation]:
    """Return an obligation for each key of a departed owner on a host that the inventory lacks."""
    consequence = (
        "The vault shows a key of this person there, and this run has not checked whether a service depends on it. "
        "Run this again with the whole inventory"
    )
    return _list_unknown(evidence, inventory, Kind.CHECK_UNKNOWN_HOST, consequence)


def list_left_out(evidence: KeyEvidence, left_out: Collection[str]) -> list[Obligation]:
    """Return an obligation for each of these hosts that was last seen with a stolen key that has no archive."""
    unarchived = evidence.key_ids - evidence.archives.keys()
    obligations = []
    for host, observed in sorted(evidence.read_observed(left_out).items()):
        for key_id in sorted(unarchived.intersection(observed.values())):
            cause = escape_controls(f"{host} was last seen with the stolen key {key_id[:16]}, and was not searched")
            remedy = offer(escape_controls(f"Add {host} to keyops_hosts, and run this again."), "correct")
            obligations.append(Obligation(Kind.SEARCH_HOST, host, key_id, cause=cause, remedy=remedy))
    return obligations


def list_of_other_vaults(left_out: Sequence[str]) -> list[Obligation]:
    """Return an obligation for each of these hosts, which the operator has left out of the search."""
    names = escape_controls(join_first(left_out, _MAX_NAMED_HOSTS))
    cause = f"{len(left_out)} host(s) of another vault were not searched for copies: {names}"
    remedy = offer("Run this again with all hosts included.", "correct")
    return [Obligation(Kind.COVER_OTHER_VAULT, host, cause=cause, remedy=remedy) for host in left_out]


def list_items_of_other_vaults(items: Sequence[OwnedItem], names: Collection[str]) -> list[Obligation]:
    """Return an obligation for each of these items that belongs to a departed person with one of these names."""
    obligations = []
    for item in items:
        if not item.people.isdisjoint(names):
            cause = escape_controls(
                f"{item.host}:{item.location} is this person's key, and its host uses another vault"
            )
            option = format_option("keyops_vault_of", item.host)
            remedy = offer(f"Repeat the command with {option}, and then set state: absent in that item.", "correct")
            obligations.append(
                Obligation(Kind.COVER_OTHER_VAULT, item.host, "", item.location, cause=cause, remedy=remedy)
            )
    return obligations


def list_on_tokens(
    evidence: KeyEvidence,
    searches: Mapping[str, HostSurvey],
    managers: Mapping[str, KeyManagers],
    inventory: Sequence[str],
) -> list[Obligation]:
    """Return an obligation for each stolen key that a host has noted on a token, where its search has not looked.

    The search opens a token only for a key whose item is present, and then lists all keys on that token.
    """
    claimants = set().union(*evidence.token_claimants.values())
    answered = sorted(host for host in claimants if host in searches and not searches[host].problem)
    obligations = []
    for host, journal in evidence.read_journals(answered).items():
        for location, key_id in sorted(journal.current.items()):
            if key_id in evidence.key_ids and not has_searched_token(searches[host], location):
                cause = escape_controls(
                    f"{host} was last seen with the stolen key {key_id[:16]} at {location}, and this run has not "
                    "looked there"
                )
                kind, remedy = _choose_token_step(managers[host], key_id, location, inventory)
                obligations.append(Obligation(kind, host, key_id, location, cause=cause, remedy=remedy))
    return obligations


def assume_in_use(on_tokens: Sequence[Obligation], fleet: FleetCopies) -> None:
    """Have the revocation wait for those results of ``list_on_tokens`` that a team's play must replace."""
    for step in on_tokens:
        if step.kind is Kind.RUN_OWN_PLAY and not KeyLocation.parse(step.location).is_predecessor(step.key_id):
            fleet[step.host].assumed_in_use.add(step.key_id)


def _choose_token_step(
    managers: KeyManagers, key_id: str, location: str, inventory: Sequence[str]
) -> tuple[Kind, Remedy]:
    """Return the kind and the remedy of the obligation for a stolen key on a token that was not searched."""
    removal = "run apply while its item has state: absent and the PIN"
    manager = managers.find(location)
    if not manager.is_play:
        text = f"To remove that key, {removal}. Then run this again."
        return Kind.SEARCH_TOKEN, offer(text, "release_key", host=managers.host, key_id=key_id)
    gone = f"If that play no longer declares the key, {removal}."
    return Kind.RUN_OWN_PLAY, manager.offer_play(inventory) + f" and then run this again. {gone}"


def has_searched_token(search: HostSurvey, location: str) -> bool:
    """Return whether a search reports on the token of this location."""
    token = KeyLocation.parse(location).store_identity
    return any(KeyLocation.parse(seen.path).store_identity == token for seen in search.locations if seen.path)


def _list_unknown(evidence: KeyEvidence, inventory: Collection[str], kind: Kind, consequence: str) -> list[Obligation]:
    copies = unfinished_incidents.find_on_unknown_hosts(evidence, inventory, kind)
    if not copies:
        return []
    cause, remedy = presence.explain_unknown({copy.host for copy in copies}, consequence)
    return [replace(copy, cause=cause, remedy=remedy + ".") for copy in copies]
