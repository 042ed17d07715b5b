# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One short play with the role apply."""

import json
import re

import pytest
from faults.outside import key_id
from plays.project import Project, read_certificate


@pytest.mark.needs("faketime")
def test_two_calls_replace_the_due_key_and_warn_last_of_a_key_without_an_item(tmp_path):
    project = Project(tmp_path)
    project.variables["keyops_vault"] = {"path": f"{tmp_path}/vault/vault.db", "create": True}
    days = {"shop": 900, "blog": 90, "forgotten": 90}

    def build_call(*names):
        items = [
            {
                "key": f"{project.keys}/{name}.key",
                "purpose": "tls_server",
                "names": [f"{name}.example.com"],
                "algorithm": "ec-p256",
                "verify": False,
                "issuer": {"self_signed": {"days": days[name]}},
            }
            for name in names
        ]
        return {"ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"}, "vars": {"keyops_keys": items}}

    def read_key_ids():
        return {name: key_id(project.keys / f"{name}.key") for name in days}

    project.play(tasks=[build_call(*days)]).require_success()
    before = read_key_ids()
    old_expiry = read_certificate(project.keys / "blog.pem").not_valid_after_utc
    project.days_later = 65

    output = project.play(tasks=[build_call("shop"), build_call("blog")]).require_success()

    after = read_key_ids()
    assert [name for name in days if after[name] != before[name]] == ["blog"]
    assert read_certificate(project.keys / "blog.pem").not_valid_after_utc > old_expiry
    during_play, _recap, after_play = output.partition("PLAY RECAP")
    undeclared = re.compile(r"(\w+)\.key was provisioned but is not in keyops_keys")
    assert undeclared.findall(during_play) == []
    assert undeclared.findall(after_play) == ["forgotten"]


@pytest.mark.needs("faketime")
def test_a_problem_of_the_first_call_stops_no_later_call_batch_or_play(tmp_path):
    project = Project(tmp_path)
    project.variables["keyops_vault"] = {"path": f"{tmp_path}/vault/vault.db", "create": True}
    project.hosts["web2"] = {}

    def build_call(name, issuer):
        key = f"{project.keys}/{{{{ inventory_hostname }}}}-{name}.key"
        item = {"key": key, "purpose": "tls_client", "names": [f"{name}.example.com"], "issuer": issuer}
        return {"ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"}, "vars": {"keyops_keys": [item]}}

    def play(first_issuer):
        calls = [build_call("first", first_issuer), build_call("second", automatic)]
        plays = [
            {"hosts": "web1:web2", "serial": 1, "gather_facts": False, "tasks": calls},
            {"hosts": "web1", "serial": 1, "gather_facts": False, "tasks": [build_call("later", automatic)]},
        ]
        return project.run_file(project.write("site.yml", plays))

    def read_certificates():
        return {path.stem: path.read_bytes() for path in project.keys.glob("*.pem")}

    automatic = {"self_signed": {"days": 90}}
    play(automatic).require_success()
    before = read_certificates()
    project.days_later = 80

    played = play(False)  # the first call's overdue key now waits for a manual CA

    renewed = {name for name, content in read_certificates().items() if content != before[name]}
    assert renewed == {"web1-second", "web2-second", "web1-later"}
    _during_play, _recap, after_play = played.text.partition("PLAY RECAP")
    assert played.status == 2 and after_play.count("failed=0") == 2
    problems = re.findall(r"\[ERROR\]: \w+: \S+/(\S+)\.key .*? \(([a-z-]+)\) Remedy", after_play)
    assert problems == [("web1-first", "renewal-overdue"), ("web2-first", "renewal-overdue")]
    assert "is not in keyops_keys" not in played.text


def test_a_problem_fails_no_task_but_the_run(tmp_path):
    project = Project(tmp_path)
    project.variables["keyops_audit_accepted"] = "everything"
    item = {"key": f"{project.keys}/www.key", "purpose": "tls_server", "names": ["www.example.com"]}
    call = {"ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"}}
    call["vars"] = {"keyops_keys": [{**item, "issuer": "self_signed"}]}

    played = project.play(tasks=[call, {"ansible.builtin.debug": {"msg": "a later task"}}])

    during_play, _recap, after_play = played.text.partition("PLAY RECAP")
    assert played.status == 2
    assert "a later task" in during_play and "failed=0" in after_play
    assert after_play.count("keyops_audit_accepted: it must be a list. (invalid-acceptance)") == 1
    assert (project.keys / "www.pem").exists()


def test_the_summary_the_result_and_a_jobs_statistics_show_a_problem(tmp_path):
    project = Project(tmp_path)
    item = {"key": f"{project.keys}/www.key", "purpose": "tls_server", "names": ["www.example.com"]}
    project.variables.update(keyops_audit_accepted="everything", keyops_keys=[item], keyops_issuer="self_signed")
    project.environment.update(
        ANSIBLE_SHOW_CUSTOM_STATS="true",
        ANSIBLE_CALLBACKS_ENABLED="keyops.lifecycle.job_statistics",
        KEYOPS_JOB_STATISTICS=str(tmp_path / "statistics.json"),
    )

    output = project.run("apply").require_failure()

    assert "PROBLEM(S), listed after the recap" in output
    assert '"error_class": "invalid-acceptance"' in output and '"outcome": "failed"' in output
    assert "web1" in json.loads((tmp_path / "statistics.json").read_text())["failed_hosts"]
