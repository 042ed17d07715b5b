# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the keys on owners' smart cards with their certificates."""

from __future__ import annotations

DOCUMENTATION = r"""
name: card_certificates
short_description: "Internal: List the keys on owners' smart cards with their certificates"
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

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.errors import KeyopsError
from ..module_utils._base.locations import uri as uris
from ..module_utils._base.locations.location import TOKEN
from ..plugin_utils._certificates import issuers
from ..plugin_utils._items.declarations import Declaration


def card_certificates(
    exports: Sequence[Mapping[str, Any]], keys: Sequence[Mapping[str, Any]], issuer: object = None
) -> list[dict[str, Any]]:
    """List the certificates to write to smart cards, as the option ``keys`` of the module hsm_certificate.

    The list covers each key that is exported to a card, or generated on the same card, and that has a certificate.

    Args:
        exports: The key exports, like the inventory variable ``keyops_exports``.
        keys: The host's keys, like the inventory variable ``keyops_keys``.
        issuer: The CA settings for keys that name no issuer of their own.

    Raises:
        AnsibleTemplatePluginError: An entry of either list is invalid.
    """
    items = []
    try:
        # The option ``format`` names the destination's kind of store.
        card_exports = [export for export in exports if str(export.get("format")).lower() == "token"]
        cards = {_identify_card(export["dest"]) for export in card_exports}
        for export in card_exports:
            certificate = export["keys"][0].get("certificate")
            if certificate:
                items.append(_build_item(export["dest"], export, certificate))

        for item in map(Declaration, keys):
            # Only a URI of a token can be the destination of an export in the format "token".
            is_on_card = cards and item.location.kind is TOKEN and _identify_card(item.key) in cards
            if is_on_card and _has_certificate(item, issuer):
                items.append(_build_item(item.key, item.options, item.choose_certificate_path()))
    except (KeyopsError, KeyError, IndexError) as error:
        raise AnsibleTemplatePluginError(f"card_certificates: {error}") from error
    return items


def _has_certificate(item: Declaration, default_issuer: object) -> bool:
    """Return whether a key's inventory entry names a certificate file, or has a CSR and a CA to issue one."""
    if item.certificate:
        return True
    return item.has_request and bool(issuers.get_issuer(item, default_issuer))


def _identify_card(key_uri: str) -> tuple[str | None, ...]:
    """Return the parts of a PKCS#11 URI that identify the card."""
    uri = uris.parse_key(key_uri)
    return uri.module_path, uri.token, uri.serial


def _build_item(key: str, source: Mapping[str, Any], certificate: str) -> dict[str, Any]:
    """Return an entry of the option ``keys`` of the module hsm_certificate: key URI, certificate path and PIN.

    ``source`` is the inventory entry of the export or the key, from which the PIN is copied if it has one.
    """
    item = {"key": key}
    if source.get("pin") is not None:
        item["pin"] = source["pin"]
    item["certificate"] = certificate
    return item


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"card_certificates": card_certificates}
