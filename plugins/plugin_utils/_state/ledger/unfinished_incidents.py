# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive from the vault the open obligations of incidents (obligations.py).

- The notes that are read are those that incidents have always written, so the answer covers earlier releases and killed
  runs. The exception is an unfinished switch, which shows once a rotation has recorded it.
- The status asks about all incidents, and a playbook about its own. Both use the same functions.
- The operator records a revocation at a foreign CA in the incident's playbook, with ``revoked_by_hand``.
- An expired or self-signed certificate needs no revocation.
- The answer is only reported. It rests on hosts' claims, and selects nothing for a ban or a revocation.
- Copies of stolen keys that the vault has never recorded are not covered. Only a search finds them.

Nothing is written. The credential must be allowed to list ``freezes/``, as the auditor's is.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Set
from dataclasses import replace
from itertools import chain

from ....module_utils._base.errors import AlgorithmUnavailable
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.keys import reference
from ..vault.contract import Vault
from . import (
    certificate_standing,
    holders,
    holdings,
    key_movements,
    location_notes,
    member_crls,
    signing_register,
    standing,
    unexpired_certificates,
    unwanted_requests,
)
from .certificate_chains import Leaf
from .entries import departures, observed_keys, person_notes, token_users
from .key_evidence import Archives, KeyEvidence
from .obligations import Kind, Obligation
from .unexpired_certificates import Certificate

#: Returns the identities of the keys that a host of the inventory declares on a shared HSM.
ListSharedIdentities = Callable[[str], Iterable[str]]


def find(
    vault: Vault,
    archives: Archives,
    hosts: Collection[str],
    agents: Mapping[str, str],
    list_shared: ListSharedIdentities = lambda _host: (),
) -> list[Obligation]:
    """Return the open obligations of all incidents.

    Args:
        archives: All archived keys.
        hosts: The hosts of the inventory.
        agents: By the ID of each of their keys, the names of the recovery agents who are not reported as lost.
    """
    banned = standing.list_banned(vault)
    states = standing.list_out_of_service(vault)

    steps = find_for_stolen_keys(vault, archives, banned, set(hosts) - states.keys())
    steps += find_on_unknown_hosts(KeyEvidence(vault, banned, archives), hosts, Kind.LOCATE_STOLEN_KEY)
    steps += _find_unwanted_requests(vault, banned, states, hosts)
    steps += find_for_agents(agents, banned)
    steps += find_for_compromised_hosts(states)
    steps += find_for_retired_hosts(vault, archives, states, banned, hosts, list_shared)
    steps += [Obligation(Kind.FINISH_DEPARTURE, person=owner) for owner in departures.list_unfinished(vault)]
    steps += _find_stale_crl_files(vault, archives, banned, states, hosts)
    steps = _mark_steps_from_list(vault, steps)
    return sorted(steps, key=lambda step: (step.host, step.person, step.key_id))


def find_for_stolen_keys(vault: Vault, archives: Archives, banned: Set[str], hosts: Set[str]) -> list[Obligation]:
    """Return an obligation for each valid certificate of these keys, and for each of these hosts that may use one."""
    steps = []
    for certificate in _list_valid_certificates(vault, archives, banned):
        steps.append(Obligation(Kind.REVOKE_STOLEN_KEY, key_id=certificate.key_id, certificate=certificate))

    evidence = KeyEvidence(vault, banned & archives.keys(), archives)
    for key_id, sharers in holders.find_sharers(evidence, "", hosts).items():
        steps += [Obligation(Kind.REPLACE_STOLEN_KEY, host, key_id) for host in sharers.using]
    steps += _find_signing_keys_on_tokens(KeyEvidence(vault, banned - archives.keys()), hosts)
    return steps + list(_find_unconfirmed_replacements(vault, banned, hosts))


