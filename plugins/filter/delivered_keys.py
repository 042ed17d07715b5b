# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""delivered_keys: the keys that go from a host once their owner has them, as private_key takes them."""

from __future__ import annotations

DOCUMENTATION = r"""
name: delivered_keys
short_description: List the delivered keys to remove from a host, for private_key
version_added: 1.0.0
description:
  - Returns an item with C(state=absent) for each exported key.
  - A signing key that was exported to a token does not need to be archived, so its item has C(destroy_unarchived=true).
author: keyops.lifecycle maintainers (@keyops)
positional: rows
options:
  _input:
    description: A list like C(keyops_exports).
    type: list
    elements: dict
    required: true
  rows:
    description: The results of M(keyops.lifecycle.key_export).
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: Remove the delivered keys
  keyops.lifecycle.private_key:
    keys: "{{ keyops_exports | keyops.lifecycle.delivered_keys(delivered.results) }}"
"""

RETURN = r"""
_value:
  description: The list for the option C(keys) of M(keyops.lifecycle.private_key).
  type: list
  elements: dict
"""

from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.signing_register import SIGNING_USAGES


def delivered_keys(exports: Sequence[Mapping], rows: Sequence[Mapping]) -> list[dict]:
    """Each exported key once, to be removed.

    What key_export judged to sign and brought into a token, which it read back, has no archive and needs none.

    Args:
        rows: the results of key_export.
    """
    signing = {
        item["key"]: {"usage": item["usage"], "destroy_unarchived": True}
        for row in rows
        if row["format"] == "token"
        for item in row["keys"]
        if item["usage"] in SIGNING_USAGES
    }
    passphrases: dict[str, dict] = {}
    for item in (item for export in exports for item in export["keys"]):
        passphrases[item["key"]] = {"passphrase": item["passphrase"]} if "passphrase" in item else {}
    return [
        {"key": key, "state": "absent", **passphrase, **signing.get(key, {})} for key, passphrase in passphrases.items()
    ]


class FilterModule:
    """The filters of this file."""

    def filters(self) -> dict:
        """Name to function."""
        return {"delivered_keys": delivered_keys}
