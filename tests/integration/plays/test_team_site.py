# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A team's site.yml imports the collection's playbooks, with tags, conditions and several vaults."""

from __future__ import annotations

import json
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

from faults import outside
from issuers import authorities
from plays import local_play, story

SITE = Path(__file__).with_name("team_site")


def run_site(directory: Path, *arguments: str) -> None:
    """Run site.yml with the variables in the directory, and assert that it succeeds."""
    environment = [f"XDG_STATE_HOME={directory}/controller"]
    command = [local_play.CHECKOUT / "tests/tools/with-env", "env", *environment, "ansible-playbook"]
    command += ["-i", SITE / "inventory.yml", SITE / "site.yml", "-e", "@variables.json", *arguments]
    done = subprocess.run(
        command, cwd=directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=600
    )
    assert done.returncode == 0, done.stdout + done.stderr


def has_record(vault: Path, key: Path) -> bool:
    """Return whether a vault file has an archive record of a key."""
    with closing(sqlite3.connect(vault)) as database:
        return any(f"records/{outside.key_id(key)}/" in line for line in database.iterdump())


def test_a_site_with_imports_tags_conditions_a_limit_and_several_vaults(tmp_path: Path) -> None:
    ca = authorities.authority(tmp_path / "ca")
    variables = {
        "ansible_python_interpreter": sys.executable,
        "site_dir": str(tmp_path),
        "ca_key": str(ca.key),
        "ca_certificate": str(ca.certificate),
        "keyops_recovery_groups": story.create_scene(tmp_path / "agents").groups(),
    }
    (tmp_path / "variables.json").write_text(json.dumps(variables))
    for name in ("db1", "web1", "stage1"):
        (tmp_path / name).mkdir(mode=0o700)

    run_site(tmp_path, "--limit", "db1")
    assert (tmp_path / "db1/database.conf").exists()
    assert not (tmp_path / "vaults").exists()

    run_site(tmp_path, "--tags", "keys")
    assert (tmp_path / "web1/www.key").exists()
    for vault, own, other in [("staging", "mail", "billing"), ("billing", "billing", "mail")]:
        assert has_record(tmp_path / f"vaults/{vault}.db", tmp_path / f"stage1/{own}.key")
        assert not has_record(tmp_path / f"vaults/{vault}.db", tmp_path / f"stage1/{other}.key")

    run_site(tmp_path, "--tags", "retire")
    assert not (tmp_path / "web1/www.key").exists()
    assert (tmp_path / "stage1/www.key").exists()
