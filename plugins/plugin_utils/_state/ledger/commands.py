# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the command lines that messages offer as remedies."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterable

_PLAIN_VALUE = re.compile(r"[A-Za-z0-9/._:;=?%&+@~#-]+")


def is_plain(value: str) -> bool:
    """Return whether Ansible reads this value unchanged from ``-e name=value``, even in a comma-separated list."""
    return _PLAIN_VALUE.fullmatch(value) is not None


def format_variable(name: str, value: str) -> str:
    """Return an extra variable as ``-e`` takes it, in JSON if its value requires that."""
    if is_plain(value):
        return f"{name}={value}"
    return json.dumps({name: value})


def format_owner_option(key_owner: str) -> str:
    """Return the option that names the key owner of a recovery request, quoted for the shell."""
    return shlex.join(["-e", format_variable("keyops_key_owner", key_owner)])


def format_command(inventory: Iterable[str], playbook: str, *variables: str) -> str:
    """Return the shell command that runs a playbook of this collection.

    Args:
        inventory: The inventory sources, as ``-i`` takes them.
        variables: The extra variables, as ``-e`` takes them. Upper-case values are placeholders for the user.
    """
    arguments = ["ansible-playbook"]
    for source in inventory:
        arguments += ["-i", source]
    arguments.append(f"keyops.lifecycle.{playbook}")
    for variable in variables:
        arguments += ["-e", variable]
    return shlex.join(arguments)
