# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the commands of docs/how-to/people.md with the collection in this checkout."""

from __future__ import annotations

import os
import sys
from contextlib import closing
from pathlib import Path

import pytest
import yaml
from manual import people_guide
from manual.page_shell import Shell
from manual.tutorial import read_blocks, read_sections
from plays import story

pytestmark = [pytest.mark.full, pytest.mark.needs("libnss3-tools")]

CA_SECTION = "Choose a CA"


def write_inventory(scene: story.Scene) -> None:
    """Write the vault and the agents that the page assumes, and the page's CA."""
    root = scene.folder
    (ca_variables,) = read_blocks(people_guide.PAGE, CA_SECTION, "yaml")
    station = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_strict": True,
        "keyops_state_dir": str(root / "state"),
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
        **yaml.safe_load(people_guide.adapt(ca_variables, root)),
    }
    (root / "inventory.yml").write_text(yaml.safe_dump({"all": {"hosts": {"station": station}}}))


def test_old_mail_opens_after_a_lost_device(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path)
    write_inventory(scene)

    def approve(request_id: str) -> None:
        for agent in scene.agents[:2]:
            agent.approve(scene.vault_path, request_id, "1001")

    with closing(Shell(tmp_path, {**os.environ, "ANSIBLE_NOCOLOR": "1"})) as shell:
        shell.follow(read_sections(people_guide.PAGE)[CA_SECTION])
        people_guide.follow(shell, tmp_path, tmp_path / "srv/ca/ca.pem", approve)

    assert list(tmp_path.glob("srv/ca/ca-records/*/crl.der"))
