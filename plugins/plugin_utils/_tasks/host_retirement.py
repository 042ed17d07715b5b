# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of host_retirement. The playbook calls it to check, then with ``record``, then with ``finish``.

1. The host's keys are those of keyops_keys with their successors and predecessors, and any file with a key that the
   vault records as the host's. Its other keys, such as sshd's, stay and are listed in the report. So do keys
   that other hosts hold (foreign_keys.py, token_removal.py), and the keys of CAs (retiring_cas.py).
2. Each of the host's keys to which data may be encrypted, and each key that the host has ever archived, must be
   recoverable by the current agents, unless it is waived or written off. Otherwise nothing is changed. The same holds
   while the host cannot read a file of a team's play, or one in which the vault last saw one of its keys.
3. Certificates are revoked only for keys that are retired with the host (ending_keys.py, unseen_hosts.py).
4. With ``record`` or ``finish``, the host is recorded as retired, so that no later run generates keys on it.
5. With ``finish``, the host's state directory is removed, and the vault no longer expects any key on the host.
   The directory stays if it may contain another host's receipts. Both wait while a key is left on a token.
6. The open obligations are returned (_state/ledger/obligations.py).
7. Once the playbook has given the members the new CRLs, a last call returns each ``crl_file`` that lacks them.

Hosts that exist have a task each. One task retires all that have left the inventory, and searches the vault once.
Only the hosts' own keys are assessed (retiring_survey.py). The calls of one playbook share an index of the history, so
that they read it once.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import partial
from typing import cast

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import FormatError, HostError, KeyopsError, OptionError, StateError
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._pki.keys import pem
from ...module_utils._pki.statements.codec import check_reason
from ...module_utils._protocol import host_retirement as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible import hsm_keys, named_hosts, run_files
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import explain_malformed_reply
from .._ansible.hsm_keys import SharedKey
from .._custody.membership.roster import build_roster
from .._custody.recoverability.survey import Survey
from .._items.declarations import Declaration
from .._lifecycle.removal import token_removal
from .._oversight.host_survey import reading
from .._oversight.host_survey.survey import HostSurvey
from .._oversight.status import incident_steps
from .._state.ledger import (
    certificate_standing,
    holders,
    holdings,
    key_managers,
    key_movements,
    member_crls,
    obligations,
    proven_keys,
    standing,
    unfinished_incidents,
    unwanted_requests,
)
from .._state.ledger.certificate_chains import Leaf
from .._state.ledger.entries import host_states, key_notes
from .._state.ledger.history_index import HistoryIndex
from .._state.ledger.key_evidence import KeyEvidence
from .._state.ledger.key_managers import KeyManagers
from .._state.ledger.obligations import Kind, Obligation
from .._state.ledger.unexpired_certificates import Certificate
from .._state.log import event_log, known_heads
from .._state.vault.contract import Vault
from .._state.vault.predicted import PredictedVault
from .._workflows.incidents import (
    compromise_report,
    ending_keys,
    foreign_keys,
    host_keys,
    recorded_obligations,
    retiring_cas,
    retiring_keys,
    retiring_stations,
    retiring_survey,
    revocations,
    stale_crl_files,
    unseen_hosts,
)
from .._workflows.incidents.retiring_survey import RetiringSurvey
from .._workflows.incidents.stale_crl_files import Members

#: The recorded state of each host of the run: those of this task, and ``other_hosts``.
_States = Mapping[str, standing.HostState]