def _find_signing_keys_on_tokens(evidence: KeyEvidence, hosts: Set[str]) -> Iterator[Obligation]:
    """Yield a step for each of these keys that a host has noted on a token, and has not removed or replaced."""
    if not evidence.key_ids:
        return
    claimants = hosts & set().union(*evidence.token_claimants.values())
    for host, journal in sorted(evidence.read_journals(sorted(claimants)).items()):
        for key_id in sorted(set(journal.current.values()) & evidence.key_ids):
            yield Obligation(Kind.REPLACE_STOLEN_KEY, host, key_id)


def _find_unconfirmed_replacements(vault: Vault, banned: Set[str], hosts: Set[str]) -> Iterator[Obligation]:
    """Yield a step for each stolen key whose switch is unfinished, because its services are not confirmed."""
    users = hosts & holders.list_past_users(KeyEvidence(vault, banned)) if banned else set()
    if not users:
        return
    for host, keys in observed_keys.read_all(vault, sorted(users)).items():
        for key_id in sorted(banned & {observed.replaced_key for observed in keys.values()}):
            yield Obligation(Kind.CONFIRM_REPLACEMENT, host, key_id)


def find_on_unknown_hosts(evidence: KeyEvidence, hosts: Collection[str], kind: Kind) -> list[Obligation]:
    """Return an obligation for each of these keys on a host that is in service, and that ``hosts`` lacks."""
    if not evidence.key_ids:
        return []
    inventory = {*hosts, "localhost"}
    # A host with only a copy of another host's archived key has left neither a proof nor a certificate.
    involved = evidence.read_all_involved(inventory, skipped="").keys() - inventory
    copies = []
    try:
        for key_id, holdings_by_host in holders.find_holders(evidence, involved, inventory, {}).items():
            copies += [(host, key_id) for host in holdings_by_host]
    except AlgorithmUnavailable:  # this controller cannot verify a proof, which must not stop an incident
        for host in evidence.read_in_service(involved.union(evidence.certified).difference(inventory)):
            copies += [(host, key_id) for key_id in evidence.certified.get(host, evidence.archives)]
    return [Obligation(kind, host, key_id) for host, key_id in sorted(copies)]


def _find_unwanted_requests(
    vault: Vault, banned: Set[str], states: Mapping[str, standing.HostState], hosts: Collection[str]
) -> Iterator[Obligation]:
    """Yield a step for each request that a CA holds for a retired host, or, without a host, for a stolen key."""
    retired = [host for host, state in states.items() if state.is_retired]
    for request in unwanted_requests.find_of_hosts(vault, retired) if retired else ():
        is_trusted = not states[request.host].is_compromised
        yield Obligation(
            Kind.DENY_REQUEST, request.host, request.key_id, request=request.reference, is_host_trusted=is_trusted
        )
    if banned:
        for request in unwanted_requests.find_of_keys(vault, set(hosts).difference(retired), banned):
            yield Obligation(Kind.DENY_REQUEST, key_id=request.key_id, request=request.reference)


def _find_stale_crl_files(
    vault: Vault, archives: Archives, banned: Set[str], states: Mapping[str, standing.HostState], hosts: Collection[str]
) -> list[Obligation]:
    """Return a step for each ``crl_file`` that accepts a stolen, retired or departed key, with the latest such key."""
    missing = member_crls.find_missing_revocations(vault, set(hosts) - states.keys())
    if not missing:
        return []
    retired = [host for host, state in states.items() if state.is_retired]
    ended = {*banned, *standing.find_departed_keys(vault, {item.revoked_key_id for item in missing})}
    if retired:
        ended.update(_find_own_keys(vault, archives, retired))
    latest = {(item.host, item.key): item.revoked_key_id for item in missing if item.revoked_key_id in ended}
    return [Obligation(Kind.UPDATE_CRL_FILE, host, key_id, location) for (host, location), key_id in latest.items()]


def find_certified_by_stolen_cas(vault: Vault, hosts: Collection[str]) -> list[tuple[str, str]]:
    """Return the host and location of each key whose last observed certificate is invalid because of a CA."""
    certificates = {}
    for host, keys in observed_keys.read_all(vault, hosts).items():
        certificates.update({(host, location): key.certificate for location, key in keys.items() if key.certificate})
    invalid = certificate_standing.find_from_revoked_cas(vault, certificates.values())
    return sorted(key for key, certificate in certificates.items() if certificate in invalid)


