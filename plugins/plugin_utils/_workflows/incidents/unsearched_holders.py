# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the hosts and tokens that have an incident's keys according to the vault, and that the run has not searched.

These obligations only warn. A host that the inventory lacks may have been deleted (presence.py), and the certificate
that a run has once seen on a host is only that host's claim. So is a host's note of a key on a token. The one
exception is a key on a token that a team's play declares: it keeps the incident open, since that play replaces it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ....module_utils._base.errors import AlgorithmUnavailable
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import Remedy
from ..._oversight.host_survey.survey import HostSurvey
from ..._state.ledger import holders, presence
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.ledger.key_managers import KeyManagers
from ..._state.ledger.obligations import Kind, Obligation


def list_for_theft(evidence: KeyEvidence, inventory: Collection[str]) -> list[Obligation]:
    """Return an obligation for each stolen key on a host that the inventory lacks."""
    consequence = (
        "The vault shows a stolen key there, which this run has not replaced. A service that uses it may now have a "
        "revoked certificate. Run this again with the whole inventory"
    )
    return _list_unknown(evidence, inventory, consequence)


def list_for_departure(evidence: KeyEvidence, inventory: Collection[str]) -> list[Obligation]:
    """Return an obligation for each key of a departed owner on a host that the inventory lacks."""
    consequence = (
        "The vault shows a key of this person there, and this run has not checked whether a service depends on it. "
        "Run this again with the whole inventory"
    )
    return _list_unknown(evidence, inventory, consequence)


def list_left_out(evidence: KeyEvidence, left_out: Collection[str]) -> list[Obligation]:
    """Return an obligation for each of these hosts that was last seen with a stolen key that has no archive."""
    unarchived = evidence.key_ids - evidence.archives.keys()
    obligations = []
    for host, observed in sorted(evidence.read_observed(left_out).items()):
        for key_id in sorted(unarchived.intersection(observed.values())):
            cause = escape_controls(f"{host} was last seen with the stolen key {key_id[:16]}, and was not searched")
            remedy = Remedy(escape_controls(f"Add {host} to keyops_hosts, and run this again."))
            obligations.append(Obligation(Kind.CHECK_UNSEARCHED_HOST, host, key_id, cause=cause, remedy=remedy))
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
            if key_id in evidence.key_ids and not _has_searched_token(searches[host], location):
                cause = escape_controls(
                    f"{host} was last seen with the stolen key {key_id[:16]} at {location}, and this run has not "
                    "looked there"
                )
                kind, remedy = _choose_token_step(managers[host], location, inventory)
                obligations.append(Obligation(kind, host, key_id, location, cause=cause, remedy=remedy))
    return obligations


def _choose_token_step(managers: KeyManagers, location: str, inventory: Sequence[str]) -> tuple[Kind, Remedy]:
    """Return the kind and the remedy of the obligation for a stolen key on a token that was not searched."""
    removal = "give it an item with state: absent, and run provision."
    manager = managers.find(location)
    if not manager.is_play:
        return Kind.CHECK_RECORD, Remedy(f"To remove that key, {removal}")
    gone = f"If that play no longer declares the key, {removal}"
    return Kind.RUN_OWN_PLAY, manager.offer_play(inventory) + f" and then run this again. {gone}"


def _has_searched_token(search: HostSurvey, location: str) -> bool:
    """Return whether a search reports on the token of this location."""
    token = KeyLocation.parse(location).store_identity
    return any(KeyLocation.parse(seen.path).store_identity == token for seen in search.locations if seen.path)


def _list_unknown(evidence: KeyEvidence, inventory: Collection[str], consequence: str) -> list[Obligation]:
    copies = _find_unknown_copies(evidence, {*inventory, "localhost"})
    if not copies:
        return []
    cause, remedy = presence.explain_unknown({host for host, _key_id in copies}, consequence)
    kind = Kind.CHECK_UNSEARCHED_HOST
    return [Obligation(kind, host, key_id, cause=cause, remedy=remedy + ".") for host, key_id in copies]


def _find_unknown_copies(evidence: KeyEvidence, inventory: Collection[str]) -> list[tuple[str, str]]:
    """Return the host and key ID of each copy on a host that is in service, and that the inventory lacks."""
    if not evidence.key_ids:
        return []
    # A host with only a copy of another host's archived key has left neither a proof nor a certificate.
    involved = evidence.read_all_involved(inventory, skipped="").keys() - inventory
    copies = []
    try:
        for key_id, hosts in holders.find_holders(evidence, involved, inventory, {}).items():
            copies += [(host, key_id) for host in hosts]
    except AlgorithmUnavailable:  # this controller cannot verify a proof, which must not stop an incident
        for host in evidence.read_in_service(involved.union(evidence.certified).difference(inventory)):
            copies += [(host, key_id) for key_id in evidence.certified.get(host, evidence.archives)]
    return sorted(copies)
