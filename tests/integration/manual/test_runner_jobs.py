# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run examples/team without a permanent controller, through ansible-runner and with a real OpenBao server.

A job's outcome is read only from its exit code and artifacts. OpenSSL then confirms it on the host.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import time
from pathlib import Path

import pytest
import yaml
from manual.runner_jobs import Workflow
from manual.team_example import Team, start_team
from plays import host_side
from vaults import openbao_snapshot
from vaults.openbao_cluster import wait

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code

pytestmark = pytest.mark.full

_TLS_KEY = "web1/tls.key"
_ARCHIVED_KEY = "web1/uploads.key"


def test_jobs_without_state_manage_a_changing_fleet(tmp_path: Path) -> None:
    with start_team(tmp_path) as team:
        _let_the_playbooks_manage_the_role(team)
        workflow = Workflow(team)
        workflow.commit()
        snapshot = tmp_path / "vault.snapshot"

        workflow.deploy()
        provisioned = workflow.run("provision")
        assert (provisioned["outcome"], provisioned["failed_keys"]) == ("done", [])
        first_head = workflow.run("status")["log_head"]
        original_key = team.read_public_key(_ARCHIVED_KEY)
        openbao_snapshot.bao(team.cluster, "operator", "raft", "snapshot", "save", str(snapshot))

        _rebuild_host(team, workflow)
        _recover_key(team, workflow)
        assert team.read_public_key(_ARCHIVED_KEY) == original_key

        head = _rotate_tls_key(team, workflow)
        assert head["number"] > first_head["number"]
        assert workflow.run("audit", keyops_expected_heads=[head])["outcome"] == "done"
        assert workflow.run("status", keyops_expected_heads=[head])["outcome"] == "done"

        _replace_host_under_new_name(team, workflow)

        _restore_vault(team, snapshot)
        restored = workflow.run("status", exit_code=2, keyops_expected_heads=[head])
        assert (restored["outcome"], restored["log_head"]) == ("failed", first_head)
        assert "VaultRolledBack" in [row["error_class"] for row in restored["failed_keys"]]


def _let_the_playbooks_manage_the_role(team: Team) -> None:
    """Move the role's list into the inventory, so that each job can be one of the collection's playbooks."""
    path = team.repository / "inventory/group_vars/web.yml"
    defaults = yaml.safe_load((team.repository / "roles/website/defaults/main.yml").read_text())
    defaults["keyops_keys__website"] = defaults.pop("website_keyops_keys")
    defaults.update(website_name="{{ inventory_hostname }}.example.com", website_account=str(os.getuid()))
    defined = yaml.safe_load(path.read_text())
    with path.open("a") as variables:
        yaml.safe_dump({name: value for name, value in defaults.items() if name not in defined}, variables)
    tasks = team.repository / "roles/website/tasks/main.yml"
    tasks.write_text(tasks.read_text().replace("website_keyops_keys", "keyops_keys__website"))
    hosts = team.repository / "inventory/hosts.yml"
    hosts.write_text(re.sub(r" +website_account: .*\n", "", hosts.read_text()))


def _erase_disk(team: Team) -> None:
    shutil.rmtree(team.hosts / "web1")
    shutil.rmtree(team.hosts / "web1-state")
    (team.hosts / "web1").mkdir(mode=0o700)


def _rebuild_host(team: Team, workflow: Workflow) -> None:
    """Give the web server an empty disk. It gets a new TLS key, but no other key replaces the archived one."""
    _erase_disk(team)

    audited = workflow.run("audit", exit_code=2)
    assert audited["outcome"] == "failed"
    missing = {row["key"] for row in audited["failed_keys"]}
    assert missing == {str(team.hosts / _TLS_KEY), str(team.hosts / _ARCHIVED_KEY)}

    provisioned = workflow.run("provision", exit_code=2)
    assert provisioned["outcome"] == "failed"
    (lost,) = provisioned["failed_keys"]
    assert (lost["host"], lost["key"], lost["error_class"]) == ("web1", str(team.hosts / _ARCHIVED_KEY), "KeyLost")
    assert "keyops.lifecycle.request" in lost["remedy"]

    workflow.deploy(exit_code=2)
    assert (team.hosts / _TLS_KEY).exists()
    assert not (team.hosts / _ARCHIVED_KEY).exists()


