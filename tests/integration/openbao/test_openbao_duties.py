# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Playbooks use the right one of ``keyops_vault.logins`` on a real server, without access to the other secrets."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner
from luks import archived_disks
from plays import host_side, story
from plays.local_play import CHECKOUT
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import log_in
from vaults.privileges import run_role

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import released_disk_keys, standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import bans, host_states
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from keyops_agent import cli
from keyops_agent.directory import read as read_directory

DUTIES = ("archiver", "restorer", "auditor")


class Team:
    """An inventory with a login for each duty. Each run can evaluate only the logins that it is given."""

    def __init__(self, directory: Path, cluster: Cluster) -> None:
        self.directory = directory
        self.cluster = cluster
        self.scene = story.create_scene(directory, 2)
        assert "status=0" in run_role(cluster, keyops_vault_audit=False, keyops_recovery_groups=self.scene.groups())
        server = {"backend": "openbao", "url": cluster.nodes[0].url, "ca_cert": str(cluster.ca_cert)}
        self.root = {**server, "token": cluster.root_token}
        self.secret_ids = {}
        logins = {}
        for duty in DUTIES:
            path = f"auth/approle/role/keyops-{duty}"
            self.secret_ids[duty] = cluster.root("POST", f"{path}/secret-id", {})["data"]["secret_id"]
            logins[duty] = {
                "role_id": cluster.root("GET", f"{path}/role-id")["data"]["role_id"],
                "secret_id": f"{{{{ lookup('ansible.builtin.file', inventory_dir ~ '/{duty}.secret') }}}}",
            }
        self.role_ids = [login["role_id"] for login in logins.values()]

        host = self.scene.machine("mail1")
        self.key = host.folder / "mail.key"
        variables = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_vault": {**server, "auth_method": "approle", "logins": logins},
            "keyops_recovery_groups": self.scene.groups(),
            "keyops_state_dir": str(host.folder / "state"),
            "keyops_audit_crypttab": "",
            "keyops_audit_paths": [str(host.folder)],
            "keyops_keys": [{"key": str(self.key), "usage": "key_agreement", "algorithm": "ec-p256"}],
        }
        (directory / "inventory.json").write_text(json.dumps({"all": {"hosts": {"mail1": variables}}}))

    def run(self, duties: str, playbooks: str, status: int = 0, **variables: object) -> str:
        """Run playbooks with the secrets of these duties and a stale PWD, and return the output."""
        for path in self.directory.glob("*.secret"):
            path.unlink()
        for duty in duties.split():
            (self.directory / f"{duty}.secret").write_text(self.secret_ids[duty])
        (self.directory / "variables.json").write_text(json.dumps(variables))
        command = [CHECKOUT / "tests/tools/with-env", "env", "PWD=/nonexistent", "ansible-playbook", "-vvvv"]
        command += ["-i", "inventory.json", "-e", "@variables.json"]
        command += [f"keyops.lifecycle.{name}" for name in playbooks.split()]
        result = subprocess.run(command, cwd=self.directory, input="", capture_output=True, text=True, check=False)
        output = result.stdout + result.stderr
        assert result.returncode == status, result.stdout[-6000:] + result.stderr[-2000:]
        assert not [secret for secret in (*self.secret_ids.values(), *self.role_ids) if secret in output]
        return output

    def approve(self, output: str, owner: str) -> str:
        """Approve the recovery request that a run has printed, and return its ID."""
        request_id = re.findall(r"Request ID: (\w{64})", output)[0]
        for agent in self.scene.agents:
            agent.approve(self.scene.vault_path, request_id, owner, vault=self.root)
        return request_id


@pytest.fixture(name="team")
def _team(tmp_path: Path) -> Iterator[Team]:
    (tmp_path / "server").mkdir()
    with Cluster(tmp_path / "server", 1) as cluster:
        yield Team(tmp_path, cluster)


def test_each_playbook_needs_only_the_login_of_its_duty(team: Team) -> None:
    team.run("archiver", "check_vault provision rotate")
    for agent in team.scene.agents:
        agent.prove(team.scene.vault_path, vault=team.root)

    paths = {"keyops_status_file": "status.json", "keyops_audit_dir": "audit", "keyops_report_metrics_file": "a.prom"}
    team.run("auditor", "status verify_log audit", **paths)
    assert all((team.directory / path).exists() for path in paths.values())

    public_key = host_side.openssl("pkey", "-in", team.key, "-pubout")
    team.key.unlink()
    output = team.run("restorer", "request", keyops_host="mail1", keyops_reason="lost")
    assert "agent-1, agent-2 can answer on the vault server" in output
    assert "agents with -e keyops_letters_dir=" in output
    team.approve(output, "mail1")
    assert "letters of this request" not in team.run("restorer", "recover", keyops_host="mail1")
    assert host_side.openssl("pkey", "-in", team.key, "-pubout") == public_key
    check_release_of_disk_key(team)
    check_writers_of_incidents(team)


