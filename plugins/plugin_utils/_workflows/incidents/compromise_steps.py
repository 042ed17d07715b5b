# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the obligations that the search for stolen keys opens, each with its remedy."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.algorithms import is_post_quantum
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer, offer_each
from ..._oversight.host_survey.survey import IdentifiedKey, NotSearched, UnreadableKey
from ..._state.ledger.key_managers import Manager
from ..._state.ledger.obligations import Kind, Obligation
from . import host_keys, stolen_copies
from .compromise_report import describe_copies
from .stolen_copies import FleetCopies

#: The report names all hosts in its sections.
_MAX_NAMED_HOSTS = 10


def explain_undecided(key_ids: Sequence[str]) -> Remedy:
    """Return the remedy for keys that a compromised host has used without proving that it has them."""
    text = f"Add {', '.join(key_ids)} to keyops_compromised_keys if the host had the key"
    add = offer(text, "repeat", keyops_compromised_keys=",".join(key_ids))
    return add + ", or else to keyops_spared_keys."


def list_for_key_ids(unknown: Collection[str], undecided: Sequence[str]) -> Iterator[Obligation]:
    """Yield the obligations for key IDs that may be mistyped, and for keys that may or may not be stolen."""
    if unknown:
        correct = offer(f"Correct the key ID {', '.join(sorted(unknown))}", "correct")
        give = offer("give its certificate", "repeat", keyops_compromised_certificate="FILE")
        omit = offer("If the key never had one, leave it out", "correct")
        remedy = correct + ", which neither the vault nor a host has, or " + give + ". " + omit + "."
        yield from (Obligation(Kind.IDENTIFY_STOLEN_KEY, key_id=key_id, remedy=remedy) for key_id in sorted(unknown))
    if undecided:
        remedy = explain_undecided(undecided)
        yield from (Obligation(Kind.IDENTIFY_STOLEN_KEY, key_id=key_id, remedy=remedy) for key_id in undecided)


def list_for_old_hsm_keys(key_ids: Collection[str]) -> list[Obligation]:
    """Return an obligation for each old key on a shared HSM that a compromised host could use."""
    text = (
        "Add the old keys on the shared HSM to keyops_compromised_keys, or to keyops_spared_keys if the HSM's log "
        "shows that the host did not use them."
    )
    remedy = offer(text, "repeat", keyops_spared_keys=",".join(key_ids))
    return [Obligation(Kind.IDENTIFY_STOLEN_KEY, key_id=key_id, remedy=remedy) for key_id in key_ids]


def list_for_hosts(
    fleet: FleetCopies,
    left_out: Collection[str],
    only_copies: Collection[str],
    waiting: Collection[str] = (),
    inventory: Sequence[str] = (),
) -> Iterator[Obligation]:
    """Yield the obligations for the hosts that were left out or not reached, or that still have a stolen key.

    Args:
        left_out: The hosts that the run did not try to search.
        only_copies: The stolen keys that may be needed to decrypt data, and that the agents cannot recover.
        waiting: The hosts whose rotation only waits for a CA's approval.
        inventory: The inventory sources, for the commands in remedies.
    """
    if left_out:
        listed = join_first(sorted(left_out), _MAX_NAMED_HOSTS)
        include = offer("Run this again with all hosts included", "correct")
        remedy = f"Hosts outside --limit or keyops_hosts were not searched: {listed}. " + include + "."
        yield from _build_for_hosts(Kind.SEARCH_HOST, sorted(left_out), remedy)

    limited = [name for name, copies in fleet.items() if copies.has_reached_limit]
    if limited:
        listed = join_first(limited, _MAX_NAMED_HOSTS)
        remedy = f"The search of {listed} reached a limit. " + host_keys.explain_limit() + "."
        yield from _build_for_hosts(Kind.SEARCH_HOST, limited, remedy)

    incomplete = [name for name, copies in fleet.items() if copies.problem and name not in left_out]
    partly_known = [name for name in incomplete if fleet[name].has_unreadable_lists]
    for name in partly_known:
        cause = f"Not all keys of {name} are known: {fleet[name].problem}"
        yield Obligation(Kind.SEARCH_HOST, name, cause=cause, remedy=Remedy("Run this again after the correction."))

    unreached = [name for name in incomplete if not fleet[name].has_reached_limit and name not in partly_known]
    if unreached:
        text = f"Make {join_first(unreached, _MAX_NAMED_HOSTS)} reachable, and run this again with that host included."
        remedy = offer_each(text, "reach_host", [{"host": name} for name in unreached])
        yield from _build_for_hosts(Kind.SEARCH_HOST, unreached, remedy)

    of_plays = stolen_copies.list_in_use_by_plays(fleet)
    for key in of_plays:
        yield _build_for_play(key, fleet, inventory, "is in use, and only your own play can replace it")

    in_use = [key for key in stolen_copies.list_in_use(fleet) if key.host not in waiting and key not in of_plays]
    if in_use:
        remedy = offer(f"Fix what prevented the rotation of {_join(in_use)}, and run this again.", "repeat")
        yield from _build_for_copies(Kind.REPLACE_STOLEN_KEY, in_use, remedy)

    others = [key for key in stolen_copies.list_others(fleet) if key.host not in partly_known]
    yield from _list_for_unused(others, fleet, only_copies, inventory)


