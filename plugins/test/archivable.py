# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Test whether a key can be archived."""

from __future__ import annotations

DOCUMENTATION = r"""
name: archivable
short_description: Test whether a key can be archived
version_added: 1.0.0
description:
  - True for key transport and key agreement keys. False for signing keys, and for keys whose usage is unknown,
    ambiguous or not supported by their algorithm.
  - The test evaluates only its input. M(keyops.lifecycle.key_archive) considers all usage evidence, and may still
    refuse the key.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description:
      - A usage, or a dictionary with C(usage) and optionally C(algorithm), such as an item of C(keyops_keys) or of the
        results of M(keyops.lifecycle.private_key).
      - For an item of the results of M(keyops.lifecycle.private_key_info), its value C(archivable) is used, which
        reflects the evidence on the host.
    type: raw
    required: true
"""

EXAMPLES = r"""
- name: List the keys that will not be archived
  ansible.builtin.debug:
    msg: "{{ keyops_keys | reject('keyops.lifecycle.archivable') | map(attribute='key') }}"
"""

RETURN = r"""
_value:
  description: Whether it can be archived.
  type: bool
"""

from collections.abc import Callable, Mapping

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.algorithms import NONSIGNING, get_usages
from ..module_utils._base.errors import OptionError
from ..module_utils._base.option_specs import USAGES
from ..plugin_utils._items import typed
from ..plugin_utils._items.declarations import Declaration


def archivable(value: object) -> bool:
    """Return whether a key can be archived, which is true only of key transport and key agreement keys.

    Args:
        value: A key usage, or a dictionary with ``usage`` and optionally ``algorithm``. If the dictionary has a boolean
            ``archivable``, that is the answer.

    Raises:
        AnsibleTemplatePluginError: The value is neither a valid usage nor a dictionary with one.
    """
    if isinstance(value, str):
        value = {"usage": value}
    if isinstance(value, Mapping) and "purpose" in value and "key" in value:  # an item of keyops_keys
        value = Declaration(value).to_item()
    if not isinstance(value, Mapping) or not {"usage", "archivable"} & set(value):
        raise AnsibleTemplatePluginError(
            "archivable: expected a usage, or a dictionary with usage and optionally algorithm"
        )
    if isinstance(value.get("archivable"), bool):
        return bool(value["archivable"])
    usage = value.get("usage")
    algorithm = value.get("algorithm")
    if usage not in (None, "conflict"):
        try:
            normalized, _advice = typed.read({"usage": {"type": "str", "choices": USAGES}}, {"usage": usage})
        except OptionError as error:
            raise AnsibleTemplatePluginError(f"archivable: {error}") from error
        usage = normalized["usage"]
    # As in the modules, an unknown usage is refused, and so is one that the algorithm's row does not list.
    return usage in NONSIGNING and (algorithm is None or usage in get_usages(str(algorithm)))


class TestModule:
    """Register the test with Ansible."""

    def tests(self) -> dict[str, Callable[..., object]]:
        return {"archivable": archivable}
