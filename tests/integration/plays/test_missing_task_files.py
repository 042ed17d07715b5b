# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run that defers its failures still finishes, and fails, if a task file of the user cannot be loaded on any host."""

import json
import shutil

import pytest
from faults.outside import key_id
from issuers.openssl_ca import OpensslCa
from plays.project import Project
from simulation.player.runs import describe_scheduled_run

HOSTS = ("web1", "web2", "web3", "web4")


@pytest.fixture(name="project")
def _project(tmp_path):
    project = Project(tmp_path)
    key = f"{project.keys}/{{{{ inventory_hostname }}}}.key"
    project.variables["keyops_keys"] = [{"key": key, "purpose": "tls_server", "names": ["www.example.com"]}]
    project.variables["keyops_issuer"] = "self_signed"
    project.variables["keyops_vault"] = {"path": f"{tmp_path}/vault/vault.db", "create": True}
    return project


def write_broken_tasks(project):
    return str(project.write("broken.yml", [{"ansible.builtin.include_tasks": f"{project.directory}/missing.yml"}]))


def describe_theft(project):
    stolen = shutil.copy(project.keys / "web1.pem", project.directory / "stolen.pem")
    return {"keyops_compromised_certificate": str(stolen), "keyops_reason": "stolen"}


def test_a_scheduled_rotation_runs_all_batches_and_fails(project):
    project.hosts = {name: {} for name in HOSTS}
    project.run("provision").require_success()
    project.variables["keyops_rotation_notify"] = write_broken_tasks(project)
    variables = describe_scheduled_run(project.directory / "history.json")
    variables["keyops_rotate_key_ids"] = [key_id(project.keys / f"{name}.key") for name in HOSTS]

    output = project.run("rotate", "--forks", "3", "-e", json.dumps(variables)).require_failure()

    assert "Batch 2 of" in output
    report = output.rpartition("PLAY [Finish]")[2]
    for name in HOSTS:
        assert f"fatal: [{name}]" in report
    assert "your tasks cannot be loaded" in report


@pytest.mark.full
def test_a_compromise_writes_its_report_and_fails_after_a_broken_notification(project):
    project.run("provision").require_success()
    project.variables["keyops_rotation_notify"] = write_broken_tasks(project)

    output = project.run_imported("compromise", describe_theft(project)).require_failure()

    assert "Fix the failure on web1" in output
    assert list(project.directory.glob("compromise-*.txt"))


@pytest.mark.full
@pytest.mark.parametrize("revoke_first", [False, True])
def test_a_compromise_fails_after_a_broken_revocation_that_follows_a_rescued_failure(project, revoke_first):
    issuer = OpensslCa(project.directory / "ca").issuer
    issuer["tasks"]["revoke"] = write_broken_tasks(project)
    project.variables["keyops_issuer"] = issuer
    project.run("provision").require_success()
    theft = {**describe_theft(project), "keyops_revoke_first": revoke_first}
    rescued = {"block": [{"ansible.builtin.fail": {}}], "rescue": [{"ansible.builtin.debug": {}}]}
    earlier = {"hosts": "localhost", "gather_facts": False, "tasks": [rescued]}
    site = project.write("site.yml", [earlier, {"import_playbook": "keyops.lifecycle.compromise", "vars": theft}])

    output = project.run_file(site).require_failure()

    assert "missing.yml" in output
    assert "your tasks cannot be loaded" in output
