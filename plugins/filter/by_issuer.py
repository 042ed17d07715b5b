# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Group the certificates of a list like keyops_keys by issuer."""

from __future__ import annotations

DOCUMENTATION = r"""
name: by_issuer
short_description: "Internal: Group the certificates of a list like keyops_keys by issuer"
version_added: 1.0.0
description:
  - Returns an item for each issuer, with the certificates that M(keyops.lifecycle.key_certificate) manages.
  - Keys without C(request), with C(state=absent) or with C(issuer=false) are skipped.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: issuer, passphrases
options:
  _input:
    description: The list of keys.
    type: list
    elements: dict
    required: true
  issuer:
    description: The default issuer, like C(keyops_issuer) of the role C(certify).
    type: dict
  passphrases:
    description: >-
      Include the keys' passphrases and PINs. They are needed for keystores and tokens, and to identify a key that
      another program generated.
    type: bool
    default: false
  replies:
    description: The issuers' replies. With them, only the issued certificates are listed, each with its reply.
    type: list
    elements: dict
    version_added: 1.3.0
"""

EXAMPLES = r"""
- name: Report which certificates are missing
  keyops.lifecycle.key_certificate:
    keys: "{{ keyops_keys | keyops.lifecycle.by_issuer(keyops_issuer) | map(attribute='certificates') | flatten }}"
  check_mode: true
"""

RETURN = r"""
_value:
  description: >-
    The issuers, each with its C(kind), its C(settings), and C(certificates), a list for the option C(keys) of
    M(keyops.lifecycle.key_certificate).
  type: list
  elements: dict
"""

from collections.abc import Callable
from typing import Any

from ..module_utils._base.errors import OptionError
from ..plugin_utils._ansible.plugin_errors import FilterFailed
from ..plugin_utils._certificates import issuer_replies, issuers
from ..plugin_utils._items import declarations
from ..plugin_utils._lifecycle.declaration import declared_keys


def by_issuer(
    keys: list[dict[str, Any]],
    issuer: object = None,
    passphrases: bool = False,
    replies: list[issuer_replies.Reply] | None = None,
) -> list[issuers.IssuerGroup]:
    """Group the certificates that the inventory's keys need by the CA that is to issue them.

    Args:
        keys: A list like the inventory variable ``keyops_keys``.
        issuer: The CA settings for keys that name no issuer of their own.
        passphrases: Whether to include the keys' passphrases in the result.
        replies: If given, only the certificates that were issued are listed, each with its reply.

    Raises:
        FilterFailed: An issuer is invalid, or a key has no path for its certificate.
    """
    try:
        declared = declarations.read(keys)
        declared_keys.require_valid(declared)
        groups = issuers.group_by_issuer(declared, issuer, passphrases)
    except OptionError as error:
        raise FilterFailed(f"keyops_keys: {error}") from error
    if replies is not None:
        for group in groups:
            group["certificates"] = issuer_replies.add_to_items(group["certificates"], replies)
    return groups


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"by_issuer": by_issuer}
