# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the items that provisioning must leave to the own call of their role.

Only that call creates an item's first key or certificate, because the key's account may not exist before, and only that
call changes the certificate's names (role_names.py). A lost key is not skipped, so that it is reported as lost.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.messages import Message
from ....module_utils._protocol import csr, key_certificate, private_key
from ....module_utils._protocol.provisioned_keys import Options
from ..._ansible.managed_host import ManagedHost
from ..._certificates import issued, role_names
from ..._custody.archive import lost_keys
from ..._items.declarations import Declaration
from .provisioning_connection import ProvisioningConnection


@dataclass(frozen=True)
class _Specs:
    """By key, the options with which provisioning would generate a key, create its CSR and order its certificate."""

    generated: Mapping[str, private_key.KeyItem]
    csrs: Mapping[str, csr.KeyItem]
    orders: Mapping[str, key_certificate.KeyItem]


@dataclass(frozen=True)
class _Facts:
    """What the host and the vault have of the items of roles.

    Attributes:
        missing: The keys that do not exist on the host.
        archived: The keys that the vault expects there.
        inspections: By key, the host's report on the certificate, if provisioning would order one.
    """

    missing: Collection[str]
    archived: Collection[str]
    inspections: Mapping[str, key_certificate.InspectionRow]


def find_skipped(
    host: ManagedHost,
    connection: ProvisioningConnection,
    params: Options,
    declared: Sequence[Declaration],
    expected: Mapping[str, str] | None,
) -> dict[str, Message]:
    """Return, by the key of each item to skip, the warning.

    1. Select the items of roles whose keys provisioning would generate.
    2. Read what the host and the vault have of them. A host with such items is called once for this.
    3. Decide for each item.
    """
    generated = {item["key"]: item for item in params["generate"] if item["state"] == "present"}
    items = [item for item in declared if item.role and item.key in generated]  # 1
    if not items:
        return {}
    keys = {item.key for item in items}
    specs = _Specs(
        generated=generated,
        csrs={item["key"]: item for item in params["request"]},
        orders={str(item["key"]): item for item in params["certify"] if item["key"] in keys},
    )

    facts = _read_facts(host, connection, items, specs.orders, expected)  # 2

    skipped = {}
    for item in items:
        message = _explain_skipping(item, specs, facts)  # 3
        if message:
            skipped[item.key] = message
    return skipped


def _read_facts(
    host: ManagedHost,
    connection: ProvisioningConnection,
    items: Sequence[Declaration],
    orders: Mapping[str, key_certificate.KeyItem],
    expected: Mapping[str, str] | None,
) -> _Facts:
    """Ask the host for the items' keys and certificates, and then the vault for the keys that it expects."""
    # A key without a file counts as existing once it has a CSR.
    paths = {item.key: item.location.file or item.request.get("path") for item in items}
    inspection = connection.attach(key_certificate.INSPECT, None, list(orders.values())) if orders else None
    existing = connection.find_existing([path for path in paths.values() if path])
    reply = inspection.detach() if inspection else None
    inspections = dict(zip(orders, reply.results)) if reply else {}
    missing = {key for key, path in paths.items() if path and path not in existing}

    if host.vault is None:
        expected = {}
    archived = lost_keys.find_expected_keys(host.vault, host.name, list(paths), expected).in_task
    return _Facts(missing, archived, inspections)


def _explain_skipping(item: Declaration, specs: _Specs, facts: _Facts) -> Message | None:
    """Return the warning for an item that must be left to its role, or None if provisioning handles it."""
    is_missing = item.key in facts.missing
    is_archived = item.key in facts.archived
    if is_missing and is_archived and specs.generated[item.key]["lost"] != "replace":
        return None

    row = facts.inspections.get(item.key)
    if row and (row["certificate"] or row["error"]):
        differs = has_other_names(row, specs.csrs[item.key], specs.orders[item.key]["issuer_id"])
        return role_names.explain_kept_names(item) if differs else None
    if is_missing and (row or not is_archived):
        return role_names.explain_missing(item, "key")
    return role_names.explain_missing(item, "certificate") if row else None


def has_other_names(row: key_certificate.InspectionRow, item: csr.KeyItem, issuer_id: str | None) -> bool:
    """Return whether an installed certificate is known to have other names than its item requests."""
    try:
        return role_names.differ(issued.read(row["certificate"]), row["asked"], item, issuer_id)
    except KeyopsError:  # the pass reports an invalid item or file
        return False
