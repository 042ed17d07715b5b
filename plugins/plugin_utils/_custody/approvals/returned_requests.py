# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the recovery request that a host returns with what the controller has ordered.

The operator vouches for a request by reading out its code. A request that differs from the order therefore gets no
code and no letter, and is not stored. The ephemeral keys and the lifetime are not compared: a host may reuse an open
request.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError, RequestMismatch, SignatureInvalid
from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._pki.statements import request_statement
from ....module_utils._pki.statements.request_statement import RecoveryRequest, spell_destination

_REMEDY = (
    "It was not stored, and no agent was asked. The host may be faulty or compromised: investigate it, or request the "
    "keys on another host"
)


@dataclass(frozen=True)
class Order:
    """What a host is told to request. ``destinations`` has a key location, or an empty string, by key ID."""

    host: str
    key_owner: str
    reason: str
    destinations: Mapping[str, str]


def verify(envelope: str, order: Order) -> RecoveryRequest:
    """Return the recovery request in a base64 envelope; raise RequestMismatch unless it is signed and as ordered."""
    try:
        content = canonical.decode_base64(envelope)
        request_id = RecoveryRequest.read_unverified(content).compute_id()
        request = request_statement.verify(content, request_id)
    except (FormatError, SignatureInvalid) as error:
        cause = escape_controls(str(error))
        raise RequestMismatch(f"{order.host} has returned an invalid recovery request ({cause}). {_REMEDY}") from error

    differences = _list_differences(request, order)
    if differences:
        raise RequestMismatch(
            f"{order.host} has returned a recovery request that differs from the order in its "
            f"{' and '.join(differences)}. {_REMEDY}"
        )
    return request


def _list_differences(request: RecoveryRequest, order: Order) -> list[str]:
    """Return the names of the fields that differ. Their values are the host's text, and are not displayed."""
    common_ids = order.destinations.keys() & set(request.key_ids)
    # A reused request of an earlier release spells its destinations as the user did.
    returned = {key_id: spell_destination(request.get_destination(key_id)) for key_id in common_ids}
    ordered = {key_id: spell_destination(order.destinations[key_id]) for key_id in common_ids}
    matches = {
        "keys": set(request.key_ids) == set(order.destinations),
        "key owner": request.key_owner == order.key_owner,
        "host": request.host == order.host,
        "destinations": returned == ordered,
        "reason": request.reason == order.reason.strip(),
    }
    return [name for name, is_equal in matches.items() if not is_equal]
