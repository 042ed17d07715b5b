# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the items that provisioning must leave to the own call of their role.

Only that call creates an item's first key or certificate, because the key's account may not exist before, and only that
call changes the certificate's names (role_names.py). A lost key is not skipped, so that it is reported as lost.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils._base.errors import KeyopsError
from ....module_utils._protocol import csr, key_certificate
from ....module_utils._protocol.provisioned_keys import Options
from ..._ansible.managed_host import ManagedHost
from ..._certificates import issued, role_names
from ..._custody.archive import lost_keys
from ..._items.declarations import Declaration
from .provisioning_connection import ProvisioningConnection


def find_skipped(
    host: ManagedHost,
    connection: ProvisioningConnection,
    params: Options,
    declared: Sequence[Declaration],
    expected: Mapping[str, str] | None,
) -> dict[str, str]:
    """Return, by the key of each item to skip, the warning. A host with items of roles is called once for this."""
    generated = {item["key"]: item for item in params["generate"] if item["state"] == "present"}
    items = [item for item in declared if item.role and item.key in generated]
    if not items:
        return {}
    csrs = {item["key"]: item for item in params["request"]}
    keys = {item.key for item in items}
    orders = {str(item["key"]): item for item in params["certify"] if item["key"] in keys}
    # A key without a file counts as existing once it has a CSR.
    paths = {item.key: item.location.file or item.request.get("path") for item in items}

    inspection = connection.attach(key_certificate.INSPECT, None, list(orders.values())) if orders else None
    existing = connection.find_existing([path for path in paths.values() if path])
    reply = inspection.detach() if inspection else None
    rows = dict(zip(orders, reply.results)) if reply else {}
    archived = lost_keys.find_expected_keys(host.vault, host.name, list(paths), expected).in_task

    skipped = {}
    for item in items:
        is_missing = bool(paths[item.key]) and paths[item.key] not in existing
        if is_missing and item.key in archived and generated[item.key]["lost"] != "replace":
            continue
        row = rows.get(item.key)
        if row and (row["certificate"] or row["error"]):
            has_other_names = _has_other_names(row, csrs[item.key], orders[item.key]["issuer_id"])
            warning = role_names.explain_kept_names(host.name, item) if has_other_names else None
        elif is_missing and (row or item.key not in archived):
            warning = role_names.explain_missing(host.name, item, "key")
        else:
            warning = role_names.explain_missing(host.name, item, "certificate") if row else None
        if warning:
            skipped[item.key] = warning
    return skipped


def _has_other_names(row: key_certificate.InspectionRow, item: csr.KeyItem, issuer_id: str | None) -> bool:
    try:
        return role_names.differ(issued.read(row["certificate"]), row["asked"], item, issuer_id)
    except KeyopsError:  # the pass reports an invalid item or file
        return False