def _list_for_unused(
    others: Sequence[IdentifiedKey], fleet: FleetCopies, only_copies: Collection[str], inventory: Sequence[str]
) -> Iterator[Obligation]:
    """Yield the obligations for the copies of stolen keys that are not in use."""
    removable = [key for key in others if key.key_id not in only_copies]
    yield from _list_for_removal([key for key in removable if key.location not in fleet[key.host].plays])
    for key in removable:
        if key.location in fleet[key.host].plays:
            statement = "is not in use, and your own play deletes it unless its item has old_keys: keep"
            yield _build_for_play(key, fleet, inventory, statement)

    needed = [key for key in others if key.key_id in only_copies]
    if needed:
        decrypt = _offer_for_copies("Decrypt its data", "decrypt_data", needed)
        archive = offer("make it recoverable with the playbook apply", "run", playbook="apply")
        removal = "delete only that key from its file" if any(key.may_share_file for key in needed) else "remove it"
        remedy = (
            f"Keep {_join(needed)} for now: it may have encrypted data, and today's agents cannot recover it, so "
            "this may be the only usable copy. "
        ) + (decrypt + ", or " + archive + f". Then {removal}, and run this again.")
        yield from _build_for_copies(Kind.REMOVE_COPY, needed, remedy)


def _build_for_play(key: IdentifiedKey, fleet: FleetCopies, inventory: Sequence[str], statement: str) -> Obligation:
    """Return the obligation for a stolen key of a team's play. Its cause names the key, and then has ``statement``."""
    remedy = offer_play(fleet[key.host].plays[key.location], inventory)
    cause = f"{_join([key])} {statement}"
    return Obligation(Kind.RUN_OWN_PLAY, key.host, key.key_id, key.path, cause=cause, remedy=remedy)


def offer_play(manager: Manager, inventory: Sequence[str]) -> Remedy:
    """Return the remedy that has a team's play replace or remove a stolen key."""
    gone = "If that play no longer declares the key, delete the key yourself."
    return manager.offer_play(inventory) + f" and then run this again. {gone}"


def _build_for_hosts(kind: Kind, hosts: Iterable[str], remedy: Remedy) -> list[Obligation]:
    return [Obligation(kind, host, remedy=remedy) for host in hosts]


def _build_for_copies(kind: Kind, keys: Iterable[IdentifiedKey], remedy: Remedy) -> list[Obligation]:
    return [Obligation(kind, key.host, key.key_id, key.path, remedy=remedy) for key in keys]


def list_for_approvals(awaited: Mapping[str, Mapping[str, str]]) -> Iterator[Obligation]:
    """Yield an obligation for each replacement that waits for a CA. ``awaited`` has the references by host and key."""
    for host, references in awaited.items():
        for key, reference in references.items():
            text = f"Have the CA approve request {reference} for the replacement of {host}:{key}, and run this again."
            yield Obligation(Kind.FINISH_REPLACEMENT, host, location=key, remedy=offer(text, "repeat"))


