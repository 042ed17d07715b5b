# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse new certificates for people who have left, also in tasks that do not name any key's owner."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ....module_utils._base.errors import OwnerRefused
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..._certificates.certificate_plans import CertificatePlan
from ..._state.ledger import owner_names, standing
from ..._state.ledger.commands import format_rotation_option
from ..._state.vault.contract import Vault
from . import certified_names


def refuse(vault: Vault | None, plans: Sequence[CertificatePlan]) -> list[CertificatePlan]:
    """Return the plans, with an error for each new certificate of such a person's key or address."""
    people_by_key_id = {}
    for plan in plans:
        if plan.csr and plan.needs_certificate:
            people_by_key_id[plan.csr.content.key_id] = certified_names.read_csr(plan.csr.content).list_people("")
    departed_keys = standing.find_departed_keys(vault, people_by_key_id)
    departed_people = standing.find_departed_owners(vault, frozenset().union(*people_by_key_id.values()))
    if vault and departed_people:
        successors = owner_names.find_successors(vault, departed_people)
        departed_people = frozenset(address for address in departed_people if not successors[address])

    checked = []
    for plan in plans:
        key_id = plan.csr.content.key_id if plan.csr else ""
        named = sorted(departed_people.intersection(people_by_key_id.get(key_id, ())))
        if named:
            remedy = offer("Take the address out of request, or remove the item", "correct")
            checked.append(_fail(plan, f"the CSR names {named[0]!r}, who has left", remedy))
        elif key_id in departed_keys:
            remedy = offer(f"run {APPLY.name} with {format_rotation_option(key_id)}", "replace_key", key_id=key_id)
            checked.append(_fail(plan, "the key's owner has left", "To give the next owner a new key, " + remedy))
        else:
            checked.append(plan)
    return checked


def _fail(plan: CertificatePlan, cause: str, remedy: Remedy) -> CertificatePlan:
    return replace(plan, error=OwnerRefused(f"{plan.item['certificate']}: {cause}", remedy).build_row())
