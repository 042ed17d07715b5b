# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The verdict on the hosts with real Ansible, if a task of the user ends a host, a batch or the play."""

import json

import pytest
from issuers.openssl_ca import OpensslCa
from plays.project import Project
from simulation.player.runs import describe_scheduled_run

HOSTS = ("web1", "web2", "web3", "web4")
UNFINISHED = "1 host(s) UNFINISHED, because your own tasks have ended their play: web1."


class Night:
    """Four hosts, of which web1 and web4 are due. The notify file of web1 has one task."""

    def __init__(self, directory, notify_task):
        self.project = Project(directory)
        self.project.hosts = {name: {"keyops_keys": []} for name in HOSTS}
        due = ("web1", "web4")
        for name in due:
            item = {"key": f"{self.project.keys}/{name}.key", "purpose": "tls_server", "names": ["www.example.com"]}
            self.project.hosts[name]["keyops_keys"] = [{**item, "algorithm": "ec-p256", "issuer": "self_signed"}]
        self.project.run("provision").require_success()
        for name in due:
            self.project.hosts[name]["keyops_keys"][0]["algorithm"] = "ec-p384"
        self.project.hosts["web1"]["keyops_rotation_notify"] = str(self.project.write("notify.yml", [notify_task]))
        self.statistics_file = directory / "statistics.json"
        self.project.environment.update(
            ANSIBLE_CALLBACKS_ENABLED="keyops.lifecycle.job_statistics",
            KEYOPS_JOB_STATISTICS=str(self.statistics_file),
            ANSIBLE_FORKS="3",
        )

    def run(self, *later_plays, is_scheduled=False, **keywords):
        variables = describe_scheduled_run(self.project.directory / "history.json") if is_scheduled else {}
        rotate = {"import_playbook": "keyops.lifecycle.rotate", **keywords}
        site = self.project.write("site.yml", [rotate, *later_plays])
        return self.project.run_file(site, "-e", json.dumps(variables))

    def read_verdict(self):
        statistics = json.loads(self.statistics_file.read_text())
        assert statistics["missed_verdicts"] == 0
        return {ending: count for ending, count in statistics["verdict"].items() if count}


def test_a_scheduled_rotation_fails_for_the_hosts_after_an_ended_play(tmp_path):
    night = Night(tmp_path, {"meta": "end_play"})
    later_play = {"hosts": "web1", "gather_facts": False, "tasks": [{"debug": {"msg": "the later play"}}]}

    output = night.run(later_play, is_scheduled=True).require_failure()

    assert "fatal: [web4]" in output and "was not visited" in output
    assert UNFINISHED in output and "the later play" in output
    assert night.read_verdict() == {"done": 2, "failed": 1, "unfinished": 1}


@pytest.mark.full
@pytest.mark.parametrize(
    ("action", "is_scheduled", "strategy"),
    [
        ("end_host", False, "linear"),
        ("end_host", False, "free"),
        ("end_host", True, "linear"),
        ("end_batch", True, "linear"),
    ],
)
def test_an_ended_host_is_named_and_the_others_are_done(tmp_path, action, is_scheduled, strategy):
    night = Night(tmp_path, {"meta": action})
    night.project.environment["ANSIBLE_STRATEGY"] = strategy

    output = night.run(is_scheduled=is_scheduled).require_failure()

    assert UNFINISHED in output and "FAILED" not in output
    assert night.read_verdict() == {"done": 3, "unfinished": 1}


@pytest.mark.full
def test_a_host_that_is_lost_in_its_own_tasks_is_not_called_unfinished(tmp_path):
    closed_port = {"ansible_connection": "ssh", "ansible_host": "127.0.0.1", "ansible_port": 1}
    night = Night(tmp_path, {"raw": "true", "vars": closed_port})

    result = night.run()

    assert result.status == 4, result.text
    assert result.text.count("4 host(s), 1 failed.") == 1
    assert "UNFINISHED" not in result.text


@pytest.mark.full
@pytest.mark.parametrize("is_scheduled", [False, True])
@pytest.mark.parametrize(
    "keywords",
    [{"when": False}, {"tags": ["never"]}, *({"when": f"inventory_hostname != '{name}'"} for name in HOSTS[::3])],
    ids=["when", "tags", "without the first host", "without the last host"],
)
def test_a_skipped_import_needs_no_verdict(tmp_path, keywords, is_scheduled):
    night = Night(tmp_path, {"debug": {}})
    night.run(is_scheduled=is_scheduled, **keywords).require_success()
    assert "failed" not in night.read_verdict()


@pytest.mark.full
def test_a_play_that_clears_the_failure_keeps_its_exit_status(tmp_path):
    night = Night(tmp_path, {"fail": {}})
    clearing = {"hosts": "all", "gather_facts": False, "tasks": [{"meta": "clear_host_errors"}]}
    night.run(clearing).require_success()
    assert night.read_verdict() == {"done": 3, "failed": 1}


@pytest.mark.full
def test_a_retirement_that_its_own_task_has_ended_is_named(tmp_path):
    project = Project(tmp_path)
    issuer = OpensslCa(tmp_path / "ca").issuer
    issuer["tasks"]["revoke"] = str(project.write("revoke.yml", [{"meta": "end_play"}]))
    item = {"key": f"{project.keys}/www.key", "purpose": "tls_server", "names": ["www.example.com"], "issuer": issuer}
    project.variables.update(keyops_keys=[item], keyops_vault={"path": f"{tmp_path}/vault/vault.db", "create": True})
    project.run("provision").require_success()

    output = project.run("retire_host", "-e", "keyops_host=web1 keyops_reason=replaced").require_failure()

    assert "web1: one of your own tasks has ended the play" in output
    assert (project.keys / "www.key").exists()


@pytest.mark.full
def test_an_import_that_is_skipped_only_for_localhost_gives_its_verdict(tmp_path):
    night = Night(tmp_path, {"meta": "end_play"})
    output = night.run(when="inventory_hostname is match('web')").require_failure()
    assert UNFINISHED in output
    assert night.read_verdict() == {"done": 3, "unfinished": 1}
