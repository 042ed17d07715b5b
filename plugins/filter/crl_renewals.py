# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the CAs whose CRL a task must renew, and choose the host that asks each."""

from __future__ import annotations

DOCUMENTATION = r"""
name: crl_renewals
short_description: "Internal: List the CAs whose CRL a task must renew, and choose the host that asks each"
version_added: 1.1.0
description:
  - Selects the CAs whose key is on a token or on another host. The result contains no secret.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: issuer, hosts, hostvars
options:
  _input:
    description: A list like C(keyops_keys).
    type: list
    elements: dict
    required: true
  issuer:
    description: The issuer of the keys that name none, like C(keyops_issuer).
    type: raw
  hosts:
    description: The names of the hosts among which to choose. Without them, no host is chosen.
    type: list
    elements: str
  hostvars:
    description: The variable C(hostvars), in which the role has recorded each host's result of this filter.
    type: dict
"""

EXAMPLES = r"""
- name: Count the CAs on tokens and other hosts
  ansible.builtin.debug:
    msg: "{{ keyops_keys | keyops.lifecycle.crl_renewals(keyops_issuer) | length }}"
"""

RETURN = r"""
_value:
  description: >-
    For each distinct CA, its identifier C(ca), the C(key_index) of a key that it certifies, the longest C(days) of its
    certificates, and the C(leader) who asks it.
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..module_utils._base.errors import OptionError
from ..plugin_utils._ansible.plugin_errors import FilterFailed
from ..plugin_utils._certificates.crl_renewals import Renewal, list_renewals
from ..plugin_utils._items import declarations
from ..plugin_utils._lifecycle.declaration import declared_keys


def crl_renewals(
    keys: list[dict[str, Any]],
    issuer: object = None,
    hosts: Sequence[str] = (),
    hostvars: Mapping[str, Any] | None = None,
) -> list[Renewal]:
    """Return the keys' CAs on tokens and other hosts, each with the one of ``hosts`` that renews its CRL."""
    try:
        declared = declarations.read(keys)
        declared_keys.require_valid(declared)
        renewals = list_renewals(declared, issuer)
    except OptionError as error:
        raise FilterFailed(f"keyops_keys: {error}") from error
    if hostvars is not None:
        for renewal in renewals:
            renewal["leader"] = _choose_leader(renewal["ca"], hosts, hostvars)
    return renewals


def _choose_leader(ca: str, hosts: Sequence[str], hostvars: Mapping[str, Any]) -> str | None:
    """Return the host that has already undertaken to ask a CA, or else the first one that has listed the CA."""
    first_user = None
    for host in hosts:
        renewals = hostvars[host].get("__keyops_crl_renewals", ())
        leaders = [renewal["leader"] for renewal in renewals if renewal["ca"] == ca]
        if host in leaders:
            return host
        if leaders and first_user is None:
            first_user = host
    return first_user


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"crl_renewals": crl_renewals}