@dataclass
class _Plan:
    """What happens to the keys of a task's hosts.

    Attributes:
        ending: The IDs of the keys that are retired with a host.
        locations: Where the hosts have had those keys.
        outliving: By key ID, the reason why a key does not end with one of the hosts.
        unrecoverable: An error for each earlier key that the current agents cannot recover.
        volumes: A line for each LUKS volume that has a disk key.
        shared: By location, why a key stays on its token.
        kept_files: The key files that stay for other hosts.
        unlogged: Pairs of key ID and detail, for the keys that are newly, or no longer, left to other hosts.
        keeps_state: Whether the state directory stays, because it may be another host's.
        missing: The declared locations at which the search has found no key.
        ca_keys: A line for each CA's key that stays.
        people: A line for each delivery that a station leaves behind, and what to do.
        obligations: What the retirement leaves undone on the hosts.
        staying, omissions: The other keys on the host, and what its search has skipped.
        cautions: The lines of the report's section WARNING.
    """

    keys_to_remove: list[retiring_keys.KeyToRemove] = field(default_factory=list)
    ending: set[str] = field(default_factory=set)
    locations: list[str] = field(default_factory=list)
    outliving: dict[str, str] = field(default_factory=dict)
    unrecoverable: list[KeyopsError] = field(default_factory=list)
    volumes: list[str] = field(default_factory=list)
    shared: dict[str, token_removal.Obstacle] = field(default_factory=dict)
    kept_files: list[foreign_keys.KeptFile] = field(default_factory=list)
    unlogged: list[tuple[str, str]] = field(default_factory=list)
    keeps_state: bool = False
    missing: list[str] = field(default_factory=list)
    ca_keys: list[Remedy] = field(default_factory=list)
    people: list[str] = field(default_factory=list)
    obligations: list[Obligation] = field(default_factory=list)
    staying: list[str] = field(default_factory=list)
    omissions: list[str] = field(default_factory=list)
    cautions: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class _CheckedHost:
    """A host whose retirement loses no key.

    Attributes:
        spared: The IDs of the keys that do not end with it, because they are left to a CA or to other hosts.
        outliving: By key ID, why a key is not removed.
    """

    retiring: ending_keys.RetiringHost
    spared: Set[str]
    outliving: Mapping[str, str]


@dataclass(frozen=True)
class _TokenSharing:
    """Which of a retiring host's keys are on tokens that other hosts use.

    Attributes:
        declarations: What the inventory declares with ``shared_hsm``.
        obstacles: By location, why a key stays on its token.
        on_shared_hsms: By key ID, the declaration under which the host has or had each key on a shared HSM.
    """

    declarations: token_removal.Declarations
    obstacles: Mapping[str, token_removal.Obstacle]
    on_shared_hsms: Mapping[str, SharedKey]


@dataclass(frozen=True)
class _DividedKeys:
    """The keys that were found on a retiring host, by what happens to them.

    Attributes:
        present: The IDs of the host's own keys that were found, whether they are removed or not.
        staying: The paths of the keys that the retirement does not concern.
        shared: By location, why a key stays on its token.
        ca_keys: The keys that stay because they are keys of CAs.
        kept_files: By path, the key files that stay for other hosts.
    """

    to_remove: Sequence[retiring_keys.KeyToRemove]
    present: set[str]
    staying: Sequence[str]
    shared: Mapping[str, token_removal.Obstacle]
    ca_keys: Sequence[retiring_keys.KeyToRemove]
    kept_files: Mapping[str, foreign_keys.KeptFile] = field(default_factory=dict)

    def keep_files(self, kept_files: Mapping[str, foreign_keys.KeptFile]) -> _DividedKeys:
        """Return the division in which these files are not removed."""
        to_remove = [item for item in self.to_remove if item.key.path not in kept_files]
        return replace(self, to_remove=to_remove, kept_files=kept_files)


def run(
    task: ControllerTask[protocol.Options],
    inventory: foreign_keys.Inventory | None = None,
    members: Members | None = None,
) -> TaskResult:
    """Retire a host: check that no key would be lost, and return the keys to remove and the certificates to revoke.

    Without ``inventory``, only the vault tells which keys hosts share.
    """
    task.vault.require_every_read()
    inventory = inventory or foreign_keys.Inventory()
    members = members or Members()
    params = task.params
    if params.get("_playbook_step") == protocol.LAST_STEP:
        return _confirm_crls(task, members)  # 7
    hosts = named_hosts.parse(params["host"], task.hosts)
    if not hosts or (len(hosts) > 1 and params["found"] is not None):
        raise OptionError("host: name one host, or several without found")
    check_reason(params["reason"])
    event_log.require_not_migrated(task.vault)
    known_heads.require_current(task.vault, outcome="the task was refused")
    if task.check_mode:
        task = replace(task, vault=PredictedVault.of(task.vault))

    of_other_vaults = set(filter(task.uses_other_vault, set(params["other_hosts"]).intersection(task.hosts)))
    other_hosts = [host for host in params["other_hosts"] if host not in of_other_vaults]
    states = standing.read_hosts(task.vault, [*hosts, *other_hosts])
    if params["rebuilt"]:
        return _return_to_service(task, hosts, states)

    build_roster(params["recovery_groups"])  # refuses invalid groups before the history is read
    history = _open_history(task)
    result = _retire(task, history, hosts, states, inventory, members)
    _keep_history(task, history)
    return result


