# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Merge the revocation results of several issuers."""

from __future__ import annotations

DOCUMENTATION = r"""
name: merged_revocations
short_description: "Internal: Merge the revocation results of several issuers"
version_added: 1.0.0
description:
  - Returns one row for each distinct certificate. V(revoked) outranks V(failed), which outranks V(unknown).
  - A certificate that is missing from an issuer's C(results) counts as failed there.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: >-
      For each issuer, the C(certificates) that it was offered, in PEM, and the C(result) of its task. The result of an
      issuer that cannot revoke has C(unsupported=true).
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: Show what was revoked
  ansible.builtin.debug:
    msg: "{{ [{'certificates': offered, 'result': revocation}] | keyops.lifecycle.merged_revocations }}"
"""

RETURN = r"""
_value:
  description: Rows like the C(results) of M(keyops.lifecycle.vault_revocation), with C(crl) if a CRL file lists one.
  type: list
  elements: dict
"""

from collections.abc import Callable

from ..module_utils._base.errors import FormatError
from ..module_utils._protocol.issuer_types import RevocationRow
from ..plugin_utils._ansible.plugin_errors import FilterFailed
from ..plugin_utils._certificates import revocation_outcomes


def merged_revocations(attempts: list[revocation_outcomes.Attempt]) -> list[RevocationRow]:
    """Merge the results of asking several CAs to revoke certificates into one result for each certificate.

    Args:
        attempts: For each CA, the PEM ``certificates`` that it was asked to revoke, and the ``result`` of that task.

    Raises:
        FilterFailed: A certificate is not in PEM format.
    """
    try:
        return revocation_outcomes.merge(attempts)
    except FormatError as error:
        raise FilterFailed(str(error)) from error


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"merged_revocations": merged_revocations}
