# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the unfinished steps of incidents: a stolen key, a compromised or retired host, or an owner who has left.

- Only notes that incidents have always written are read. So the answer covers earlier releases and killed runs.
- A step is listed only if the incident's playbook demands it too, so that a successful run always ends it. The operator
  records a revocation at a foreign CA there, with ``revoked_by_hand``.
- An expired or self-signed certificate needs no revocation.
- The answer is only reported. It rests on hosts' claims, and selects nothing for a ban or a revocation.
- Copies of stolen keys that the vault has never recorded are not covered. Only a search finds them.

Nothing is written. The credential must be allowed to list ``freezes/``, as the auditor's is.
"""

from __future__ import annotations

import enum
from collections.abc import Collection, Iterator, Mapping, Set
from dataclasses import dataclass, replace
from itertools import chain

from ....module_utils._base.errors import AlgorithmUnavailable
from ....module_utils._pki.keys import reference
from ..vault.contract import Vault
from . import certificate_standing, holders, holdings, key_movements, signing_register, standing, unexpired_certificates
from .certificate_chains import Leaf
from .entries import departures, person_notes
from .key_evidence import Archives, KeyEvidence
from .unexpired_certificates import Certificate


class Task(enum.Enum):
    """What remains to be done. The values are part of the fingerprints of the audit's findings."""

    REPLACE_STOLEN_KEY = "replace stolen key"
    REVOKE_STOLEN_KEY = "revoke stolen key"
    REPLACE_AGENT = "replace agent"
    REBUILD_HOST = "rebuild host"
    REVOKE_RETIRED_KEY = "revoke retired key"
    FINISH_RETIREMENT = "finish retirement"
    FINISH_DEPARTURE = "finish departure"


@dataclass(frozen=True)
class OpenStep:
    """One step that an incident lacks. The members that do not apply to its task are empty.

    Attributes:
        person: The name of the recovery agent, or of the owner who has left.
        certificate: The certificate to revoke.
        is_host_trusted: False if the retired host was compromised, so that no run may contact it.
        is_from_list: The playbook people has begun the step, and continues it.
    """

    task: Task
    host: str = ""
    key_id: str = ""
    person: str = ""
    certificate: Certificate | None = None
    is_host_trusted: bool = True
    is_from_list: bool = False


def find(vault: Vault, archives: Archives, hosts: Collection[str], agents: Mapping[str, str]) -> list[OpenStep]:
    """Return the open steps of all incidents.

    Args:
        archives: All archived keys.
        hosts: The hosts of the inventory.
        agents: By the ID of each of their keys, the names of the recovery agents who are not reported as lost.
    """
    banned = standing.list_banned(vault)
    states = standing.list_out_of_service(vault)
    retired = {host: state for host, state in states.items() if state.is_retired}

    steps = list(_find_for_stolen_keys(vault, archives, banned, set(hosts) - states.keys()))
    steps += [OpenStep(Task.REPLACE_AGENT, key_id=key_id, person=agents[key_id]) for key_id in agents.keys() & banned]
    steps += [OpenStep(Task.REBUILD_HOST, host) for host in states.keys() - retired.keys()]
    if retired:
        steps += _find_interrupted_retirements(vault, retired)
        steps += _find_retired_certificates(vault, archives, retired, banned, hosts)
    steps += [OpenStep(Task.FINISH_DEPARTURE, person=owner) for owner in departures.list_unfinished(vault)]
    steps = _mark_steps_from_list(vault, steps)
    return sorted(steps, key=lambda step: (step.host, step.person, step.key_id))