def _open_history(task: ControllerTask[protocol.Options]) -> HistoryIndex:
    """Return the index of the vault's history, with what the earlier tasks of this playbook have read."""
    step = task.params.get("_playbook_step")
    kept = run_files.read(_name_history(task.vault)) if step else None
    scanning = partial(task.vault.scanning, stores_contents=not task.check_mode)
    # In the first step, the index of a later step is that of another retirement in the same run.
    if kept is None or (step == protocol.FIRST_STEP and kept["step"] != step):
        return HistoryIndex(task.vault, scanning=scanning)
    return HistoryIndex(task.vault, kept["sections"], scanning)


def _keep_history(task: ControllerTask[protocol.Options], history: HistoryIndex) -> None:
    """Store the index for the later tasks of this playbook."""
    step = task.params.get("_playbook_step")
    if not step:
        return
    try:
        run_files.write(_name_history(task.vault), {"step": step, "sections": history.sections})
    except StateError as error:  # the index only saves time
        cause = f"the next step may read the vault's history again, because {error.cause}"
        messages.report(Message("history-index-not-kept", cause, error.remedy))


def _name_history(vault: Vault) -> str:
    return f"index of the history of {vault.address} for a retirement"


def _retire(
    task: ControllerTask[protocol.Options],
    history: HistoryIndex,
    hosts: Sequence[str],
    states: _States,
    inventory: foreign_keys.Inventory,
    members: Members,
) -> TaskResult:
    """Take the numbered steps for hosts that leave service, and return the task's result."""
    params = task.params
    _require_known_hosts(task, history, states)
    search = _read_search(params, hosts[0], states[hosts[0]])
    if params["found"] is not None and task.host == hosts[0] and not params["finish"]:
        # The first call of a task compares the vault with the host's receipts.
        task.call(protocol.CHECK_VAULT, None, found=None)
        known_heads.require_current(task.vault, outcome="the task was refused")

    groups = params["recovery_groups"]
    known = retiring_survey.read(task.vault, history, groups, hosts, search, task.hosts, task.read_shared_keys)
    survey = known.survey
    plan = _plan_hosts(task, known, search, states, hosts, inventory)  # 1, 2
    certificates = revocations.read_certificates(task.vault, survey, plan.ending, ())
    revoked = _record_revocations(task, certificates)  # 3
    if revoked.to_revoke and inventory.read_declared:
        staying = set(task.hosts).difference(states)
        unseen_hosts.require_none(task.vault, history, plan.locations, staying, inventory.read_declared)

    changed = bool(revoked.newly_revoked)
    if plan.unlogged and (params["record"] or params["finish"]):
        changed = True
        if not task.check_mode:
            task.log.write(key_movements.RETIREMENT_ACTION, "success", plan.unlogged)
    for host in hosts:
        if (params["record"] or params["finish"]) and not states[host].is_retired:  # 4
            _record_host_state(task, host, host_states.RETIRED)
            changed = True
        if params["finish"] and not _has_key_on_token(plan, host):  # 5
            changed |= _remove_state(task, host, keeps_directory=plan.keeps_state)

    still_open = revoked.list_obligations(Kind.REVOKE_RETIRED_KEY)  # 6
    still_open += plan.obligations + _list_for_requests(task, hosts)
    crl_files = []
    if params["finish"] and not task.check_mode:
        still_open += _list_from_vault(task, known, hosts, still_open)
        crl_files = _find_crl_files(task, revoked.entries, members)
        messages.report(*obligations.list_problems(still_open))
    return {
        "changed": changed,
        "results": [item.build_row() for item in plan.keys_to_remove],
        "to_revoke": revoked.to_revoke,
        "to_confirm": revoked.to_confirm,
        "compromised": _list_compromised(task.vault, certificates),
        "serials": [certificate.description["serial"] for certificate in certificates],
        "left": obligations.list_left(still_open),
        "lines": _format_report(
            task, survey, plan, revoked, _list_last_sections(task, hosts, still_open, crl_files, members)
        ),
        "_members": sorted({file.host for file in crl_files}),
        "_crl_entries": revoked.entries,
        "_is_finished": params["finish"],
        **remedies.build_member([*(obligation.remedy for obligation in still_open), *_list_remedies(plan)]),
    }


def _list_remedies(plan: _Plan) -> list[Remedy]:
    """Return the remedies that the report shows for the keys that stay, or that cannot be recovered."""
    of_shared = [obstacle.explain_leaving().remedy for obstacle in plan.shared.values()]
    return [*of_shared, *plan.ca_keys, *(error.remedy for error in plan.unrecoverable)]


