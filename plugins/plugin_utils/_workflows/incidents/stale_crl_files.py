# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Account for each ``crl_file`` that must get an incident's revocations.

A member accepts a revoked certificate until its file has the new CRL, and its service has loaded that file. The
evidence is the CRL's date, which the member records in the vault, and that it has finished the play that updates it.
A foreign CA's CRL must list the serial number.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible.managed_host import ListLocations
from ..._state.ledger import key_managers
from ..._state.ledger.key_managers import Manager
from ..._state.ledger.member_crls import CrlFile, ReadSerials
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.vault.contract import Vault

_MAX_NAMED_FILES = 10


@dataclass(frozen=True)
class Members:
    """What the hosts' variables show.

    Attributes:
        has_roots: Returns whether a host has ``keyops_trusted_roots``, without which no ``crl_file`` is updated.
        is_unfinished: Returns whether a host has begun to update its files, and has not reached the end of that.
        read_serials: Reads a CRL in a host's ``keyops_crls``.
        list_reloaded: Returns the services that a host only reloads for a ``crl_file``; None if they are unknown.
    """

    has_roots: Callable[[str], bool] = lambda _host: True
    is_unfinished: Callable[[str], bool] = lambda _host: False
    read_serials: ReadSerials = lambda _host, _ca_id, _this_update: None
    list_reloaded: Callable[[str], Sequence[str] | None] = lambda _host: ()


def list_obligations(
    vault: Vault,
    files: Sequence[CrlFile],
    members: Members,
    list_locations: ListLocations,
    inventory: Sequence[str],
    is_distributed: bool,
) -> list[Obligation]:
    """Return what must still be done so that the members reject the revoked certificates.

    Until the playbook has distributed the CRLs, that is only what it cannot do itself.
    """
    blocked = _list_blocked(_find_outdated(vault, files, list_locations), members, inventory)
    if not is_distributed:
        return blocked
    listed = {(obligation.host, obligation.location) for obligation in blocked}
    others = [file for file in files if (file.host, file.key) not in listed]
    return [*blocked, *_list_unconfirmed(others, members)]


def list_advice(files: Sequence[CrlFile], members: Members) -> list[str]:
    """Return a step if services get these files only by a reload. No run can see which CRL a service has loaded."""
    services = []
    for host in sorted({file.host for file in files}):
        names = members.list_reloaded(host)
        services += [f"{name} on {host}" for name in (["the services"] if names is None else names)]
    if not services:
        return []
    listed = escape_controls(join_first(services, _MAX_NAMED_FILES))
    return [
        f"A reload can fail silently, and these services get the new crl_file only by a reload: {listed}. Restart "
        "them, or test that each rejects a revoked certificate whose key you have, for example with "
        "curl --cert CERTIFICATE --key KEY https://HOST/."
    ]


def _find_outdated(vault: Vault, files: Sequence[CrlFile], list_locations: ListLocations) -> dict[CrlFile, Manager]:
    """Return the files that lack a revocation, each with the manager of its key.

    If a host's items are unknown, they may have the key, so it counts as theirs.
    """
    outdated = [file for file in files if file.needs_update]
    declared = {}
    for host in {file.host for file in outdated}:
        locations = list_locations(host)
        declared[host] = [file.key for file in outdated if file.host == host] if locations is None else locations
    managers = key_managers.read_all(vault, declared)
    return {file: managers[file.host].find(file.key) for file in outdated}


def _list_blocked(outdated: Mapping[CrlFile, Manager], members: Members, inventory: Sequence[str]) -> list[Obligation]:
    """Return an obligation for each file that lacks a revocation, and that the playbook cannot update."""
    obligations = []
    for file, manager in outdated.items():
        obstacle = _explain_obstacle(file, manager, members.has_roots, inventory)
        if obstacle:
            obligations.append(Obligation(Kind.DECLARE_CRL_FILE, file.host, location=file.key, remedy=obstacle))
    return obligations


def _explain_obstacle(
    file: CrlFile, manager: Manager, has_roots: Callable[[str], bool], inventory: Sequence[str]
) -> Remedy | None:
    """Return why the playbook cannot update a file, with the remedy, or None if it can."""
    problem = escape_controls(f"The crl_file of {file.host}:{file.key} still accepts a revoked certificate")
    if manager.is_play:
        remedy = manager.offer_play(inventory) + " and then run this again."
        return f"{problem}, and only your own play can update it. " + remedy
    if manager.is_unknown:
        remedy = offer("Add it to keyops_keys, and run this again", "add_item")
        removal = "If its service is gone, give the key an item with state: absent, and run apply"
        return f"{problem}, because that key is not in keyops_keys. " + remedy + f". {removal}."
    if not has_roots(file.host):
        remedy = offer("Set it in the inventory, and run this again", "correct")
        return f"{problem}, because its host has no keyops_trusted_roots. " + remedy + "."
    return None


def _list_unconfirmed(files: Sequence[CrlFile], members: Members) -> Iterator[Obligation]:
    """Yield an obligation for each file that the playbook should have updated, unless evidence shows it."""
    kind = Kind.UPDATE_CRL_FILE
    unfinished = set(filter(members.is_unfinished, {file.host for file in files}))
    interrupted = [file for file in files if file.host in unfinished]
    repeat = offer("Fix the failure, or the task that has ended the play, and run this again", "repeat")
    cause = "its host has not finished the play that updates it"
    yield from _build(kind, interrupted, f"may not be in effect, because {cause}", repeat)

    older = [file for file in files if file.is_older and file.host not in unfinished]
    skipped = [file for file in older if file.lacks_known_crl]
    include = offer("Include its host, correct what the warnings above name, and run this again", "repeat")
    record = offer("If its item no longer has a crl_file, run apply first", "run", playbook="apply")
    yield from _build(kind, skipped, "still accepts a revoked certificate", include + ". " + record)

    foreign = [file for file in older if not file.lacks_known_crl]
    update = offer("Put the CA's new CRL into keyops_crls, and run this again with that host included", "correct")
    for file in foreign:
        yield from _build(Kind.UPDATE_FOREIGN_CRL, [file], "has a CRL that lacks a revoked certificate", update)


def _build(kind: Kind, files: Sequence[CrlFile], statement: str, remedy: Remedy) -> list[Obligation]:
    """Return an obligation for each file. Their common cause names the files, and continues with ``statement``."""
    names = join_first([f"{file.host}:{file.key}" for file in files], _MAX_NAMED_FILES)
    cause = escape_controls(f"The crl_file of {names} {statement}")
    return [Obligation(kind, file.host, location=file.key, cause=cause, remedy=remedy + ".") for file in files]