def add_for_services(steps: list[Obligation], host: str, doubts: Iterable[Message]) -> list[Obligation]:
    """Return the steps, and one for each replaced key of a host whose services may still use the stolen one.

    That step replaces the removal of the key's predecessor, which the next run does once the doubt has ended.
    """
    for doubt in doubts:
        steps = omit_predecessors(steps, host, [doubt.place])
        cause = f"{host}:{doubt.cause}"
        remedy = doubt.remedy + "."
        steps.append(Obligation(Kind.FINISH_REPLACEMENT, host, location=doubt.place, cause=cause, remedy=remedy))
    return steps


def omit_predecessors(steps: list[Obligation], host: str, keys: Iterable[str]) -> list[Obligation]:
    """Return the steps without the removal of these keys' predecessors, which is part of finishing their switch."""
    removals = [step for step in steps if step.kind is Kind.REMOVE_COPY and step.host == host]
    covered = []
    for location in map(KeyLocation.parse, keys):
        covered += [step for step in removals if _is_predecessor(step, location)]
    return [step for step in steps if step not in covered]


def _is_predecessor(removal: Obligation, key: KeyLocation) -> bool:
    """Return whether a copy has the name of a key's predecessor, beside that key or in its ``rotation_dir``."""
    directories = (None, os.path.dirname(removal.location))
    return removal.location in [key.locate_predecessor(removal.key_id, directory) for directory in directories]


def list_for_failures(hosts: Collection[str]) -> Iterator[Obligation]:
    """Yield an obligation for each host on which the replacement of keys has failed."""
    if hosts:
        remedy = offer(f"Fix the failure on {join_first(list(hosts), _MAX_NAMED_HOSTS)}, and run this again.", "repeat")
        yield from _build_for_hosts(Kind.FINISH_REPLACEMENT, hosts, remedy)


def list_for_unavailable_algorithms(fleet: FleetCopies, stolen_algorithms: Collection[str] | None) -> list[Obligation]:
    """Return an obligation for each key that may be stolen, and that its host's library cannot identify.

    ``stolen_algorithms`` is None if the algorithm of a stolen key is unknown.
    """
    obligations = []
    for host, copies in fleet.items():
        suspects = [key for key in copies.needing_library if _may_be_stolen(key, stolen_algorithms)]
        if suspects:
            problem = suspects[0].problem
            if suspects[0].algorithm and not is_post_quantum(suspects[0].algorithm):
                problem += ". Move the file to such a host of the inventory, where it can be identified"
            repeat = offer("Then run this again", "repeat")
            remedy = f"{host} may have the stolen key, but cannot identify {problem}. " + repeat + "."
            obligations += [Obligation(Kind.READ_KEY, host, location=key.path, remedy=remedy) for key in suspects]
    return obligations


def _may_be_stolen(key: UnreadableKey, stolen_algorithms: Collection[str] | None) -> bool:
    """Return whether a key that its host's library cannot identify keeps an incident open."""
    if stolen_algorithms is None:
        return True
    if key.algorithm is None:  # FIPS mode refuses its encryption, so it counts as any encrypted key does
        return key.is_named or any(map(is_post_quantum, stolen_algorithms))
    if is_post_quantum(key.algorithm):
        return any(map(is_post_quantum, stolen_algorithms))
    return key.algorithm in stolen_algorithms


def list_for_unreadable_keys(fleet: FleetCopies) -> Iterator[Obligation]:
    """Yield an obligation for each unreadable key in keyops_keys, unless its host only needs a newer library."""
    for host, copies in fleet.items():
        for key in copies.unseen_in_use:
            advice = _explain_unreadable_key(host, key)
            remedy = f"{host} may use a stolen key, but cannot read {key.problem}. " + advice + ". Then run this again."
            yield Obligation(Kind.READ_KEY, host, location=key.path, remedy=remedy)


