# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the capabilities of a vault server's product and version from ``sys/health``.

Every read must see all earlier writes, so it must be answered by the active node:

- OpenBao 2.7 and later: a standby forwards a request whose ``X-Vault-Index`` names a state that it has not reached.
- HashiCorp Vault Community and OpenBao before 2.5: a standby forwards every request. Vault rejects the header.
- Vault Enterprise, OpenBao 2.5 and 2.6: a standby may serve stale reads, so the client connects to the active node.

Scans are used from OpenBao 2.7. OpenBao 2.6 accepts the capability ``scan`` too, so a policy that grants it is valid on
every node of a cluster that is being upgraded. HashiCorp Vault rejects such a policy.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

#: A storage index that no server has reached.
_UNREACHED_INDEX = str(2**63 - 1)


@dataclass(frozen=True)
class Product:
    """The capabilities of a vault server's product and version.

    Attributes:
        headers: The headers to send with every HTTP request.
        needs_active_node: Whether the client must connect to the active node, because standbys may not forward reads.
        shortcoming: Why the server should be upgraded, or an empty string.
        supports_scan: Whether the server is known to be OpenBao 2.7 or later, so that policies may grant ``scan``.
        has_pages: Whether its listings take ``limit`` and ``after``. HashiCorp Vault answers these with a warning
            instead of an empty listing.
    """

    headers: Mapping[str, str] = field(default_factory=dict)
    needs_active_node: bool = False
    shortcoming: str = ""
    supports_scan: bool = False
    has_pages: bool = True


def identify_product(health: Mapping[str, Any]) -> Product | None:
    """Return what a vault server supports, from the body of its health endpoint's response.

    Return None if OpenBao 2.7 or later reports no cluster ID yet. The client needs that ID for the HTTP headers that
    make a node forward reads to the cluster's leader.
    """
    version = _parse_version(str(health.get("version")))

    # OpenBao starts at 2.0 and does not report ``enterprise``. A Vault that omits it may be either edition.
    if "enterprise" in health or (version and version < (2, 0)):
        may_be_enterprise = health.get("enterprise") is not False
        return Product(needs_active_node=may_be_enterprise, has_pages=False)
    if version and version < (2, 5):
        return Product(shortcoming=f"vault.url: OpenBao {version[0]}.{version[1]} is untested")
    if version and version < (2, 7):
        return Product(
            needs_active_node=True,
            shortcoming=f"vault.url: standbys of OpenBao {version[0]}.{version[1]} may serve stale reads, so only the "
            "active node is used",
        )

    if not health.get("cluster_id"):
        return None
    future_state = json.dumps({"cluster": health["cluster_id"], "value": _UNREACHED_INDEX})
    index = base64.b64encode(future_state.encode()).decode()
    headers = {"X-Vault-Inconsistent": "forward-active-node", "X-Vault-Index": index}
    return Product(headers=headers, supports_scan=version is not None)


def _parse_version(text: str) -> tuple[int, int] | None:
    """Return the major and minor number of a version such as ``2.7.1``, or None if the text has another form."""
    match = re.match(r"([0-9]{1,4})\.([0-9]{1,4})\.", text)
    if not match:
        return None
    return int(match[1]), int(match[2])