def _mark_steps_from_list(vault: Vault, steps: list[OpenStep]) -> list[OpenStep]:
    """Return the steps with ``is_from_list`` set. Only the playbook people knows a person's history and issuers."""
    if not any(step.task in (Task.FINISH_DEPARTURE, Task.REVOKE_STOLEN_KEY) for step in steps):
        return steps
    people, _damaged = person_notes.read_all(vault)
    key_ids: set[str] = set()
    for person in people.values():
        key_ids.update(revocation.key_id for revocation in person.revocations)

    def is_from_list(step: OpenStep) -> bool:
        if step.task is Task.FINISH_DEPARTURE:
            return step.person in people and bool(people[step.person].left)
        return step.task is Task.REVOKE_STOLEN_KEY and step.key_id in key_ids

    return [replace(step, is_from_list=is_from_list(step)) for step in steps]


def _find_for_stolen_keys(vault: Vault, archives: Archives, banned: Set[str], hosts: Set[str]) -> Iterator[OpenStep]:
    """Yield a step for each valid certificate of a banned key, and for each of these hosts that still uses the key."""
    for certificate in _list_valid_certificates(vault, archives, banned):
        yield OpenStep(Task.REVOKE_STOLEN_KEY, key_id=certificate.key_id, certificate=certificate)

    evidence = KeyEvidence(vault, banned & archives.keys(), archives)
    for key_id, sharers in holders.find_sharers(evidence, "", hosts).items():
        for host in sharers.using:
            yield OpenStep(Task.REPLACE_STOLEN_KEY, host, key_id)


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


def _find_interrupted_retirements(vault: Vault, retired: Mapping[str, standing.HostState]) -> Iterator[OpenStep]:
    """Yield a step for each retired host on which archived keys are expected. A retirement releases them last."""
    for host, expected in holdings.find_archived_keys(vault, retired).items():
        if expected:
            yield OpenStep(Task.FINISH_RETIREMENT, host, is_host_trusted=not retired[host].is_compromised)


def _find_retired_certificates(
    vault: Vault,
    archives: Archives,
    retired: Mapping[str, standing.HostState],
    banned: Set[str],
    hosts: Collection[str],
) -> Iterator[OpenStep]:
    """Yield a step for each valid certificate of a key that has ended with a retired host, unless it is a CA's."""
    host_by_key = _find_own_keys(vault, archives, retired)
    certificates = _list_valid_certificates(vault, archives, host_by_key.keys() - banned)
    ca_key_ids = {certificate.key_id for certificate in certificates if certificate.description["ca"]}
    certified = {certificate.key_id for certificate in certificates} - ca_key_ids
    if not certified:
        return  # the usual case, in which the event log is not read

    outliving = _find_outliving(vault, archives, {key_id: host_by_key[key_id] for key_id in certified}, hosts)
    ended = certified - outliving
    for certificate in certificates:
        if certificate.key_id in ended:
            host = host_by_key[certificate.key_id]
            yield OpenStep(
                Task.REVOKE_RETIRED_KEY,
                host,
                certificate.key_id,
                certificate=certificate,
                is_host_trusted=not retired[host].is_compromised,
            )


def _find_own_keys(vault: Vault, archives: Archives, hosts: Collection[str]) -> dict[str, str]:
    """Return, by key ID, one of these hosts that has registered or archived the key, other than by an import."""
    certificates = chain.from_iterable(holdings.find_certificates(vault, hosts).values())
    registrants = signing_register.read_claimed_hosts(vault, {certificate.key_id for certificate in certificates})
    host_by_key = {key_id: host for key_id, host in registrants.items() if host in hosts}
    for record in chain.from_iterable(archives.values()):
        if record.host in hosts and not reference.is_pkcs12(record.place):
            host_by_key[record.key_id] = record.host
    return host_by_key


def _find_outliving(
    vault: Vault, archives: Archives, host_by_key: Mapping[str, str], hosts: Collection[str]
) -> set[str]:
    """Return the keys that may be in use after their host's retirement: shared, exported or removed earlier."""
    shared = _find_shared(KeyEvidence(vault, host_by_key, archives), hosts)
    history = key_movements.read(vault, set(host_by_key.values()))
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
