# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which certificates each issuer is asked to revoke, and for which reason."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any, TypedDict

from ...module_utils._base.errors import OptionError
from .issuer_kinds import registry


class Offer(TypedDict, total=False):
    """The options of issuer_revocation. Only ``reason`` may be absent."""

    #: As the user wrote it.
    issuer: Any
    certificates: list[str]
    reason: str


def build(
    issuer: object, to_revoke: Sequence[str], to_confirm: Sequence[str], reason: str, compromised: Collection[str]
) -> list[Offer]:
    """Return the options of the module issuer_revocation for each reason. All certificates are PEM.

    Args:
        to_confirm: Those that the vault notes as revoked. Only the user's own CAs get them.
        compromised: Those of both lists whose reason is ``keyCompromise``.
    """
    certificates = list(to_revoke)
    if _may_have_lost_records(issuer):
        certificates.extend(to_confirm)
    stolen = [certificate for certificate in certificates if certificate in compromised]
    others = [certificate for certificate in certificates if certificate not in compromised]

    offers: list[Offer] = []
    if stolen:
        offers.append({"issuer": issuer, "certificates": stolen, "reason": "keyCompromise"})
    offers.append({"issuer": issuer, "certificates": others, "reason": reason})
    return offers


def _may_have_lost_records(issuer: object) -> bool:
    try:
        return registry.load(issuer).has_own_records
    except OptionError:  # it may be meant as such a CA; issuer_revocation then names the mistake
        return True