def find_for_agents(agents: Mapping[str, str], banned: Set[str]) -> list[Obligation]:
    """Return an obligation for each banned key of a recovery agent. ``agents`` has their names by key ID."""
    stolen = [key_id for key_id in agents if key_id in banned]
    return [Obligation(Kind.REPLACE_AGENT, key_id=key_id, person=agents[key_id]) for key_id in stolen]


def find_for_compromised_hosts(states: Mapping[str, standing.HostState]) -> list[Obligation]:
    """Return an obligation for each of these hosts that is compromised, and neither rebuilt nor retired."""
    out_of_service = [host for host, state in states.items() if state.is_out_of_service]
    return [Obligation(Kind.REBUILD_HOST, host) for host in out_of_service if not states[host].is_retired]


def find_for_retired_hosts(
    vault: Vault,
    archives: Archives,
    states: Mapping[str, standing.HostState],
    banned: Set[str],
    hosts: Collection[str],
    list_shared: ListSharedIdentities,
    read_movements: key_movements.ReadHistory | None = None,
) -> list[Obligation]:
    """Return the obligations of those hosts in ``states`` that are retired.

    Args:
        archives: At least the keys that these hosts have archived, or have had a certificate for.
        hosts: The hosts of the inventory.
        read_movements: As for ``KeyEvidence``.
    """
    retired = {host: state for host, state in states.items() if state.is_retired}
    if not retired:
        return []
    steps = list(_find_interrupted_retirements(vault, retired))
    to_revoke = list(_find_retired_certificates(vault, archives, retired, banned, hosts, read_movements))
    spared = _find_spared_keys(vault, archives, {step.key_id for step in to_revoke}, hosts, list_shared)
    return steps + [step for step in to_revoke if step.key_id not in spared]


def _mark_steps_from_list(vault: Vault, steps: list[Obligation]) -> list[Obligation]:
    """Return the steps with ``is_from_list`` set. Only the playbook people knows a person's history and issuers."""
    if not any(step.kind in (Kind.FINISH_DEPARTURE, Kind.REVOKE_STOLEN_KEY) for step in steps):
        return steps
    people, _damaged = person_notes.read_all(vault)
    key_ids: set[str] = set()
    for person in people.values():
        key_ids.update(revocation.key_id for revocation in person.revocations)

    def is_from_list(step: Obligation) -> bool:
        if step.kind is Kind.FINISH_DEPARTURE:
            return step.person in people and bool(people[step.person].left)
        return step.kind is Kind.REVOKE_STOLEN_KEY and step.key_id in key_ids

    return [replace(step, is_from_list=is_from_list(step)) for step in steps]


def _list_valid_certificates(vault: Vault, archives: Archives, key_ids: Collection[str]) -> list[Certificate]:
    """Return the certificates of these keys that a CA has issued, and that are neither expired nor revoked."""
    unexpired = unexpired_certificates.read(vault, archives, key_ids)
    issued = [certificate for certificate in unexpired if not certificate.description["self_signed"]]
    if not issued:
        return []
    revoked = certificate_standing.find_directly_revoked(vault, [Leaf(certificate.der) for certificate in issued])
    done = {leaf.digest for leaf in revoked}
    done -= certificate_standing.find_withheld(vault, done)
    return [certificate for certificate in issued if certificate.digest not in done]


def _find_interrupted_retirements(vault: Vault, retired: Mapping[str, standing.HostState]) -> Iterator[Obligation]:
    """Yield a step for each retired host on which keys are expected. A retirement releases them last."""
    on_tokens = token_users.read_journals(vault, list(retired))
    for host, expected in holdings.find_archived_keys(vault, retired).items():
        if expected or any(on_tokens[host].current.values()):
            yield Obligation(Kind.FINISH_RETIREMENT, host, is_host_trusted=not retired[host].is_compromised)


