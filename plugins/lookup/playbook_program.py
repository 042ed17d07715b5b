# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the ansible-playbook of the installation that runs this play."""

from __future__ import annotations

DOCUMENTATION = r"""
name: playbook_program
short_description: "Internal: Find the program ansible-playbook on the controller"
version_added: 1.1.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Returns the C(ansible-playbook) that runs this play, wherever it is installed.
  - If Ansible was started in another way, the directory of its Python interpreter is searched, then the directories in
    which pip installs programs for the user and for the system, and then E(PATH).
"""

EXAMPLES = r"""
- name: Show the program that scheduled jobs would run
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle.playbook_program') }}"
"""

RETURN = r"""
_raw:
  description: The absolute path.
  type: list
  elements: path
"""

import os
import shutil
import sys
import sysconfig
from typing import Any

from ansible.errors import AnsibleTemplatePluginError
from ansible.plugins.lookup import LookupBase

_PROGRAM = "ansible-playbook"


class LookupModule(LookupBase):
    """The lookup plugin ``playbook_program``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[str]:
        """Return the program's path as the only item."""
        return [find_program()]


def find_program() -> str:
    """Return the absolute path of ansible-playbook. The running one comes first: another may be of another version."""
    directories = [
        os.path.dirname(sys.executable),
        sysconfig.get_path("scripts", sysconfig.get_preferred_scheme("user")),
        sysconfig.get_path("scripts"),
        *os.get_exec_path(),
    ]
    if os.path.basename(sys.argv[0]) == _PROGRAM:
        directories.insert(0, os.path.dirname(os.path.realpath(sys.argv[0])))

    program = shutil.which(_PROGRAM, path=os.pathsep.join(directories))
    if not program:
        raise AnsibleTemplatePluginError(
            f"{_PROGRAM} was not found; set keyops_schedule_ansible_playbook to its absolute path"
        )
    return os.path.abspath(program)