def check_writers_of_incidents(team: Team) -> None:
    """Check who can ban a key and record a host's state."""
    server = {**team.root, "mount": "keyops", "auth_method": "token", "validate_certs": True}
    server |= {"connections": 4, "timeout": 300}
    key_id = "5" * 64
    with (
        open_vault({**server, "token": log_in(team.cluster, "keyops-archiver")}) as archiver,
        open_vault({**server, "token": log_in(team.cluster, "keyops-auditor")}) as auditor,
    ):
        with pytest.raises(VaultForbidden):
            bans.add(auditor, {key_id: ""}, "stolen")
        assert not standing.find_banned(auditor, [key_id])
        bans.add(archiver, {key_id: ""}, "a lost device")
        assert standing.find_banned(auditor, [key_id])
        for vault in (archiver, auditor):
            with pytest.raises(VaultForbidden, match="keyops_officer_vault"):
                host_states.add(vault, "web1", host_states.REBUILT, "done")


def check_release_of_disk_key(team: Team) -> None:
    """Check that an archiver sees what a restorer has recovered, and gets a remedy if its policy lacks that."""
    server = {**team.root, "mount": "keyops", "auth_method": "token", "validate_certs": True}
    server |= {"connections": 4, "timeout": 300}
    archiver = {**server, "token": log_in(team.cluster, "keyops-archiver")}
    restorer = {**server, "token": log_in(team.cluster, "keyops-restorer")}
    key_id, _text = archived_disks.add_key(archiver, team.scene.groups())

    def find_released() -> dict:
        with open_vault(archiver, True) as vault:
            return released_disk_keys.find_released(vault, [key_id])

    host = team.scene.machine("rescue1")
    options = {"disk": "db1", "destination": str(host.folder / "disk.key"), **team.scene.requester(host)}
    request_id = host.run("recovery_request", vault=restorer, reason="a test", **options)["request_id"]
    assert not find_released()
    team.approve(f"Request ID: {request_id}", "db1")
    assert find_released()[key_id].is_open
    team.scene.recover(host, request_id, key_id, "disk.key", vault=restorer)
    assert not find_released()[key_id].is_open

    path = "sys/policies/acl/keyops-archiver"
    policy = team.cluster.root("GET", path)["data"]["policy"]
    team.cluster.root("PUT", path, {"policy": re.sub(r'path "\S+/(requests|approvals)/\S+" {[^}]+}', "", policy)})
    with pytest.raises(VaultForbidden, match="run the playbook vault"):
        find_released()


@pytest.mark.full
def test_agents_answer_an_order_for_several_people_on_the_server(team: Team) -> None:
    ca = team.directory / "ca"
    create_ca = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=CA -days 900"
    create_ca += " -addext keyUsage=critical,keyCertSign,cRLSign -keyout ca.key -out ca.pem"
    subprocess.run(create_ca.split(), cwd=team.directory, check=True, capture_output=True)
    (team.directory / "staff.csv").write_text("id,name,email\n1,Ada Berg,ada@example.com\n2,Bob Cole,bob@example.com\n")
    variables = {
        "keyops_people": str(team.directory / "staff.csv"),
        "keyops_people_keys": [{"purpose": "smime_encryption", "algorithm": "ec-p256"}],
        "keyops_people_plaintext_pages": True,
        "keyops_issuer": {"authority": {"key": f"{ca}.key", "certificate": f"{ca}.pem", "days": 365, "crl_url": False}},
        "keyops_people_new_device": "1,2",
        "keyops_reason": "laptops",
    }
    (code,) = set(re.findall(r"(?:\d{6} ){7}\d{6}", team.run("archiver restorer", "people", **variables)))

    for agent in team.scene.agents:
        agent_id, _signer_id = read_directory(agent.folder).key_ids
        login = {**team.root, "token": log_in(team.cluster, f"keyops-agent-{agent_id}")}
        (agent.folder / "vault.yml").write_text(json.dumps({"keyops_vault": login}))
        command = ["answer", "--dir", str(agent.folder)]
        (letter_id,) = re.findall(r"(?m)^[0-9a-f]{12}", CliRunner().invoke(cli.main, command).output)
        answered = CliRunner().invoke(cli.main, [*command, letter_id], f"{code}\n")
        assert answered.exit_code == 0, answered.output

    assert "New file with all decryption keys (2)" in team.run("archiver restorer", "people", **variables)
