# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A nightly run needs no access to a host on which it has no work."""

from pathlib import Path

import pytest
from plays import story
from plays.project import Project


@pytest.fixture
def project(tmp_path):
    """A project with a vault, whose host web1 has an archived key."""
    project = Project(tmp_path)
    agents = [story.make_agent(tmp_path, name, "EC:P-256").option() for name in ("anna", "ben")]
    project.variables["keyops_vault"] = {"path": f"{tmp_path}/vault/vault.db", "create": True}
    project.variables["keyops_recovery_groups"] = [{"name": "office", "threshold": 2, "agents": agents}]
    item = {"key": f"{project.keys}/doc.key", "usage": "key_agreement", "algorithm": "ec-p256"}
    project.hosts["web1"]["keyops_keys"] = [item]
    project.run("provision").require_success()
    return project


def test_archive_needs_neither_the_connection_nor_the_password_of_a_host_without_work(project):
    project.hosts["web3"] = {"ansible_connection": "acme.network.missing"}
    project.hosts["web2"] = {
        "ansible_become": True,
        "ansible_become_password": "{{ password_of_another_job }}",
        "keyops_keys": [{"key": f"{project.keys}/jwt.key", "usage": "signature", "algorithm": "ec-p256"}],
    }

    project.run("archive").require_success()


@pytest.mark.full
def test_archive_fails_at_its_end_for_a_lost_key_without_an_item(project):
    (item,) = project.hosts["web1"].pop("keyops_keys")
    project.hosts["web1"]["keyops_keys"] = []
    Path(item["key"]).unlink()

    assert project.run("archive").require_failure().count("(lost-key-without-item)") == 1


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("playbook", ["rotate", "archive"])
def test_a_host_whose_items_were_deleted_may_refuse_sudo(project, playbook):
    sudo = project.directory / "sudo"
    sudo.write_text("#!/bin/sh\necho 'sudo: a password is required' >&2\nexit 1\n")
    sudo.chmod(0o700)
    project.hosts["web1"] = {"ansible_become": True, "ansible_become_user": "nobody", "ansible_become_exe": str(sudo)}
    project.hosts["web2"] = {"keyops_keys": []}

    assert "is not in keyops_keys was not checked" in project.run(playbook).require_success()


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("playbook", ["archive", "rotate"])
@pytest.mark.parametrize(
    ("name", "value"),
    [("ansible_become_password", "{{ password_of_another_job }}"), ("ansible_connection", "acme.network.missing")],
)
def test_undeclared_keys_fail_no_host_whose_connection_settings_the_run_lacks(project, playbook, name, value):
    items = project.hosts["web1"]["keyops_keys"]
    project.hosts = {"first": {"keyops_keys": []}, "web1": {"ansible_become": True, name: value}}

    output = " ".join(project.run(playbook).require_success().split())
    assert f"web1: the keys that are not in keyops_keys were not checked: {name}" in output

    project.hosts["web1"]["keyops_keys"] = items
    assert project.run(playbook).status == 2


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("playbook", ["archive", "rotate", "provision"])
def test_the_first_host_needs_no_become_password_if_it_has_no_work(project, playbook):
    idle = {"ansible_become": True, "ansible_become_password": "{{ password_of_another_job }}", "keyops_keys": []}
    project.hosts = {"first": idle, **project.hosts}

    # The limit excludes localhost, so the opening play runs for the first host too.
    output = project.run(playbook, "--limit", "first,web1").require_success()
    assert "ok: [web1]" in output
