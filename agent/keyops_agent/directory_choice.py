# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose the agent directory that a command works on, and prepare it for use."""

from __future__ import annotations

from pathlib import Path

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    OptionError,
)
from keyops_agent import (
    dialogue,
    directory,
    guidance,
    passphrases,
    system,
)
from keyops_agent.dialogue import print_lines
from keyops_agent.directory import AgentDirectory

PATH = click.Path(resolve_path=True, path_type=Path)
directory_option = click.option(
    "--dir", "chosen", type=PATH, envvar="KEYOPS_AGENT_DIR", help="Your agent directory. [default: ~/keyops/NAME]"
)


def list_directories(chosen: Path | None) -> list[AgentDirectory]:
    """Return the recovery agent's key directories: the one in ``chosen``, or else all below ``~/keyops``.

    Any interrupted change of a passphrase in them is first finished or discarded.
    """
    directories = directory.list_agent_directories(chosen)
    for agent_dir in directories:
        prepare_directory(agent_dir)
    return directories


def prepare_directory(agent_dir: AgentDirectory) -> None:
    """Make a copied directory private, and finish or discard an interrupted change of its passphrase."""
    print_lines(*system.protect_directory(agent_dir.path, agent_dir.key_files))
    was_finished = passphrases.finish_pending_change(agent_dir)
    if was_finished:
        print_lines(f"An interrupted change of the passphrase in {agent_dir.path} is now complete: use the new one.")


def choose_directory(chosen: Path | None) -> AgentDirectory:
    """Return the key directory that ``--dir`` names, or the agent's only one. Raise OptionError if there are more."""
    directories = directory.select_preferred(list_directories(chosen))
    if len(directories) > 1 and guidance.is_guided():
        return dialogue.choose("Which of your keys?", {str(agent_dir.path): agent_dir for agent_dir in directories})
    if len(directories) > 1:
        paths = ", ".join(str(agent_dir.path) for agent_dir in directories)
        raise OptionError(f"choose a directory with --dir: {paths}")
    return directories[0]
