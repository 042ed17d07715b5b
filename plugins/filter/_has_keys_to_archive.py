# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Test whether a host has a key to archive."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _has_keys_to_archive
short_description: "Private: Test whether a host has a key to archive"
version_added: 2.0.0
description:
  - The role C(archive) uses this filter in several options. Ansible evaluates a variable again for each use, so the
    filter reads no item after the first one that is to be archived.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: A list like C(keyops_keys).
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: Show the result
  ansible.builtin.debug:
    msg: "{{ keyops_keys | keyops.lifecycle._has_keys_to_archive }}"
"""

RETURN = r"""
_value:
  description: Whether P(keyops.lifecycle.key_options#filter) selects any item for M(keyops.lifecycle.key_archive).
  type: bool
"""

from collections.abc import Callable

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.errors import OptionError
from ..plugin_utils._items.declarations import Declaration
from ..plugin_utils._items.key_schema import DeclaredKey
from ..plugin_utils._lifecycle.declaration import declared_keys


def has_keys_to_archive(keys: list[DeclaredKey]) -> bool:
    """Return whether any item applies to key_archive. One with a mistake does not."""
    try:
        return any(map(_is_selected, declared_keys.read(keys)))
    except OptionError as error:
        raise AnsibleTemplatePluginError(str(error)) from None


def _is_selected(item: Declaration) -> bool:
    try:
        return bool(declared_keys.select([item], "key_archive", None, False))
    except OptionError:  # the role fails for it, after the other keys are archived
        return False


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"_has_keys_to_archive": has_keys_to_archive}
