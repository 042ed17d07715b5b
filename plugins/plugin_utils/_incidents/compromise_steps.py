# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Word what the operator must still do after a compromise, apart from revocations."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents.compromise_report import list_copies
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents.host_keys import (
    SearchResult,
    explain_token_access,
)


def explain_undecided(key_ids: Sequence[str]) -> str:
    """Return the remedy for keys that a compromised host has used without proving that it has them."""
    text = f"Add {', '.join(key_ids)} to keyops_compromised_keys if the host had the key"
    add = offer(text, "repeat", keyops_compromised_keys=",".join(key_ids))
    return f"{add}, or else to keyops_spared_keys."


def list_for_key_ids(unknown: Collection[str], undecided: Sequence[str]) -> Iterator[str]:
    """Yield the steps for key IDs that may be mistyped, and for keys that may or may not be stolen."""
    if unknown:
        correct = offer(f"Correct the key ID {', '.join(sorted(unknown))}", "correct")
        give = offer("give its certificate", "repeat", keyops_compromised_certificate="FILE")
        omit = offer("If the key never had one, leave it out", "correct")
        yield f"{correct}, which neither the vault nor a host has, or {give}. {omit}."
    if undecided:
        yield explain_undecided(undecided)


def list_for_hosts(searches: Mapping[str, SearchResult], key_ids: set[str], only_copies: set[str]) -> Iterator[str]:
    """Yield the steps for the hosts that were not reached, that still have a stolen key, or on which a task failed.

    Args:
        key_ids: The stolen keys.
        only_copies: Those of them that may be needed to decrypt data, and that nobody can recover.
    """
    unreached = [name for name, search in searches.items() if search.problem]
    if unreached:
        text = f"Make {', '.join(unreached)} reachable, and run this again with that host included."
        for name in unreached:
            offer(text, "reach_host", host=name)
        yield text

    in_use = list_copies(searches, key_ids, is_declared=True)
    if in_use:
        yield offer(f"Fix what prevented the rotation of {', '.join(in_use)}, and run this again.", "repeat")

    whole_files = _select_whole_files(searches)
    removable = list_copies(whole_files, key_ids - only_copies, is_declared=False)
    if removable:
        remove = _offer_for_copies(f"Remove {', '.join(removable)}", "remove_file", whole_files, key_ids - only_copies)
        yield f"{remove}, or add it to keyops_keys, and run this again."

    yield from _list_for_shared_files(searches, key_ids - only_copies)

    needed = list_copies(searches, only_copies, is_declared=False)
    if needed:
        decrypt = _offer_for_copies("Decrypt its data", "decrypt_data", searches, only_copies)
        archive = offer("make it recoverable with the playbook archive", "run", playbook="archive")
        is_whole = needed == list_copies(whole_files, only_copies, is_declared=False)
        removal = "remove it" if is_whole else "delete only that key from its file"
        yield (
            f"Keep {', '.join(needed)} for now: it may have encrypted data, and today's agents cannot recover it, so "
            f"this may be the only usable copy. {decrypt}, or {archive}. Then {removal}, and run this again."
        )

    failed = [name for name, search in searches.items() if search.failure]
    if failed:
        yield offer(f"Fix the failure on {', '.join(failed)}, and run this again.", "repeat")


def list_for_old_libraries(searches: Mapping[str, SearchResult]) -> list[str]:
    """Return a step for each host that has post-quantum keys, but cannot tell whether one of them is stolen."""
    steps = []
    for host, search in searches.items():
        problems = [key.library_problem for key in search.keys if key.library_problem]
        if problems:
            repeat = offer("Then run this again", "repeat")
            steps.append(f"{host} may have the stolen key, but cannot identify {problems[0]}. {repeat}.")
    return steps


def list_for_unreadable_keys(searches: Mapping[str, SearchResult]) -> Iterator[str]:
    """Yield a step for each key in keyops_keys that its host cannot read, unless it only needs a newer library.

    Any of them may be a stolen key that is in use: the vault does not know every location of a signing key.
    """
    for host, search in searches.items():
        for key in search.keys:
            if key.is_declared and key.read_problem and not key.library_problem:
                remedy = _explain_unreadable_key(host, key.path)
                yield f"{host} may use a stolen key, but cannot read {key.read_problem}. {remedy}. Then run this again."


def _explain_unreadable_key(host: str, location: str) -> str:
    """Return how to make a key readable, or how to do without it."""
    if reference.is_token(location):
        return explain_token_access()

    correct = offer("Correct its passphrase in keyops_keys", "correct")
    restore = offer("restore the file", "restore_file", host=host, path=location)
    move = offer("Otherwise move it to another directory", "move_file", host=host, path=location)
    generate = offer("generate a new key with the playbook provision", "run", playbook="provision")
    return f"{correct}, or {restore}. {move} and {generate}; an archived key needs 'lost: replace' in its item for that"


def _select_whole_files(searches: Mapping[str, SearchResult]) -> dict[str, SearchResult]:
    """Return the searches with only the keys that have a file to themselves."""
    selected = {}
    for host, search in searches.items():
        selected[host] = replace(search, keys=tuple(key for key in search.keys if not key.may_share_file))
    return selected


def _list_for_shared_files(searches: Mapping[str, SearchResult], key_ids: set[str]) -> Iterator[str]:
    """Yield a step for each undeclared copy of these keys whose file must not be deleted."""
    for host, search in searches.items():
        for key in search.keys:
            if key.key_id in key_ids and not key.is_declared and key.may_share_file:
                part = key.row.get("part")
                name = f"key number {part}" if isinstance(part, int) else "the key"
                text = f"Replace or delete only {name} in {host}:{key.path}, and keep the rest of that file"
                yield f"{offer(text, 'investigate', key_id=str(key.key_id))}. Then run this again."


def _offer_for_copies(text: str, action: str, searches: Mapping[str, SearchResult], key_ids: set[str]) -> str:
    """Offer an action for each copy of these keys that keyops_keys does not list, and return the text."""
    for host, search in searches.items():
        for key in search.keys:
            if key.key_id in key_ids and not key.is_declared:
                offer(text, action, host=host, path=key.path)
    return text


def explain_stolen_agents(names: Sequence[str]) -> str:
    """Return the remedy for recovery agents whose own keys are stolen."""
    text = f"Report the recovery agent {', '.join(names)} as lost (docs/reference/agents.md)."
    for name in names:
        offer(text, "replace_agent", agent=name)
    return text


def explain_rebuilding(host: str, unrecoverable: Sequence[str]) -> str:
    """Return the remedy for a host that is still compromised. ``unrecoverable`` names keys that only it may have."""
    rebuild = offer(f"Rebuild {host}", "rebuild_host", host=host)
    repeat = offer("run this again with keyops_rebuilt=true", "repeat", keyops_rebuilt="true")
    remedy = f"{rebuild} and {repeat}, or retire it."
    if not unrecoverable:
        return remedy

    save = offer("Save its disk before you wipe it", "investigate")
    return f"{remedy} {save}: today's agents cannot recover {', '.join(unrecoverable)}."
