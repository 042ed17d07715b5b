# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which certificates each issuer is asked to revoke."""

from __future__ import annotations

DOCUMENTATION = r"""
name: revocation_offers
short_description: "Internal: Decide which certificates each issuer is asked to revoke"
version_added: 1.1.0
description:
  - The playbooks C(compromise) and C(retire_host) use this filter. Its result contains the issuers' secrets.
author: keyops.lifecycle maintainers (@keyops)
positional: to_revoke, to_confirm, reason, compromised
options:
  _input:
    description: The issuers, each like C(keyops_issuer).
    type: list
    elements: dict
    required: true
  to_revoke:
    description: The PEM certificates that every issuer gets.
    type: list
    elements: str
    required: true
  to_confirm:
    description: The PEM certificates that the vault notes as revoked. Only a CA whose records can be lost gets them.
    type: list
    elements: str
    required: true
  reason:
    description: The revocation reason.
    type: str
    required: true
  compromised:
    description: The PEM certificates whose reason is C(keyCompromise) instead. They get an offer of their own.
    type: list
    elements: str
    default: []
    version_added: 1.4.0
"""

EXAMPLES = r"""
- name: Revoke at the host's issuer
  keyops.lifecycle.issuer_revocation:
    issuer: "{{ offer.issuer }}"
    certificates: "{{ offer.certificates }}"
    reason: "{{ offer.reason }}"
  vars:
    offer: >-
      {{ [keyops_issuer]
         | keyops.lifecycle.revocation_offers(incident.to_revoke, incident.to_confirm, 'keyCompromise') | first }}
"""

RETURN = r"""
_value:
  description: For each issuer, the options C(issuer), C(certificates) and C(reason) of its revocation.
  type: list
  elements: dict
"""

from collections.abc import Callable, Sequence

from ..plugin_utils._certificates.revocation_offers import Offer, build


def revocation_offers(
    issuers: Sequence[object],
    to_revoke: Sequence[str],
    to_confirm: Sequence[str],
    reason: str,
    compromised: Sequence[str] = (),
) -> list[Offer]:
    """Return the options of the module issuer_revocation for each issuer and reason."""
    offers: list[Offer] = []
    for issuer in issuers:
        offers += build(issuer, to_revoke, to_confirm, reason, compromised)
    return offers


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"revocation_offers": revocation_offers}