def _list_from_vault(
    task: ControllerTask[protocol.Options],
    known: RetiringSurvey,
    hosts: Sequence[str],
    found: Sequence[Obligation],
) -> list[Obligation]:
    """Return what the status lists for these hosts and ``found`` does not cover."""
    vault = task.vault
    recorded = unfinished_incidents.find_for_retired_hosts(
        vault,
        known.survey.archives,
        standing.read_hosts(vault, hosts),
        standing.list_banned(vault),
        {*task.hosts, "localhost"},
        partial(incident_steps.list_identities, task.read_shared_keys),
        known.history.read_movements,
    )
    return list(recorded_obligations.list_for_retirement(recorded, found))


def _has_key_on_token(plan: _Plan, host: str) -> bool:
    """Return whether a key is left on a host's token, and the operator has not accepted that."""
    on_token = [item for item in plan.obligations if item.kind is Kind.SEARCH_TOKEN and item.host == host]
    return bool(obligations.list_open(on_token))


def _list_for_requests(task: ControllerTask[protocol.Options], hosts: Sequence[str]) -> list[Obligation]:
    """Return an obligation for each request that a CA holds for these hosts."""
    by_hand = task.params["revoked_by_hand"] if task.params["finish"] else ()
    requests = unwanted_requests.find_of_hosts(task.vault, hosts)
    return unwanted_requests.list_obligations(unwanted_requests.close_reported(task.vault, requests, by_hand))


def _find_crl_files(
    task: ControllerTask[protocol.Options], entries: Sequence[member_crls.CrlEntry], members: Members
) -> list[member_crls.CrlFile]:
    """Return each ``crl_file`` that must have one of the revocations, which an earlier step has recorded."""
    return member_crls.find_affected(task.vault, task.hosts, entries, (), members.read_serials)


def _confirm_crls(task: ControllerTask[protocol.Options], members: Members) -> TaskResult:
    """Return what must still be done so that the members reject the revoked certificates."""
    entries = cast(list[member_crls.CrlEntry], task.params["_crl_entries"])
    files = _find_crl_files(task, entries, members)
    still_open = stale_crl_files.list_obligations(
        task.vault, files, members, task.list_key_locations, task.inventory, is_distributed=True
    )
    messages.report(*obligations.list_problems(still_open))
    return {
        "changed": False,
        "left": obligations.list_left(still_open),
        **remedies.build_member(obligation.remedy for obligation in still_open),
    }


def _list_compromised(vault: Vault, certificates: Sequence[Certificate]) -> list[str]:
    """Return as PEM the certificates whose keys are banned."""
    banned = standing.find_banned(vault, [certificate.key_id for certificate in certificates])
    compromised = [certificate for certificate in certificates if certificate.key_id in banned]
    return [pem.write("CERTIFICATE", certificate.der).decode() for certificate in compromised]


def _require_known_hosts(task: ControllerTask[protocol.Options], history: HistoryIndex, states: _States) -> None:
    """Raise OptionError if the name of any host of the run is probably mistyped."""
    unreported = [host for host in sorted(set(states).difference(task.hosts)) if not states[host].state]
    unproven = [host for host in unreported if not history.list_proven(host)]
    for host in proven_keys.select_keyless_hosts(task.vault, unproven):
        host_keys.require_known_host(host, task.hosts, is_in_vault=False, option="host")


def _plan_hosts(
    task: ControllerTask[protocol.Options],
    known: RetiringSurvey,
    search: HostSurvey,
    states: _States,
    hosts: Sequence[str],
    inventory: foreign_keys.Inventory,
) -> _Plan:
    """Check the hosts, decide which keys end with them, and record the certificates that the search has found."""
    plan = _Plan()
    survey = known.survey
    listed = frozenset(task.hosts)
    inspect_storage = partial(_inspect_storage, task)
    retirement = foreign_keys.Retirement(
        task.vault, survey.archives, known.history, listed, states.keys(), inventory, inspect_storage
    )
    checked = {}
    for host, proven in known.proven.items():
        declared = inventory.read_declared(host) if inventory.read_declared and host in listed else None
        ownership = foreign_keys.Ownership(retirement, search, proven)
        ownership.require_own_machine()
        checked[host] = _plan_removal(task, known, search, states, host, declared or (), ownership, plan)

    retiring = [item.retiring for item in checked.values()]
    read_movements = known.history.read_movements
    history = read_movements(())
    kept_ids = {file.key_id for file in plan.kept_files}
    for host, keys in ending_keys.classify(task.vault, survey, retiring, listed, states.keys(), read_movements).items():
        ending = keys.ending - checked[host].spared
        plan.ending.update(ending)
        plan.unlogged += _list_unlogged(history, keys.ending & kept_ids, ending)
        plan.outliving.update(keys.outliving)
        plan.outliving.update(checked[host].outliving)
        evidence = KeyEvidence(task.vault, ending, survey.archives)
        for locations in holders.find_proven_locations(evidence, host).values():
            plan.locations += locations
        known_ids = {*ending, *keys.outliving}
        plan.cautions += host_keys.describe_if_no_keys_known(task.vault, host, known_ids)
        if task.params["found"] is None and host in listed:  # otherwise its receipts have identified the vault
            declared_keys = task.list_key_locations(host)
            plan.obligations += host_keys.list_if_no_keys_known(
                task.vault, host, {*known_ids, *known.proven[host]}, declared_keys
            )
    if retiring_stations.may_have_people(hosts, survey, plan.locations, plan.outliving):
        plan.people = retiring_stations.describe_deliveries(task.vault, hosts)
    key_notes.add_certificates(task.vault, host_keys.list_certificates(search, plan.ending))
    return plan


