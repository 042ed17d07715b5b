# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Submit CSRs to an issuer that runs on the controller. key_certificate.py validates its certificates."""

from __future__ import annotations

import resource
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ...module_utils._base import remedies, sync_points
from ...module_utils._base.errors import IssuerRefused, KeyopsError
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol.issuer_types import IssuedRow
from .._ansible.failures import Failure
from .._ansible.host_reply import HostFailed
from .issuer_kinds import registry
from .issuer_kinds.issuer import IssuerContext, Order


@dataclass(frozen=True)
class IssuerReply:
    """An issuer's reply to one CSR: certificates as text, the reference of a pending request, or an error.

    Attributes:
        is_denied: The error is the reason for which the CA has denied the request.
        remedy: The steps of the remedy in ``error``.
    """

    issued: str = ""
    issued_by: str | None = None
    error: str = ""
    error_class: str = ""
    pending: str = ""
    is_denied: bool = False
    remedy: Remedy = remedies.NONE

    @classmethod
    def of_error(cls, error: KeyopsError) -> IssuerReply:
        """Return the reply for an error."""
        return cls(error=str(error), error_class=type(error).__name__, remedy=error.remedy)

    @property
    def failure(self) -> Failure:
        """Its error as a failure."""
        return Failure(self.error, self.error_class, remedies=self.remedy.steps)


@sync_points.afterwards()
def submit(issuer: Mapping[str, Any], orders: Sequence[Order], context: IssuerContext) -> list[IssuerReply]:
    """Submit CSRs to the CA that ``issuer`` configures, and return the certificate or the error for each."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # this process is about to hold the issuer's key
    try:
        result = registry.load(issuer).issue(orders, context)
    except HostFailed as error:
        result = error.result
    except KeyopsError as error:
        return [IssuerReply.of_error(error)] * len(orders)

    error_class = result.get("error_class") or IssuerRefused.__name__
    rows: list[IssuedRow] | None = result.get("results")
    if not rows:
        rows = [IssuedRow(issued=None, error=result["msg"])] * len(orders)

    replies = []
    for row in rows:
        issued = row.get("issued")
        if issued:
            replies.append(IssuerReply(issued, row.get("issued_by")))
        elif row.get("pending"):
            replies.append(IssuerReply(pending=row["pending"]))
        else:
            is_denied = row.get("is_denied", False)
            remedy = remedies.read(row) or remedies.read(result)
            replies.append(IssuerReply(error=row["error"], error_class=error_class, is_denied=is_denied, remedy=remedy))
    return replies
