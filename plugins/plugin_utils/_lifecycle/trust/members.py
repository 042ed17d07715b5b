# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the ``ca_file`` and ``crl_file`` of one host current.

1. ``plan`` lists the CAs whose reports the host needs.
2. An errand asks each CA once, for all its members (ca_reports.py).
3. ``update`` sends the reports to the host, which verifies the CRLs and writes the files.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any, TypedDict

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError, OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import is_apply
from ....module_utils._pki.ca import trusted_cas
from ....module_utils._protocol import key_services as protocol
from ....module_utils._protocol.common import ErrorRow, TaskResult
from ..._ansible import ca_inventory
from ..._ansible.ca_inventory import CaInventory, InventoryCa
from ..._ansible.failures import Failure
from ..._ansible.host_reply import KeysFailed, explain_malformed_reply
from ..._ansible.managed_host import ManagedHost
from ..._ansible.play_access import PlayAccess
from ..._ansible.variable_scope import VariableScope
from ..._certificates import ca_lineages, early_members
from ..._state.ledger import member_crls, standing
from . import banned_roots, ca_reports, former_entries, trust_lists, trust_requests


class PlannedVisit(TypedDict):
    """A CA to ask for its report."""

    #: The fields of an ``InventoryCa``.
    ca: dict[str, Any]
    #: The members with the same text share the report.
    topic: str
    renews: bool


class TrustValues(TypedDict, total=False):
    """The return values of ``Member.plan`` and, from ``results`` on, of ``Member.update``."""

    is_member: bool
    visits: list[PlannedVisit]
    results: list[protocol.TrustRow]
    changed_keys: list[str]
    #: The keys whose services must be notified.
    served: list[str]


@dataclass(frozen=True)
class Membership:
    """The run in which a host updates its files.

    Attributes:
        caller: What the run does: ``provision``, ``rotate`` or ``compromise``.
        scope: The members with the same text share the CAs' reports.
        replaced_keys: The keys to which a rotation has given new certificates, or would have in check mode.
    """

    play: PlayAccess
    caller: str
    scope: str
    replaced_keys: Sequence[str]