def _list_unlogged(history: key_movements.History, left: Set[str], ending: Set[str]) -> list[tuple[str, str]]:
    """Return what the log lacks about the keys that are ``left`` to other hosts. The status relies on the log."""
    entries = [(key_id, key_movements.LEFT_TO_OTHERS) for key_id in left - history.left_to_others]
    entries += [(key_id, key_movements.NO_LONGER_LEFT) for key_id in ending & history.left_to_others]
    return sorted(entries)


def _inspect_storage(task: ControllerTask[protocol.Options], paths: list[str]) -> protocol.StorageReply:
    """Ask the retiring host on which kind of storage its key files are."""
    if task.host not in named_hosts.parse(task.params["host"], task.hosts):
        # No file is then known to be a separate copy.
        return protocol.StorageReply(hostname="", kinds={})
    storage = task.call(protocol.INSPECT_STORAGE, protocol.StorageRequest(paths=paths), found=None).relay
    with explain_malformed_reply("its storage"):
        has_kinds = isinstance(storage, dict) and isinstance(storage.get("kinds"), dict)
        if not has_kinds or not isinstance(storage.get("hostname"), str):
            raise FormatError("a member is missing")
    return storage


def _plan_removal(
    task: ControllerTask[protocol.Options],
    known: RetiringSurvey,
    search: HostSurvey,
    states: _States,
    host: str,
    declared: Sequence[Declaration],
    ownership: foreign_keys.Ownership,
    plan: _Plan,
) -> _CheckedHost:
    """Check that a host's retirement loses no key, and add to the plan what is removed and what stays.

    1. Select the host's keys among those that were found.
    2. Read which of them are on tokens that other hosts use. Those stay, and so do the keys of CAs.
    3. Read which of the remaining files other hosts need. Those stay too.
    4. Require that every other key, and each earlier key of the host, can be recovered.
    5. Add the outcome to the plan.

    Args:
        declared: The host's items, if they are known.
    """
    params = task.params
    survey = known.survey
    proven = known.proven[host]
    is_searched = params["found"] is not None
    managers = key_managers.read(task.vault if is_searched else None, host, task.list_key_locations(host) or ())
    selection = _select_keys(task, search, proven, declared, managers)  # 1
    sharing = _read_token_sharing(task, states, host, declared, selection.to_remove, known.on_shared_hsms[host])  # 2
    keys = _divide_keys(selection, sharing, proven, declared, task.is_issuer)
    keys = keys.keep_files(ownership.find_kept_files(keys.to_remove))  # 3

    unrecoverable = retiring_keys.list_unrecoverable(survey, proven - keys.present)  # 4
    if is_searched:
        # Once the retirement is recorded, the keys that were removed have passed this check, or were waived.
        blocking = [] if states[host].is_retired else unrecoverable
        obstacles = [*selection.obstacles, *blocking]
        retiring_keys.require_recoverable(
            task.vault, params["recovery_groups"], keys.to_remove, obstacles, task.inventory, managers
        )

    _add_keys(plan, keys, ownership)  # 5
    plan.missing += [key.path for key in search.absent] + retiring_keys.list_unfound(search, managers)
    plan.omissions += selection.omissions
    plan.unrecoverable += unrecoverable
    plan.volumes += retiring_keys.describe_volumes(survey, host)
    plan.obligations += retiring_keys.list_banned_keys(task.vault, search, set(keys.staying))
    if is_searched:
        plan.obligations += _list_left_on_tokens(task, search, states, selection.staying, sharing)

    retiring = ending_keys.RetiringHost(
        host,
        proven,
        keys.present,
        sharing.on_shared_hsms,
        is_searched=is_searched,
        ends_removed_keys=params["revoke_removed"],
    )
    return _CheckedHost(retiring, _collect_spared_ids(keys, sharing.declarations), _explain_outliving(keys, ownership))


