# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which CAs a station asks to renew the CRLs that its delivered certificates need.

The issuers of ``keyops_people_keys`` are asked in every run, as those of a host's items are. Any other declared CA,
such as a former issuer or a root, is asked only while the vault shows that a needed CRL is due.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any, TypedDict

from ....module_utils._base import messages
from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._protocol.common import TaskResult
from ..._ansible.ca_inventory import CaInventory, InventoryCa
from ..._ansible.failures import Failure, FailureValues
from ..._ansible.managed_host import ManagedHost
from ..._ansible.play_access import PlayAccess
from ..._state.ledger import certificates_in_use, known_cas, standing
from ..._state.ledger.entries import ca_copies
from ..._state.ledger.presence import RunHosts
from ..._state.vault.contract import Vault
from ..._state.vault.open import EmptyVault
from ..provisioning import issuer_upkeep
from . import ca_reports


@dataclass(frozen=True)
class Station:
    """A host that may have delivered certificates.

    Attributes:
        scope: The hosts with the same text share the search of the inventory.
        issuers: Its people's issuers, by the position of an entry that has each.
    """

    play: PlayAccess
    scope: str
    issuers: Mapping[int, Mapping[str, Any]] = field(repr=False)
    has_people: bool
    has_exports: bool


class CrlPlan(TypedDict, total=False):
    """The return values of ``plan``. It has the others only if ``has_delivered``."""

    has_delivered: bool
    #: By key identifier, a description of each due CRL.
    due: dict[str, str]
    #: The key identifiers of those that are overdue.
    overdue: list[str]
    #: The fields of the declared CAs that may have those keys.
    cas: list[dict[str, Any]]
    #: Why issuers have failed.
    failures: list[FailureValues]


class UsedCrls(TypedDict):
    """The return values of ``list_used``."""

    ca_ids: list[str]
    #: By key identifier, the unknown hosts that use a CRL. They may have been deleted, so they fail no run.
    unknown_users: dict[str, list[str]]


def list_used(host: ManagedHost) -> TaskResult:
    """Return the key identifiers of the CAs whose CRLs must not expire."""
    used = certificates_in_use.find_used_crls(host.required_vault, host.all_names)
    users = certificates_in_use.find_unknown_crl_users(host.required_vault, RunHosts(host.all_names, seen=[host.name]))
    unknown_users = {ca_id: sorted(hosts) for ca_id, hosts in users.items()}
    return {"changed": False, **UsedCrls(ca_ids=sorted(used), unknown_users=unknown_users)}


def plan(station: Station, host: ManagedHost, is_local: bool) -> TaskResult:
    """Renew the CRLs of the issuers whose keys are files on the controller, and return a ``CrlPlan`` for the rest."""
    vault = host.vault
    if vault is None or isinstance(vault, EmptyVault):
        return {"changed": False, **CrlPlan(has_delivered=False)}
    delivered = certificates_in_use.DeliveredCas(vault, host.check_mode)
    if station.has_people:
        delivered.include_people()
    if station.has_exports:
        delivered.include_exports()
    uses = delivered.list_uses(host.name)
    if not uses:
        return {"changed": False, **CrlPlan(has_delivered=False)}

    upkeep = _renew_on_controller(station, host)
    names = {ca_id: f"a CA above {use.issuer}" for use in uses for ca_id in use.lineage}
    names.update({use.ca_id: f"the CA {use.issuer}" for use in uses})
    expiries = known_cas.find_due_crls(vault, names)
    due = {ca_id: escape_controls(f"the CRL of {names[ca_id]}, valid until {end}") for ca_id, end in expiries.items()}

    cas = []
    if due:
        try:
            cas = CaInventory(station.play.templar, station.play.variables, is_local).list_all(station.scope)
        except OptionError as error:
            cause = f"The inventory was not searched for the CAs whose CRLs are due: {error.cause}"
            messages.report(Message("unsearched-ca-inventory", cause, error.remedy))
    failures = [Failure.of_row(row) for row in upkeep.errors.values()]
    remaining = CrlPlan(
        has_delivered=True,
        due=due,
        overdue=sorted(known_cas.find_overdue_crls(vault, due)) if due else [],
        cas=[asdict(ca) for ca in cas if _may_sign(vault, ca, due)],
        failures=[failure.dump() for failure in failures],
    )
    return {"changed": bool(upkeep.renewed_crls), **remaining}


def list_known_ids(vault: Vault | None, ca: InventoryCa) -> set[str]:
    """Return the key identifiers that a CA had when a run last reached it. An online CA may have further ones."""
    copy = ca_copies.read(vault, ca.host, ca.options["key"])
    return ca_reports.list_identifiers(copy) if copy else set()


def _may_sign(vault: Vault, ca: InventoryCa, ca_ids: Collection[str]) -> bool:
    """Return whether a CA is in service, and may have one of these keys."""
    if ca.host and standing.find_out_of_service(vault, [ca.host]):
        return False
    known = list_known_ids(vault, ca) if ca.options.get("offline") else set()
    return not known or not known.isdisjoint(ca_ids)


def _renew_on_controller(station: Station, host: ManagedHost) -> issuer_upkeep.Upkeep:
    issuers = {str(position): issuer for position, issuer in station.issuers.items()}
    upkeep = issuer_upkeep.Upkeep()
    issuer_upkeep.renew_crls(upkeep, issuers, host.vault, host.playbook_dir, host.check_mode)
    for line in upkeep.describe_renewals(host.check_mode):
        host.show(line)
    if not host.check_mode:
        issuer_upkeep.record_dates(issuers, host.vault, host.playbook_dir)
    return upkeep
