# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Three controllers manage one fleet at the same time, with the whole inventory and disjoint limits (awx.md).

The jobs run through ansible-runner against a real OpenBao server, and share no state but the vault and the hosts.
"""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest
import yaml
from faults.outside import key_id
from manual.runner_jobs import Workflow
from manual.team_example import Team, start_team
from plays import host_side

pytestmark = pytest.mark.full

_MEMBERS = ("web1", "web2", "web3")


def test_concurrent_jobs_with_disjoint_limits_keep_trust_and_shared_keys(tmp_path: Path) -> None:
    with start_team(tmp_path) as team:
        _declare_fleet(team)
        workflow = Workflow(team)
        workflow.commit()
        workflow.run_at_once("provision", ["ca1"])

        provisioned = workflow.run_at_once("provision", _MEMBERS)
        assert [(result["outcome"], result["counts"]["hosts"]) for result in provisioned] == [("done", 1)] * 3
        _assert_members_accept_each_other(team)

        old_ids = _read_key_ids(team)
        rotated = workflow.run_at_once("rotate", _MEMBERS, keyops_rotate_key_ids=sorted(old_ids))
        assert [(result["outcome"], result["failed_keys"]) for result in rotated] == [("done", [])] * 3
        assert old_ids.isdisjoint(_read_key_ids(team))
        _assert_members_accept_each_other(team)

        # A job sees a host of another limit, and so refuses to split the key that it shares with that host.
        shared_id = _share_key(team, workflow)
        refused = workflow.run_at_once("rotate", _MEMBERS[:2], exit_code=2, keyops_rotate_key_ids=[shared_id])
        assert [result["failed_keys"][0]["error_class"] for result in refused] == ["RotationRefused"] * 2
        assert key_id(team.hosts / "web1/uploads.key") == key_id(team.hosts / "web2/shared.key") == shared_id

        # The status verifies the event log that all jobs have written, and that each archived key is recoverable.
        assert workflow.run("status")["outcome"] == "done"


def _declare_fleet(team: Team) -> None:
    """Replace the trial's hosts with a root CA, and members that each have a TLS key and a decryption key."""
    root = {"key": f"{team.hosts}/ca1/root.key", "certificate": f"{team.hosts}/ca1/root.pem"}
    root_item = {**root, "purpose": "ca", "names": ["Example root"], "algorithm": "ec-p256", "issuer": "self_signed"}
    hosts = {"ca1": {"keyops_keys": [root_item]}}
    for member in _MEMBERS:
        directory = team.hosts / member
        tls_item = {
            "key": f"{directory}/tls.key",
            "certificate": f"{directory}/tls.pem",
            "purpose": "tls_client",
            "names": [f"{member}.example.com"],
            "algorithm": "ec-p256",
            "issuer": {"authority": {"host": "ca1", **root}},
            "ca_file": f"{directory}/roots.pem",
            "crl_file": f"{directory}/crls.pem",
        }
        hosts[member] = {"keyops_keys": [tls_item, _build_decryption_item(directory / "uploads.key")]}
    for name in hosts:
        (team.hosts / name).mkdir(mode=0o700, exist_ok=True)

    path = team.repository / "inventory/hosts.yml"
    variables = yaml.safe_load(path.read_text())["all"]["vars"]
    variables["keyops_audit_paths"] = ["{{ trial_dir }}/{{ inventory_hostname }}"]
    variables["keyops_trusted_roots"] = [{"host": "ca1", "certificate": root["certificate"]}]
    path.write_text(json.dumps({"all": {"vars": variables, "hosts": hosts}}))


def _build_decryption_item(path: Path) -> dict:
    return {"key": str(path), "usage": "key_agreement", "algorithm": "ec-p256", "key_owner": "mail@example.com"}


def _read_key_ids(team: Team) -> set[str]:
    return {key_id(team.hosts / member / name) for member in _MEMBERS for name in ("tls.key", "uploads.key")}


def _assert_members_accept_each_other(team: Team) -> None:
    certificates = [team.hosts / member / "tls.pem" for member in _MEMBERS]
    for member in _MEMBERS:
        files = ("-CAfile", team.hosts / member / "roots.pem", "-CRLfile", team.hosts / member / "crls.pem")
        assert host_side.openssl("verify", "-crl_check_all", *files, *certificates).count(b": OK") == len(_MEMBERS)


def _share_key(team: Team, workflow: Workflow) -> str:
    """Give web2 a copy of web1's decryption key, and return its ID."""
    copy = Path(shutil.copy(team.hosts / "web1/uploads.key", team.hosts / "web2/shared.key"))
    path = team.repository / "inventory/hosts.yml"
    inventory = json.loads(path.read_text())
    inventory["all"]["hosts"]["web2"]["keyops_keys"].append(_build_decryption_item(copy))
    path.write_text(json.dumps(inventory))
    workflow.commit()
    workflow.import_inventory()
    workflow.run_at_once("provision", ["web2"])
    return key_id(copy)