def _list_left_on_tokens(
    task: ControllerTask[protocol.Options],
    search: HostSurvey,
    states: _States,
    staying: Collection[str],
    sharing: _TokenSharing,
) -> list[Obligation]:
    """Return an obligation for each key that stays on a token, although no other host uses it."""
    left = retiring_keys.find_left_on_tokens(task.vault, search, staying)
    shared = token_removal.find_obstacles(task.vault, states.keys(), task.hosts, left, sharing.declarations)
    unshared = sorted(left.keys() - shared.keys())
    return [retiring_keys.explain_left_on_token(search.name, location, left[location]) for location in unshared]


def _select_keys(
    task: ControllerTask[protocol.Options],
    search: HostSurvey,
    proven: frozenset[str],
    declared: Sequence[Declaration],
    managers: KeyManagers,
) -> retiring_keys.Selection:
    """Sort the locations of a retiring host. The predecessors of an item with ``old_keys: keep`` stay."""
    kept = retiring_keys.list_items_that_keep(declared)
    has_unreadable = any(key.key_id is None for key in search.keys)
    last_seen = holdings.find_last_seen_files(task.vault, [search.name])[search.name] if has_unreadable else {}
    selection = retiring_keys.select(search, proven, task.params["expendable"], managers, task.inventory, last_seen)
    predecessors = [item.key.path for item in selection.to_remove if item.is_kept_predecessor(kept)]
    to_remove = [item for item in selection.to_remove if not item.is_kept_predecessor(kept)]
    return replace(selection, to_remove=to_remove, staying=[*selection.staying, *predecessors])


def _read_token_sharing(
    task: ControllerTask[protocol.Options],
    states: _States,
    host: str,
    declared: Sequence[Declaration],
    keys: Sequence[retiring_keys.KeyToRemove],
    on_shared_hsms: Mapping[str, SharedKey],
) -> _TokenSharing:
    """Read from the inventory and the vault which of a host's keys other hosts use on a token."""
    locations = {item.key.path: item.key.key_id for item in keys if item.key.key_id}
    own = hsm_keys.read_items(item.options for item in declared).union(task.read_shared_keys(host))
    declarations = token_removal.Declarations(own, task.read_shared_keys, covers_successors=True)
    obstacles = token_removal.find_obstacles(task.vault, states.keys(), task.hosts, locations, declarations)
    return _TokenSharing(declarations, obstacles, on_shared_hsms)


def _divide_keys(
    selection: retiring_keys.Selection,
    sharing: _TokenSharing,
    proven: frozenset[str],
    declared: Sequence[Declaration],
    is_issuer: Callable[[str], bool],
) -> _DividedKeys:
    """Decide which of the selected keys stay on a shared token or for a CA, and which are removed."""
    successors = _find_shared_successors(selection.to_remove, sharing.obstacles, sharing.on_shared_hsms.keys())
    candidates = [item for item in selection.to_remove if item.key.path not in successors]
    foreign_paths = [item.key.path for item in candidates if item.may_be_another_hosts(sharing.obstacles, proven)]
    own_keys = [item for item in candidates if not item.may_be_another_hosts(sharing.obstacles, proven)]
    shared = {**sharing.obstacles, **successors}
    cas = retiring_cas.divide(own_keys, declared, is_issuer)
    return _DividedKeys(
        to_remove=[item for item in cas.to_remove if item.key.path not in shared],
        present={item.key.key_id for item in own_keys if item.key.key_id},
        staying=[*selection.staying, *foreign_paths],
        shared=shared,
        ca_keys=cas.kept,
    )


def _add_keys(plan: _Plan, keys: _DividedKeys, ownership: foreign_keys.Ownership) -> None:
    """Add to the plan which of a host's keys are removed, and which stay."""
    for item in keys.to_remove:
        other_holders = ownership.list_other_holders(str(item.key.key_id))
        plan.keys_to_remove.append(replace(item, other_holders=other_holders))
    plan.shared.update(keys.shared)
    plan.kept_files += keys.kept_files.values()
    plan.keeps_state |= bool(keys.kept_files) or ownership.has_foreign_receipts()
    plan.staying += keys.staying
    plan.ca_keys += [retiring_cas.explain_kept(item) for item in keys.ca_keys if item.key.path not in keys.shared]


