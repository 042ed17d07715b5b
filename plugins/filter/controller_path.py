# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Make a path on the controller absolute."""

from __future__ import annotations

DOCUMENTATION = r"""
name: controller_path
short_description: Make a path on the controller absolute
version_added: 1.1.0
description:
  - Expands C(~), and resolves a relative path against the directory in which Ansible was started.
  - An empty value or a PKCS#11 URI is returned as it is.
author: keyops.lifecycle maintainers (@keyops)
positional: search_path
options:
  _input:
    description: The path.
    type: str
    required: true
  search_path:
    description:
      - C(ansible_search_path), for a file that Ansible searches for. The path is returned as it is if the file exists
        in one of your roles or next to your playbook, or does not exist in the working directory.
    type: list
    elements: str
"""

EXAMPLES = r"""
- name: Read a file that was named on the command line
  ansible.builtin.debug:
    msg: "{{ lookup('ansible.builtin.file', certificate | keyops.lifecycle.controller_path) }}"
"""

RETURN = r"""
_value:
  description: The absolute path.
  type: str
"""

from collections.abc import Callable, Sequence

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.errors import OptionError
from ..plugin_utils._ansible import controller_paths


def resolve_path(value: object, search_path: Sequence[str] | None = None) -> object:
    """Return the absolute path. Any other type is left to the filter ``default``, or to the module's validation."""
    if not isinstance(value, str):
        return value
    try:
        if search_path is not None:
            return controller_paths.resolve_searched(value, search_path)
        return controller_paths.resolve(value)
    except OptionError as error:
        raise AnsibleTemplatePluginError(str(error)) from None


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"controller_path": resolve_path}
