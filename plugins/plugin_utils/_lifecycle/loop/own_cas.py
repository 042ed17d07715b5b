# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The place of a key below its CAs, and the notes with which a host tells the run's other hosts about its own CAs."""

from __future__ import annotations

import contextlib
from typing import cast

from ....module_utils._base import messages, option_specs
from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import times
from ....module_utils._pki.keys import certificate_parts
from ....module_utils._protocol.csr_content import LimitOptions
from ..._ansible import declared_cas, validation
from ..._ansible.host_reply import explain_malformed_reply
from ..._certificates import ca_lineages, earlier_ca_limits, expiring_cas, new_ca_keys
from ..._certificates.ca_dependants import Dependant
from ..._state.ledger import observed_standing
from ..rotation import planned_keys
from ..rotation.planned_keys import PlannedKey
from . import results
from .history import LEAF
from .world import World


def count_level(world: World, planned: PlannedKey) -> int:
    """Return a key's level: 1 for a root, one more for each intermediate, and ``LEAF`` for any other key."""
    if "certificate_signing" not in (planned.inspected.item["usage"], planned.row["usage"]):
        return LEAF
    address = declared_cas.read_address(world.items.get_issuer(planned.key))
    if address is None:
        return 1
    declared = world.play.cas.list_chain(address) if world.play.cas else []
    # The inventory may not declare the CAs above it, and a new key has no chain yet.
    return max(2 + sum(not ca.is_root for ca in declared), 1 + len(planned_keys.read_lineage(planned.row)))


def describe_dependant(world: World, planned: PlannedKey) -> Dependant | None:
    """Return how a key depends on a CA on a host, if it does."""
    ca = declared_cas.read_settings(world.items.get_issuer(planned.key)) or {}
    if "host" not in ca or not planned.row["leaf"]:
        return None
    inspected = planned.inspected
    vault = world.host.vault
    return Dependant(
        ca=ca_lineages.name_ca(str(ca["host"]), str(ca["certificate"])),
        lineage=planned_keys.read_lineage(planned.row) if inspected.awaits_ca else inspected.issued_lineage,
        issuer_name=inspected.issuer_name,
        is_reported=vault is not None and observed_standing.find_key(vault, world.host.name, planned.key).has_former_ca,
    )


def announce(world: World) -> None:
    """Note the host's CAs as this task leaves them."""
    generated = world.history.list_generated()
    for planned in world.planned.values():
        if not planned.inspected.options.is_ca:
            continue
        is_renewed = results.read_outcome(world.history, planned.key) in ("rotated", "renewed")
        if is_renewed and world.host.check_mode:  # an incident also asks the CAs for their CRLs
            _announce_overdue_renewal(world, planned)
        if world.is_incident or not planned.row["key_id"]:
            continue
        _examine(world, planned, is_renewed)
        if world.has_role:
            _announce_lineage(world.host.name, planned)
        if world.has_role and planned.row["key_id"] in generated:
            new_ca_keys.add(str(planned.row["key_id"]))


def _announce_lineage(host: str, planned: PlannedKey) -> None:
    """Note the lineage of a CA, which may have changed since it was asked."""
    path = planned.inspected.item["certificate"]
    if not (path and planned.row["leaf"]):
        return
    with explain_malformed_reply("its certificates"):
        identifier, _issuer = certificate_parts.read_key_identifiers(bytes.fromhex(planned.row["leaf"]))
        subject = ca_lineages.read_subject(bytes.fromhex(planned.row["leaf"]))
    if identifier:
        lineage = [identifier.hex(), *planned_keys.read_lineage(planned.row)]
        ca_lineages.announce(ca_lineages.name_ca(host, path), lineage, subject)


def _examine(world: World, planned: PlannedKey, is_renewed: bool) -> None:
    """Note whether a CA's item renews it, and report its earlier certificates that lack a limit."""
    key_id = str(planned.row["key_id"])
    if world.items.can_renew(planned.key):
        expiring_cas.note_item(key_id, is_renewed)
    request = world.items.get_declaration(planned.key).request
    declared = {name: request[name] for name in option_specs.CA_LIMITS if name in request}
    if declared and world.host.vault:
        with contextlib.suppress(OptionError):  # the renewal fails for invalid limits
            limits, _advice = validation.read(option_specs.CA_LIMITS, declared)
            location = planned.key.partition("?")[0]
            messages.report(*earlier_ca_limits.check(world.host.vault, location, key_id, cast(LimitOptions, limits)))


def _announce_overdue_renewal(world: World, planned: PlannedKey) -> None:
    """Note an expired or uncertified CA that would be renewed. Its host is unchanged when it is asked for a CRL."""
    path = planned.inspected.item["certificate"]
    row = world.inspections.rows[planned.key]
    ends = filter(None, (row["not_after"], row["chain_not_after"]))
    if path and (not row["not_after"] or any(times.parse(end) <= world.criteria.now for end in ends)):
        ca_lineages.announce_overdue_renewal(ca_lineages.name_ca(world.host.name, path))