def _collect_spared_ids(keys: _DividedKeys, declarations: token_removal.Declarations) -> set[str]:
    """Return the IDs of the keys that do not end with the host, because they are left to a CA or to other hosts."""
    spared = {str(item.key.key_id) for item in keys.ca_keys}
    spared.update(obstacle.key_id for path, obstacle in keys.shared.items() if declarations.select_own(path))
    spared.update(file.key_id for file in keys.kept_files.values())
    return spared


def _explain_outliving(keys: _DividedKeys, ownership: foreign_keys.Ownership) -> dict[str, str]:
    """Return, by key ID, why a key is not removed."""
    outliving = {str(item.key.key_id): retiring_cas.OUTLIVING for item in keys.ca_keys}
    outliving.update({obstacle.key_id: obstacle.explain_certificates() for obstacle in keys.shared.values()})
    for file in keys.kept_files.values():
        if not ownership.list_other_holders(file.key_id):  # otherwise ending_keys.py gives the reason
            outliving[file.key_id] = f"the key stays for {token_removal.format_hosts(file.users)}"
    return outliving


def _find_shared_successors(
    keys: Sequence[retiring_keys.KeyToRemove], shared: Mapping[str, token_removal.Obstacle], shared_ids: Set[str]
) -> dict[str, token_removal.Obstacle]:
    """Return, by location, why each successor on a shared HSM stays: for the same hosts as the key in use."""
    successors = {}
    for item in keys:
        obstacle = shared.get(item.declared.path)
        is_successor = KeyLocation.parse(item.key.path).is_successor
        if obstacle and obstacle.key_id in shared_ids and is_successor and item.key.key_id:
            successors[item.key.path] = replace(obstacle, location=item.key.path, key_id=item.key.key_id)
    return successors


def _list_last_sections(
    task: ControllerTask[protocol.Options],
    hosts: Sequence[str],
    still_open: Sequence[Obligation],
    crl_files: Sequence[member_crls.CrlFile],
    members: Members,
) -> list[compromise_report.Section]:
    """Return what the operator must do after a retirement. A report with nothing of that kind has no such section."""
    if not (task.check_mode or task.params["finish"]):
        return []
    is_open = bool(obligations.list_open(still_open))
    condition = "Once this playbook succeeds, remove" if is_open or crl_files else "Remove"
    listed = [host for host in hosts if host in task.hosts]
    advice = [f"{condition} {host} from the inventory. Until then, apply fails for it." for host in listed]
    advice += stale_crl_files.list_advice(crl_files, members)
    sections = compromise_report.list_closing_sections(still_open, advice, task.check_mode)
    return [(heading, lines) for heading, lines in sections if lines != [compromise_report.NOTHING]]


def _format_report(
    task: ControllerTask[protocol.Options],
    survey: Survey,
    plan: _Plan,
    revoked: revocations.RevocationStatus,
    last_sections: Sequence[compromise_report.Section],
) -> list[str]:
    outliving = {key_id: reason for key_id, reason in plan.outliving.items() if key_id not in plan.ending}
    removed_paths = [item.key.path for item in plan.keys_to_remove]
    left_to_others = [shared.explain_leaving().format() for shared in plan.shared.values()]
    left_to_others += [file.explain(task.hosts) for file in plan.kept_files]
    if plan.keeps_state:
        left_to_others.append("The state directory stays, because it may have the receipts of another host's keys")
    sections = [
        ("Would be removed" if task.check_mode else "Removed", removed_paths),
        ("Not removed, because other hosts use them", left_to_others),
        ("Not found, so not destroyed by this run", plan.missing),
        ("Not removed, because they are keys of CAs", [line.text for line in plan.ca_keys]),
        ("People whose deliveries were open at the last run of people", plan.people),
        ("Other keys, which stay on the host", plan.staying),
        ("LUKS volumes, whose keyslots are left alone", plan.volumes),
        *revoked.list_sections(task.check_mode),
        ("Not revoked", _list_certificates_left_valid(task.vault, survey, outliving)),
        ("NOT recoverable", [str(error) for error in plan.unrecoverable]),
        ("Not searched", plan.omissions),
        ("WARNING", plan.cautions),
        *last_sections,
    ]
    return compromise_report.format_sections(sections)