class Member:
    """A host with items that have ``ca_file`` or ``crl_file``."""

    def __init__(
        self, host: ManagedHost, items: Sequence[protocol.KeyItem], membership: Membership, is_local: bool
    ) -> None:
        """Read the inventory, or raise a KeyopsError if it is invalid."""
        templar = membership.play.templar
        variables = membership.play.variables
        self._host = host
        self._variables = variables
        self._needs_crls = any(item["crl_file"] for item in items)
        self._caller = membership.caller
        self._scope = membership.scope
        self._replaced_keys = membership.replaced_keys

        names = (trust_lists.ROOTS, trust_lists.CRLS)
        ca_inventory.refuse_facts(variables, names)
        scope = VariableScope(templar, variables)
        roots, crls = (scope.evaluate_fully(variables.get(name), name) for name in names)
        inventory = CaInventory(templar, variables, is_local)
        cas = inventory.list_all(self._scope)
        self._skipped = inventory.skipped
        self._all_cas = cas
        self._lists = trust_lists.read(roots, crls if self._needs_crls else None, cas)
        trust_lists.add_single_cas(self._lists, items, cas)
        self._cas = trust_requests.select_cas(self._lists, cas, self._needs_crls)

    def plan(self) -> TaskResult:
        """Return the CAs to ask."""
        visits = []
        for ca in self._cas:
            visits.append(PlannedVisit(ca=asdict(ca), topic=self._name_topic(ca), renews=self._needs_crls))
            if self._is_in_later_batch(ca):
                for certificate in ca.certificates:
                    early_members.note(self._host.name, str(ca.item_host), certificate)
        return {"changed": False, **TrustValues(is_member=True, visits=visits)}

    def update(self, reported: Mapping[str, Mapping[str, Any]]) -> TaskResult:
        """Have the host write its files, or raise KeysFailed. ``reported`` is by CA name."""
        reports = {ca.name: ca_reports.load(reported[ca.name]) for ca in self._cas}
        for ca in self._cas:
            is_renewed = ca_lineages.has_overdue_renewal(
                ca_lineages.name_ca(str(ca.item_host), ca.options["certificate"])
            )
            if reports[ca.name].is_predicted:
                reports[ca.name].is_predicted = is_renewed or self._would_create(ca)
        unread = trust_requests.find_unread_for_people(self._lists, self._cas, reports)
        skipped = [*self._skipped, *unread.values()]
        cas = [ca for ca in self._cas if ca.name not in unread]
        request = trust_requests.build(self._lists, cas, reports, skipped)
        request["is_incident"] = self._caller == "compromise"
        request["replaced_keys"] = list(self._replaced_keys) if self._host.check_mode else []
        request["banned"] += banned_roots.find_listed(self._host.vault, request)
        reply = self._host.connection.call(protocol.TRUST, request)
        if reply.relay:
            kept = former_entries.select_kept(self._host, request, reply.relay, self._locate_cas(reports))
            request["needed"] = kept.needed
            request["explained"] = kept.for_unknown_hosts
            request["namesakes"] = kept.namesakes
            request["removable_roots"] = former_entries.list_removable_roots(self._host, reply.relay)
            messages.report(*kept.advice)
            messages.report(*former_entries.check_kept_crls(self._host.vault, reply.relay, kept.needed))
            reply = self._host.connection.call(protocol.TRUST, request)

        verb = "would be" if self._host.check_mode else "was"
        for path in dict.fromkeys(path for row in reply.results for path in row["written"]):
            self._host.show(escape_controls(f"{self._host.name}: {path} {verb} updated"))
        for reason in skipped:
            messages.report(
                Message("unread-people-ca", f"Members keep their entries, and get nothing new, from {reason}")
            )
        self._record_crls(reply.results)
        replaces_keys = self._caller != "provision" or is_apply()
        banned_roots.report(self._host.vault, request, reply.results, self._host.check_mode and replaces_keys)
        result = dict(reply.raw)
        changed_keys = [row["key"] for row in reply.results if row["written"]]
        # A rotation has already notified the services of the keys that were pending before.
        pending = [row["key"] for row in reply.results if row["pending"]]
        served = changed_keys if self._caller == "rotate" else pending
        result.update(TrustValues(changed_keys=changed_keys, served=served))
        errors = {row["key"]: row["error"] for row in reply.results if row["error"]}
        if errors:
            raise KeysFailed({**result, **Failure.of_keys(errors).build_result()})
        return result

    def _locate_cas(self, reports: Mapping[str, ca_reports.CaReport]) -> list[former_entries.DeclaredCa]:
        """Return where the inventory declares each CA, including those that this member does not ask."""
        located = []
        for ca in self._all_cas:
            chains = reports[ca.name].chains if ca.name in self._lists.root_names else []
            names = {trusted_cas.load([chain])[0].subject.rfc4514_string() for chain in chains}
            host = ca.item_host or ca.host
            located.append(former_entries.DeclaredCa(host, ca.options["key"], ca.certificates, names))
        return located

    def _record_crls(self, rows: Sequence[protocol.TrustRow]) -> None:
        """Record for the status which CRLs the host has."""
        if self._host.check_mode:
            return
        crls_by_key = {row["key"]: row["crls"] for row in rows if row["crls"] is not None}
        with explain_malformed_reply("its CRLs"):
            member_crls.record(self._host.vault, self._host.name, crls_by_key)

    def _name_topic(self, ca: InventoryCa) -> str:
        """Return the name of a CA's report. It is asked again after its own batch, which may have changed it."""
        return f"CA report {self._scope} {ca.name} {self._needs_crls} {self._is_in_later_batch(ca)}"

    def _would_create(self, ca: InventoryCa) -> bool:
        """Return whether a real run would create a missing CA before this member needs it."""
        if self._caller != "provision" or ca.item_host not in self._variables["ansible_play_hosts_all"]:
            return False
        return not self._is_in_later_batch(ca)

    def _is_in_later_batch(self, ca: InventoryCa) -> bool:
        hosts = list(self._variables["ansible_play_hosts"])
        batch = self._variables["ansible_play_batch"]
        return bool(batch) and batch[-1] in hosts and ca.item_host in hosts[hosts.index(batch[-1]) + 1 :]


#: ``Member.plan``, or ``Member.update`` with its argument.
TrustStep = Callable[[Member], TaskResult]


def is_member(host: ManagedHost, items: Sequence[protocol.KeyItem]) -> bool:
    """Return whether a host has such files, and is neither compromised nor retired."""
    if not any(item["ca_file"] or item["crl_file"] for item in items):
        return False
    return not (host.vault and standing.find_out_of_service(host.vault, [host.name]))


def find_undeclared_root(templar: Any, variables: Mapping[str, Any], is_local: bool, scope: str) -> ErrorRow | None:
    """Return the error with which a member's files would fail, if a trusted root names a CA that is not declared.

    ``scope`` is that of the later ``Membership``, so that the inventory is searched only once.
    """
    try:
        ca_inventory.refuse_facts(variables, (trust_lists.ROOTS,))
        roots = VariableScope(templar, variables).evaluate_fully(variables.get(trust_lists.ROOTS), trust_lists.ROOTS)
        if not any(isinstance(entry, Mapping) for entry in trust_lists.to_list(roots)):
            return None
        cas = CaInventory(templar, variables, is_local).list_all(scope)
    except KeyopsError:  # ``Member`` reports it
        return None
    try:
        trust_lists.require_declared_roots(roots, cas)
    except OptionError as error:
        return error.build_row()
    return None
