# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Format an ID as the code that agents enter."""

from __future__ import annotations

DOCUMENTATION = r"""
name: code
short_description: Format an ID as the code that agents enter
version_added: 1.0.0
description:
  - Returns the first 128 bits of a recovery request ID or decision ID as eight groups of six digits. C(keyops-agent)
    prompts for this code.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: The ID, in 64 hexadecimal digits.
    type: str
    required: true
"""

EXAMPLES = r"""
- name: Show the code to read to the agents
  ansible.builtin.debug:
    msg: "{{ request.request_id | keyops.lifecycle.code }}"
"""

RETURN = r"""
_value:
  description: The code.
  type: str
"""

from collections.abc import Callable

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.errors import FormatError
from ..module_utils._base.formats import spoken_code
from ..module_utils._base.formats.canonical import check_digest


def write_code(value: str) -> str:
    """Format the first 128 bits of an ID as 48 decimal digits, which people compare by telephone.

    Raises:
        AnsibleTemplatePluginError: The ID is not 64 hexadecimal digits.
    """
    try:
        return spoken_code.format_code(check_digest(value))
    except FormatError:
        raise AnsibleTemplatePluginError("code: expected an ID of 64 hexadecimal digits") from None


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"code": write_code}