def _record_host_state(task: ControllerTask[protocol.Options], host: str, state: str) -> None:
    """Record in the central key archive and its event log that a host is retired, or reinstalled and in use again.

    ``state`` is ``retired`` or ``rebuilt``, respectively.
    """
    if not task.check_mode:
        detail = key_movements.format_event_prefix(host, state) + task.params["reason"]
        task.log.write(key_movements.RETIREMENT_ACTION, "success", detail=detail)
    with task.log.refusals_recorded(key_movements.RETIREMENT_ACTION, []):
        host_states.add(task.vault, host, state, task.params["reason"])


def _return_to_service(task: ControllerTask[protocol.Options], hosts: Sequence[str], states: _States) -> TaskResult:
    """Record retired hosts as rebuilt, so that they can get keys again, and return the task's result.

    Raise OptionError unless every host of the run is retired or already rebuilt.
    """
    for host, known in states.items():
        if known.state not in (host_states.RETIRED, host_states.REBUILT):
            remedy = offer("Correct the name, or leave it out", "correct")
            raise OptionError(f"rebuilt: {host} is not retired", remedy)
    retired = [host for host in hosts if states[host].is_retired]
    for host in retired:
        _record_host_state(task, host, host_states.REBUILT)
    return {
        "changed": bool(retired),
        "results": [],
        "to_revoke": [],
        "to_confirm": [],
        "compromised": [],
        "serials": [],
        "left": [],
        "lines": [],
    }


def _read_search(params: protocol.Options, host: str, state: standing.HostState) -> HostSurvey:
    """Parse the option ``found``: the result of searching a host for private keys; empty if the host no longer exists.

    Raises:
        OptionError: The host is compromised, so its search is not trusted.
        HostError: The search failed or is incomplete.
    """
    if params["found"] is None:
        return HostSurvey(host)
    if state.is_compromised:
        wipe = offer("wipe it", "rebuild_host", host=params["host"])
        repeat = offer("set keyops_host_is_gone=true", "repeat", keyops_host_is_gone="true")
        raise OptionError(f"{params['host']} is compromised, so its replies are not trusted", wipe + ", and " + repeat)
    search = reading.read_searched_host(host, params["found"])
    if search.unreadable_lists:
        raise OptionError(
            f"{params['host']} is not retired, because not all its keys are known: {search.unreadable_lists}"
        )
    if search.has_reached_limit:
        raise HostError(f"{params['host']}: its search reached a limit", host_keys.explain_limit())
    problem = retiring_keys.select(search, (), ()).problem
    if problem:
        reach = offer("Make the host reachable, and run this again", "reach_host", host=params["host"])
        raise HostError(
            f"{params['host']}: {problem}", reach + ". If the host no longer exists, give keyops_host_is_gone=true"
        )
    return search


def _record_revocations(
    task: ControllerTask[protocol.Options], certificates: Sequence[Certificate]
) -> revocations.RevocationStatus:
    """Record the certificates that the task's options report as revoked, and return all by revocation status."""
    params = task.params
    by_hand = revocations.drop_other_serials(params["revoked_by_hand"], params["other_serials"], certificates)
    status = revocations.group_by_status(task.vault, certificates, params["revoked"], by_hand)
    if params["other_hosts"]:  # a prediction: these hosts may stay, or another serial number may be mistyped
        status.newly_revoked.clear()
    if status.newly_revoked and not task.check_mode:
        task.log.write(key_movements.RETIREMENT_ACTION, "success", revocations.list_event_keys(certificates, status))
        revocations.record(task.vault, certificates, status)
    return status


def _list_certificates_left_valid(vault: Vault, survey: Survey, reasons: Mapping[str, str]) -> list[str]:
    """Describe each unrevoked certificate whose key stays in use after a host is retired.

    ``reasons`` maps the IDs of these keys to the reason why they stay in use.
    """
    certificates = revocations.read_certificates(vault, survey, reasons.keys(), ())
    revoked = certificate_standing.find_directly_revoked(vault, [Leaf(certificate.der) for certificate in certificates])
    lines = []
    for certificate in certificates:
        if Leaf(certificate.der) not in revoked:
            lines.append(f"{certificate.summary}: {reasons[certificate.key_id]}")
    return lines


def _remove_state(task: ControllerTask[protocol.Options], host: str, keeps_directory: bool) -> bool:
    """Remove this collection's state directory from a retired host, and return whether the host has changed.

    The central archive also stops expecting any keys on the host.
    """
    changed = False
    if task.params["found"] is not None and not keeps_directory:
        changed = task.call(protocol.REMOVE_STATE, None, found=None).changed
    holdings.release_all(task.vault, host)
    return changed
