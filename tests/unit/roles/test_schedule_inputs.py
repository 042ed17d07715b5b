# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role schedule refuses a job that looks for its agents or roles in the wrong directory, and no other job."""

from __future__ import annotations

import getpass
import json
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager
from plays.local_play import CHECKOUT
from rotation.job_place import RUNNER, ScheduledJob

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import ansible_internals
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation import job_inputs

DECRYPTS = {"keyops_keys": [{"key": "/etc/doc.key", "usage": "key_agreement", "passphrase": "{{ unset }}"}]}
SIGNS = {"keyops_keys": [{"key": "/etc/www.key", "usage": "signature"}]}
SHOP = {"keyops_keys__shop": {"role": "shop"}}
NOTHING = {"obstacles": [], "warnings": []}


def build_groups(directory: object) -> dict:
    """Return groups that read a file. The collection's own lookup is available only in ansible-playbook."""
    agents = [f"{{{{ lookup('file', '{directory}/a1.yml') | from_yaml }}}}"]
    return {"keyops_recovery_groups": [{"name": "office", "threshold": 1, "agents": agents}]}


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A project whose agents are found only from its own directory, which is not the working directory."""
    (tmp_path / "project/agents").mkdir(parents=True)
    (tmp_path / "project/agents/a1.yml").write_text("name: a1")
    (tmp_path / "project/inventories/live").mkdir(parents=True)
    monkeypatch.chdir(tmp_path)
    return tmp_path / "project"


def write_inventory(project: Path, hosts: dict, shared: dict) -> str:
    path = project / "inventories/live/hosts.yml"
    path.write_text(yaml.safe_dump({"all": {"hosts": hosts, "vars": shared}}))
    return str(path)


def check(project: Path, playbook: str, hosts: dict, shared: dict, has_directory: bool = False) -> dict[str, list[str]]:
    loader = DataLoader()
    inventory = InventoryManager(loader, [write_inventory(project, hosts, shared)])
    task_variables = {"hostvars": HostVars(inventory, VariableManager(loader, inventory), loader)}
    variables = {name: ansible_internals.read_host_variables(name, task_variables) for name in hosts}
    needs = job_inputs.get_needs(playbook if "/" in playbook else f"keyops.lifecycle.{playbook}")
    return job_inputs.JobInputs(Templar(loader), needs, variables, has_directory).check()


@pytest.mark.parametrize("playbook", ["archive", "rotate", "audit", "status"])
def test_missing_agents_are_an_obstacle_until_the_directory_is_set(project, monkeypatch, playbook):
    arguments = (project, playbook, {"app1": DECRYPTS, "web1": SIGNS}, build_groups("agents"))
    (obstacle,) = check(*arguments)["obstacles"]
    assert "app1" in obstacle and "agents/a1.yml" in obstacle
    monkeypatch.chdir(project)
    assert check(*arguments) == NOTHING


@pytest.mark.parametrize("is_absolute", [True, False])
def test_files_that_a_later_task_may_deploy_only_cause_a_warning(project, is_absolute):
    path = str(project / "later") if is_absolute else "later"
    shared = build_groups(path)
    report = check(project, "archive", {"app1": DECRYPTS}, shared, has_directory=not is_absolute)
    (warning,) = report["warnings"]
    assert path in warning and not report["obstacles"]


def test_variable_that_is_not_a_list_is_a_warning_because_the_other_lists_need_the_job(project):
    report = check(project, "rotate", {"web1": SIGNS}, SHOP)
    (warning,) = report["warnings"]
    assert warning.startswith("web1: keyops_keys__shop: it must be a list of keys") and not report["obstacles"]


def test_missing_policy_file_only_causes_a_warning(project):
    shared = {"keyops_policy": "{{ lookup('file', 'policy.yml') | from_yaml }}"}
    report = check(project, "archive", {"app1": DECRYPTS}, shared)
    assert report["obstacles"] == []
    assert report["warnings"][0].startswith("app1: keyops_policy: ")


@pytest.mark.parametrize(("playbook", "host"), [("verify_log", DECRYPTS | SHOP), ("archive", SIGNS)])
def test_job_that_needs_no_agents_passes(project, playbook, host):
    assert check(project, playbook, {"app1": host}, build_groups("agents")) == NOTHING


def test_variable_that_a_role_may_define_passes(project):
    shared = {"keyops_recovery_groups": [{"threshold": "{{ keyops_minimum_threshold }}"}]}
    assert check(project, "archive", {"app1": DECRYPTS}, shared) == NOTHING


@pytest.mark.parametrize("playbook", ["people", "/srv/own.yml"])
def test_playbook_that_may_need_agents_gets_a_warning(project, playbook):
    report = check(project, playbook, {"app1": DECRYPTS}, build_groups("agents"))
    assert (len(report["obstacles"]), len(report["warnings"])) == (0, 1)


def test_mistake_of_one_host_is_a_warning(project):
    mistake = build_groups("mistyped")
    report = check(project, "archive", {"app1": DECRYPTS, "app2": DECRYPTS | mistake}, build_groups(project / "agents"))
    (warning,) = report["warnings"]
    assert warning.startswith("app2: ") and not report["obstacles"]


def test_hosts_with_the_same_groups_share_one_read(project, monkeypatch):
    reads = []
    monkeypatch.setattr(job_inputs.JobInputs, "_try_variable", lambda *arguments: reads.append(arguments))
    hosts = {f"app{number}": DECRYPTS for number in range(30)}
    assert check(project, "archive", hosts, build_groups(project / "agents")) == NOTHING
    assert len(reads) == 1


@pytest.mark.parametrize(
    ("options", "status", "text"),
    [
        ({}, 78, "set the job's directory"),
        ({"directory": "project"}, 0, ""),
        ({"directory": "project/inventories"}, 0, "If a later task deploys those files"),
        ({"arguments": ["--limit=web1"]}, 0, ""),
        ({"playbook": "keyops.lifecycle.people"}, 0, "The job job may fail: "),
    ],
)
def test_runner_tests_the_job_in_its_directory_and_limit(project, tmp_path, options, status, text):
    job = ScheduledJob(tmp_path)
    (tmp_path / "metrics/keyops_job.prom").touch()
    (tmp_path / "playbook").write_text(f'#!/bin/sh\nexec {CHECKOUT}/tests/tools/with-env ansible-playbook "$@"\n')
    groups = [{"name": "office", "threshold": 1, "agents": "{{ lookup('keyops.lifecycle.agents', 'agents') }}"}]
    inventory = write_inventory(project, {"app1": DECRYPTS, "web1": SIGNS}, {"keyops_recovery_groups": groups})
    defaults = {"playbook": "keyops.lifecycle.archive", "inventory": [inventory], "timeout": 300}
    configuration = json.dumps(json.loads(job.read("job.json")) | defaults | options)
    command = [sys.executable, "-IB", RUNNER, "--check", getpass.getuser(), tmp_path]
    result = subprocess.run(command, input=configuration, text=True, capture_output=True, check=False)
    output = result.stdout + result.stderr
    assert result.returncode == status, output
    assert text in output if text else not output
