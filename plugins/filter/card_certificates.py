# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""card_certificates: the keys of owners' cards with their certificates, as hsm_certificate takes them."""

from __future__ import annotations

DOCUMENTATION = r"""
name: card_certificates
short_description: List the keys on owners' smart cards with their certificates
version_added: 1.0.0
description:
  - Returns the keys that are exported to smart cards, and those generated on the same cards, each with its certificate.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: A list like C(keyops_exports).
    type: list
    elements: dict
    required: true
  keys:
    description: A list like C(keyops_keys).
    type: list
    elements: dict
    required: true
  issuer:
    description: The default issuer, like C(keyops_issuer).
    type: dict
"""

EXAMPLES = r"""
- name: Write the certificates to the cards
  keyops.lifecycle.hsm_certificate:
    keys: "{{ keyops_exports | keyops.lifecycle.card_certificates(keyops_keys, keyops_issuer) }}"
"""

RETURN = r"""
_value:
  description: The list for the option C(keys) of M(keyops.lifecycle.hsm_certificate).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleFilterError

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers


def card_certificates(
    exports: Sequence[Mapping[str, Any]], keys: Sequence[Mapping[str, Any]], issuer: object = None
) -> list[dict[str, Any]]:
    """The keys that are exported into cards, and those that the same cards have made.

    Args:
        exports: like keyops_exports.
        keys: like keyops_keys.
        issuer: like keyops_issuer.

    Raises:
        AnsibleFilterError: an item is wrong.
    """
    try:
        into_cards = [export for export in exports if export.get("format") == "token"]
        cards = {_read_card(export["dest"]) for export in into_cards}
        delivered = [
            _make_item(export["dest"], export, export["keys"][0]["certificate"])
            for export in into_cards
            if export["keys"][0].get("certificate")
        ]
        made = [
            _make_item(item["key"], item, issuers.certificate_of(item))
            for item in keys
            if reference.is_token(str(item.get("key"))) and _read_card(item["key"]) in cards
            if item.get("certificate") or ("request" in item and issuers.issuer_of(item, issuer))
        ]
    except (KeyopsError, KeyError, IndexError) as error:
        raise AnsibleFilterError(f"card_certificates: {error}") from error
    return [*delivered, *made]


def _read_card(text: str) -> tuple[str | None, ...]:
    named = reference.parse(text).uri
    return named.module_path, named.token, named.serial


def _make_item(key: str, item: Mapping[str, Any], certificate: str) -> dict[str, Any]:
    pin = {"pin": item["pin"]} if item.get("pin") is not None else {}
    return {"key": key, **pin, "certificate": certificate}


class FilterModule:
    """The filters of this file."""

    def filters(self) -> dict[str, Callable[..., object]]:
        """Name to function."""
        return {"card_certificates": card_certificates}
