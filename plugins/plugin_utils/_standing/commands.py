# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the command lines that messages offer as remedies."""

from __future__ import annotations

import shlex
from collections.abc import Iterable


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