def _explain_unreadable_key(host: str, key: UnreadableKey | NotSearched) -> Remedy:
    """Return how to make a key readable, or how to do without it."""
    if isinstance(key, NotSearched) or host_keys.needs_pin(key.path):
        return host_keys.explain_access(key.path)

    correct = offer("Correct its passphrase in keyops_keys", "correct")
    restore = offer("restore the file", "restore_file", host=host, path=key.path)
    move = offer("Otherwise move it to another directory", "move_file", host=host, path=key.path)
    generate = offer("generate a new key with the playbook apply", "run", playbook="apply")
    replace_key = move + " and " + generate + ", with 'lost: replace' in its item for that run"
    return correct + ", or " + restore + ". " + replace_key


def _list_for_removal(keys: Sequence[IdentifiedKey]) -> Iterator[Obligation]:
    """Yield an obligation for each copy. The matches share a remedy, and so do the copies with their own file."""
    matches = [key for key in keys if key.is_match]
    if matches:
        remove = _offer_for_copies(f"remove {_join(matches)}", "remove_file", matches)
        release = ", run apply once with an item that has its path and state: absent, and run this again."
        remedy = "Make the application start a new key, " + remove + release
        yield from _build_for_copies(Kind.REMOVE_COPY, matches, remedy)

    keys = [key for key in keys if not key.is_match]
    whole_files = [key for key in keys if key.is_in_file and not key.may_share_file]
    if whole_files:
        remove = _offer_for_copies(f"Remove {_join(whole_files)}", "remove_file", whole_files)
        remedy = remove + ", and run this again."
        if not all(KeyLocation.parse(key.path).is_predecessor(key.key_id) for key in whole_files):
            remedy = remove + " if it is not in use, or else add it to keyops_keys. Then run this again."
        yield from _build_for_copies(Kind.REMOVE_COPY, whole_files, remedy)

    for key in keys:
        if not key.is_in_file:
            text = f"Remove {_join([key])} with its token's tools, or with apply and an item with state: absent"
            remedy = offer(text, "remove_file", host=key.host, path=key.path) + ". Then run this again."
            yield from _build_for_copies(Kind.REMOVE_COPY, [key], remedy)
        elif key.may_share_file:
            name = "the key" if key.part is None else f"key number {key.part}"
            text = f"Replace or delete only {name} in {key.host}:{key.path}, and keep the rest of that file"
            remedy = offer(text, "investigate", key_id=key.key_id) + ". Then run this again."
            yield from _build_for_copies(Kind.REMOVE_COPY, [key], remedy)


def _offer_for_copies(text: str, action: str, keys: Iterable[IdentifiedKey]) -> Remedy:
    return offer_each(text, action, [{"host": key.host, "path": key.path} for key in keys])


def _join(keys: Iterable[IdentifiedKey]) -> str:
    return ", ".join(describe_copies(keys))


def explain_stolen_agents(recorded: Sequence[Obligation]) -> list[Obligation]:
    """Return the vault's obligations for recovery agents whose own keys are stolen, with their remedy."""
    names = list(dict.fromkeys(obligation.person for obligation in recorded))
    text = f"Report the recovery agent {', '.join(names)} as lost (docs/reference/agents.md)."
    remedy = offer_each(text, "replace_agent", [{"agent": name} for name in names])
    return [replace(obligation, remedy=remedy) for obligation in recorded]


def explain_rebuilding(host: str, unrecoverable: Sequence[str]) -> Remedy:
    """Return the remedy for a host that is still compromised. ``unrecoverable`` names keys that only it may have."""
    rebuild = offer(f"Rebuild {host}", "rebuild_host", host=host)
    repeat = offer("run this again with keyops_rebuilt=true", "repeat", keyops_rebuilt="true")
    remedy = rebuild + " and " + repeat + ", or retire it."
    if not unrecoverable:
        return remedy

    save = offer("Save its disk before you wipe it", "investigate")
    return remedy + " " + save + f": today's agents cannot recover {', '.join(unrecoverable)}."