def _find_retired_certificates(
    vault: Vault,
    archives: Archives,
    retired: Mapping[str, standing.HostState],
    banned: Set[str],
    hosts: Collection[str],
    read_movements: key_movements.ReadHistory | None,
) -> Iterator[Obligation]:
    """Yield a step for each valid certificate of a key that has ended with a retired host, unless it is a CA's."""
    host_by_key = _find_own_keys(vault, archives, retired)
    certificates = _list_valid_certificates(vault, archives, host_by_key.keys() - banned)
    ca_key_ids = {certificate.key_id for certificate in certificates if certificate.description["ca"]}
    certified = {certificate.key_id for certificate in certificates} - ca_key_ids
    if not certified:
        return  # the usual case, in which the event log is not read

    evidence = KeyEvidence(vault, certified, archives, read_movements)
    ended = certified - _find_outliving(evidence, {key_id: host_by_key[key_id] for key_id in certified}, hosts)
    for certificate in certificates:
        if certificate.key_id in ended:
            host = host_by_key[certificate.key_id]
            yield Obligation(
                Kind.REVOKE_RETIRED_KEY,
                host,
                certificate.key_id,
                certificate=certificate,
                is_host_trusted=not retired[host].is_compromised,
            )


def _find_spared_keys(
    vault: Vault, archives: Archives, key_ids: Set[str], hosts: Collection[str], list_shared: ListSharedIdentities
) -> set[str]:
    """Return those keys of retired hosts whose label a host in service declares on a shared HSM.

    A retirement leaves their certificates valid. The vault does not know such a host until it is provisioned.
    """
    try:
        proofs = KeyEvidence(vault, key_ids, archives).proofs if key_ids else ()
    except AlgorithmUnavailable:  # this controller cannot verify a proof, so every step is shown
        return set()
    on_tokens = [proof for proof in proofs if KeyLocation.parse(proof.location).capabilities.can_be_shared_by_hosts]
    if not on_tokens:
        return set()

    declared: set[str] = set()
    for host in set(hosts) - standing.find_out_of_service(vault, hosts):
        declared.update(list_shared(host))
    return {proof.key_id for proof in on_tokens if KeyLocation.parse(proof.location).identity_in_use in declared}


def _find_own_keys(vault: Vault, archives: Archives, hosts: Collection[str]) -> dict[str, str]:
    """Return, by key ID, one of these hosts that has registered or archived the key, other than by an import."""
    certificates = chain.from_iterable(holdings.find_certificates(vault, hosts).values())
    registrants = signing_register.read_claimed_hosts(vault, {certificate.key_id for certificate in certificates})
    host_by_key = {key_id: host for key_id, host in registrants.items() if host in hosts}
    own_records = [record for record in chain.from_iterable(archives.values()) if record.host in hosts]
    with_keystores = {record.host for record in own_records if reference.is_pkcs12(record.place)}
    keystore_keys = {host: location_notes.find_keystore_keys(vault, host) for host in with_keystores}
    for record in own_records:
        if not reference.is_pkcs12(record.place) or record.key_id in keystore_keys[record.host]:
            host_by_key[record.key_id] = record.host
    return host_by_key


def _find_outliving(evidence: KeyEvidence, host_by_key: Mapping[str, str], hosts: Collection[str]) -> set[str]:
    """Return the keys that may be in use after their host's retirement: shared, exported or removed earlier."""
    shared = _find_shared(evidence, hosts)
    history = evidence.read_movements(set(host_by_key.values()))
    shared.update(history.left_to_others)
    outliving = set()
    for key_id, host in host_by_key.items():
        if key_id in shared or key_id in history.exported or key_id in history.hosts[host].removed:
            outliving.add(key_id)
    return outliving


def _find_shared(evidence: KeyEvidence, hosts: Collection[str]) -> set[str]:
    """Return the keys that a host in service holds."""
    try:
        holders_by_key = holders.find_holders(evidence, hosts, (), {})
    except AlgorithmUnavailable:  # this controller cannot verify a proof, which must not fail a report
        shared: set[str] = set()
        for host in evidence.read_in_service(evidence.certified):
            shared.update(evidence.certified[host])
        return shared
    return {key_id for key_id, found in holders_by_key.items() if found}