def _recover_key(team: Team, workflow: Workflow) -> None:
    """Request and recover the lost key, with a survey whose optional question is left blank."""
    survey = {"keyops_host": "web1", "keyops_former_host": ""}
    requested = workflow.run("request", logins="operator.env", keyops_reason="host replaced", **survey)
    assert requested["outcome"] == "waiting"
    request_id = requested["request_id"]

    unapproved = workflow.run("recover", exit_code=2, logins="operator.env", **survey)
    assert (unapproved["outcome"], unapproved["request_id"]) == ("waiting", request_id)

    _approve(team, request_id)
    recovered = workflow.run("recover", logins="operator.env", keyops_request_id=request_id, **survey)
    assert (recovered["outcome"], recovered["request_id"]) == ("done", request_id)


def _approve(team: Team, request_id: str) -> None:
    """Let a quorum of agents approve a recovery request, each in their own account."""
    for agent in team.agents[:2]:
        shell = team.open_shell(agent.name)
        answer = f"keyops-agent answer --dir {agent.folder}"
        (letter_id,) = re.findall(rf"(\w+)  {agent.name} is asked to approve", shell.run(answer))
        shell.run(f"{answer} {letter_id}", code=spoken_code.format_code(request_id))


def _rotate_tls_key(team: Team, workflow: Workflow) -> dict:
    """Rotate the TLS key, and return the head of the event log that the job reports."""
    old_key = team.read_public_key(_TLS_KEY)
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())

    rotated = workflow.run("rotate", keyops_rotate_only=str(team.hosts / _TLS_KEY), keyops_rotate_before=now)

    assert (rotated["outcome"], rotated["failed_keys"]) == ("done", [])
    certified_key = host_side.openssl("x509", "-in", team.hosts / "web1/tls.pem", "-noout", "-pubkey")
    assert old_key != certified_key == team.read_public_key(_TLS_KEY)
    team.verify("web1/tls.pem", "-purpose", "sslserver", "-verify_hostname", "web1.example.com")
    return rotated["log_head"]


def _replace_host_under_new_name(team: Team, workflow: Workflow) -> None:
    """Replace web1 with web2, which has the same paths and key owner, and its own key. Follow the audit's remedy."""
    _erase_disk(team)
    hosts = team.repository / "inventory/hosts.yml"
    hosts.write_text(hosts.read_text().replace("web1:", "web2:"))
    keys = team.repository / "inventory/group_vars/web.yml"
    options = "usage: key_agreement\n  key_owner: web1\n  split_shared: true"
    keys.write_text(keys.read_text().replace("usage: key_agreement", options))
    workflow.commit()
    workflow.import_inventory()

    workflow.deploy()
    audited = workflow.run("audit", exit_code=2, keyops_audit_fail_at="medium")
    (former,) = [row for row in audited["failed_keys"] if row["error_class"] == "KL056"]
    assert (former["host"], former["key"]) == ("web2", str(team.hosts / _ARCHIVED_KEY))

    (variables,) = shlex.split(former["remedy"].split("keyops.lifecycle.request -e ")[1])
    assert workflow.run("request", logins="operator.env", **json.loads(variables))["outcome"] == "waiting"


def _restore_vault(team: Team, snapshot: Path) -> None:
    """Restore a Raft snapshot. The server applies it in the background, so wait until a later policy is gone."""
    cluster = team.cluster
    marker = "sys/policies/acl/after-the-snapshot"
    cluster.root("PUT", marker, {"policy": 'path "unused" { capabilities = ["deny"] }'})
    openbao_snapshot.bao(cluster, "operator", "raft", "snapshot", "restore", str(snapshot))

    def is_restored() -> bool:
        status, _body = cluster.ask(cluster.nodes[0], "GET", marker, token=cluster.root_token)
        return status == 404

    wait(is_restored, "the server does not restore the snapshot")
    cluster.wait_ready()
