# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role and the playbook apply as a scheduled job, with the real runner, callback plugin and Ansible."""

from __future__ import annotations

import json
import os
import re
import sys
from pathlib import Path

import pytest
from cryptography import x509
from rotation.job_place import ScheduledJob
from rotation.scheduling import WITH_ENV

pytestmark = pytest.mark.full

METRIC = "keyops_job_certificate_expiry_timestamp_seconds"


class Site:
    """A job for the host ``web``, which is this machine."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.job = ScheduledJob(folder)
        (folder / "keys").mkdir(0o700)
        (folder / "playbook").write_text(f'#!/bin/sh\nexec {WITH_ENV} ansible-playbook "$@"\n')
        hook = f'printf %s "$KEYOPS_FAILED_KEYS" > {folder}/failed_keys\n'
        (folder / "hook").write_text(self.job.read("hook") + hook)

    def declare(self, name: str, **options: object) -> dict:
        files = {"key": f"{self.folder}/keys/{name}.key", "certificate": f"{self.folder}/keys/{name}.pem"}
        return {**files, "purpose": "tls_server", "names": [f"{name}.example.com"], **options}

    def call(self, *names: str, **options: object) -> dict:
        keys = [self.declare(name, **options) for name in names]
        return {"ansible.builtin.import_role": {"name": "keyops.lifecycle.apply"}, "vars": {"keyops_keys": keys}}

    def run_tasks(self, *tasks: dict, hosts: str = "web") -> int:
        playbook = self.folder / "site.yml"
        playbook.write_text(json.dumps([{"hosts": hosts, "gather_facts": False, "tasks": tasks}]))
        return self.run(str(playbook))

    def run(self, playbook: str, **variables: object) -> int:
        host = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_state_dir": str(self.folder / "host"),
            "keyops_vault": {"path": str(self.folder / "vault/vault.db"), "create": True},
            "keyops_issuer": "self_signed",
            **variables,
        }
        inventory = self.folder / "inventory.yml"
        inventory.write_text(json.dumps({"all": {"hosts": {"web": host}}}))
        environment = {"HOME": str(self.folder), "PATH": os.environ["PATH"]}
        options = {"playbook": playbook, "inventory": [str(inventory)], "timeout": 500, "environment": environment}
        (self.folder / "job.json").write_text(json.dumps({**json.loads(self.job.read("job.json")), **options}))
        return self.job.run()[0]

    def read_metrics(self) -> dict[str, int]:
        rows = re.findall(rf'{METRIC}.*/(\w+)\.key"}} (\d+)', self.job.read("metrics/keyops_job.prom"))
        return {name: int(expires) for name, expires in rows}

    def read_certificates(self, *names: str) -> dict[str, int]:
        expiry_times = {}
        for name in names:
            certificate = x509.load_pem_x509_certificate((self.folder / f"keys/{name}.pem").read_bytes())
            expiry_times[name] = int(certificate.not_valid_after_utc.timestamp())
        return expiry_times


def test_the_metrics_follow_the_declared_keys(tmp_path: Path) -> None:
    site = Site(tmp_path)
    assert site.run_tasks(site.call("shop"), site.call("blog")) == 0
    assert site.read_metrics() == site.read_certificates("shop", "blog")

    assert site.run_tasks(site.call("shop"), hosts="renamed") == 70
    assert site.run_tasks({**site.call("shop"), "when": "false"}) == 70
    own_failure = {"block": [site.call("shop"), {"ansible.builtin.fail": {}}, site.call("blog")]}
    assert site.run_tasks({**own_failure, "rescue": [{"ansible.builtin.debug": {}}]}) == 0
    assert site.read_metrics().keys() == {"shop", "blog"}

    assert site.run_tasks(site.call("shop", names=["store.example.com"])) == 0
    assert site.read_metrics() == site.read_certificates("shop")
    assert site.run_tasks(site.call()) == 0
    assert site.read_metrics() == {}


def test_a_failed_call_fails_the_job_however_the_play_continues(tmp_path: Path) -> None:
    site = Site(tmp_path)
    calls = [site.call("shop"), site.call("blog")]
    assert site.run_tasks(*calls) == 0
    watched = site.read_metrics()
    (tmp_path / "keys/shop.key").unlink()

    rescue = {"rescue": [{"ansible.builtin.debug": {}}]}
    for continuation in ({}, rescue, {"ignore_errors": True}):
        assert site.run_tasks({"block": calls, **continuation}) == 2
        assert site.job.read("failed_keys") == f"web {tmp_path}/keys/shop.key"
        assert site.read_metrics() == watched

    invalid = site.call("blog")
    invalid["vars"]["keyops_on_refusal"] = "invalid"
    assert site.run_tasks(site.call("blog"), {"block": [invalid], **rescue}) == 2


def test_the_playbook_is_a_job(tmp_path: Path) -> None:
    site = Site(tmp_path)
    assert site.run("keyops.lifecycle.apply", keyops_keys=[site.declare("shop"), site.declare("blog")]) == 0
    assert site.read_metrics() == site.read_certificates("shop", "blog")
    assert "verdict on the hosts: 1 done" in site.job.read("log/job/job.log")
    assert json.loads(site.job.read("state/job/history.json"))["visited"] == ["web"]

    assert site.run("keyops.lifecycle.apply", keyops_keys=[site.declare("shop")]) == 0
    assert site.read_metrics().keys() == {"shop"}
