# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files and commands of own-role.md, and the Molecule scenario of the role in examples/team."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
import yaml
from faults.outside import key_id
from issuers import authorities
from manual.tutorial import read_blocks
from plays import host_side, story
from plays.local_play import CHECKOUT
from plays.project import Project

pytestmark = pytest.mark.full

_PAGE = CHECKOUT / "docs/how-to/own-role.md"
#: The page's two ways: a role with its own list, and one that passes on the inventory's.
_OWN_LIST, _INVENTORY_LIST, _ = re.split("## Keep the list in the inventory|## Test the role", _PAGE.read_text())


@pytest.fixture
def project(tmp_path: Path) -> Project:
    """A project with the page's files, and with what the page leaves to the README."""
    project = Project(tmp_path)
    ca = authorities.authority(tmp_path / "ca", days=900)
    agents = [story.make_agent(tmp_path, name, "EC:P-256").option() for name in ("anna", "ben")]
    project.groups["shop"] = {"hosts": {"web1": {}}}
    project.variables.update(
        shop_dir=str(project.keys),
        keyops_strict=True,
        keyops_issuer={"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}},
        keyops_vault={"path": f"{tmp_path}/vault/vault.db", "create": True},
        keyops_recovery_groups=[{"name": "office", "threshold": 2, "agents": agents}],
    )
    project.write_inventory().rename(tmp_path / "inventory.yml")

    _write_files(_OWN_LIST, tmp_path)
    return project


def test_the_pages_play_creates_and_renews_its_keys(project: Project) -> None:
    (deploy,) = _read_commands(_OWN_LIST)
    (job,) = yaml.safe_load(read_blocks("docs/how-to/own-role.md", "Renew every night", "yaml")[0])
    key, configuration = project.keys / "tls.key", project.keys / "shop.conf"

    assert "keyops_keys" not in "".join(re.findall(r".*WARNING.*", _run(deploy, project.directory)))
    assert configuration.read_text() == f"certificate = {project.keys}/tls.pem\n"
    assert _list_archived_keys(project.directory / "vault/vault.db") == {key_id(project.keys / "orders.key")}
    assert "changed=0" in _run(deploy, project.directory)

    first_key = key_id(key)
    configuration.unlink()
    _run(f"{deploy} {shlex.join(job['arguments'])} -e keyops_rotate_key_ids={first_key}", project.directory)
    assert key_id(key) != first_key
    assert not configuration.exists()
    _verify_certificate(project)


def test_the_playbooks_manage_the_keys_that_a_role_passes_on(project: Project) -> None:
    _write_files(_INVENTORY_LIST.replace("/etc/shop", str(project.keys)), project.directory)
    deploy, apply = _read_commands(_INVENTORY_LIST)
    key = project.keys / "tls.key"

    assert "keyops_keys" not in "".join(re.findall(r".*WARNING.*", _run(deploy, project.directory)))
    first_key = key_id(key)
    _run(f"{apply} -e keyops_rotate_key_ids={first_key}", project.directory)

    assert key_id(key) != first_key
    _verify_certificate(project)
    assert "changed=0" in _run(deploy, project.directory)


def test_the_example_roles_scenario_loses_and_recovers_its_key(tmp_path: Path) -> None:
    repository = shutil.copytree(CHECKOUT / "examples/team", tmp_path / "team")
    scenario = tmp_path / "scenario"
    environment = {"ANSIBLE_HOME": str(tmp_path / "ansible"), "MOLECULE_EPHEMERAL_DIRECTORY": str(scenario)}

    output = _run("molecule test --destroy=never", repository / "roles/website", **environment)

    assert re.search(r"idempotence.*Executed: Successful|Idempotence completed successfully", output)
    assert re.search(r"TASK \[Lose the key\].*\nchanged", output)
    assert _list_archived_keys(scenario / "keyops/vault.db") == {key_id(scenario / "web1/uploads.key")}
    host_side.openssl(
        "verify", "-purpose", "sslserver", "-CAfile", scenario / "keyops/ca.pem", scenario / "web1/tls.pem"
    )


def _write_files(text: str, directory: Path) -> None:
    """Write the files in a text. This machine's nginx is left alone; test_team_role_fleet.py reloads one."""
    files = re.findall(r"^`([\w/]+\.yml)`[^\n]*:\n\n```yaml\n(.*?)```", text, re.DOTALL | re.MULTILINE)
    for name, content in files:
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(content.replace(", reload: nginx", ""))


def _read_commands(text: str) -> list[str]:
    (commands,) = re.findall(r"```sh\n(.*?)```", text, re.DOTALL)
    return commands.splitlines()


def _verify_certificate(project: Project) -> None:
    certificate, root = project.keys / "tls.pem", project.directory / "ca/ca.pem"
    public_key = host_side.openssl("pkey", "-in", project.keys / "tls.key", "-pubout")
    assert host_side.openssl("x509", "-in", certificate, "-noout", "-pubkey") == public_key
    host_side.openssl("verify", "-CAfile", root, "-verify_hostname", "shop.example.com", certificate)


def _list_archived_keys(vault: Path) -> set[str]:
    with closing(sqlite3.connect(vault)) as database:
        rows = database.execute("SELECT path FROM object WHERE path LIKE 'records/%'")
        return {path.split("/")[1] for (path,) in rows}


def _run(commands: str, directory: Path, **environment: str) -> str:
    """Run shell commands that must succeed, and return their output."""
    process = subprocess.run(
        ["bash", "-ec", commands],
        cwd=directory,
        env={**os.environ, "XDG_STATE_HOME": str(directory / "controller"), "NO_COLOR": "1", **environment},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert process.returncode == 0, process.stdout[-6000:]
    return process.stdout
