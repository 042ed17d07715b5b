# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``tasks`` with ``openssl ca``, in real plays."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.new_fleet import NewFleet
from issuers.openssl_ca import OpensslCa
from plays.local_play import CHECKOUT
from simulation.player import real_ansible
from simulation.player.runs import Run, Site


@pytest.fixture(name="fleet")
def _fleet(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "controller"))
    (tmp_path / "desk").mkdir()
    return NewFleet(tmp_path, "web1")


def _build_variables(fleet):
    return {
        "keyops_vault": {"path": str(fleet.directory / "vault/vault.db"), "create": True},
        "keyops_audit_paths": [str(fleet.directory / "web1")],
        "keyops_audit_crypttab": "",
        "keyops_audit_weak_keys": "off",
    }


def _play(fleet, playbook, **variables):
    site = Site(fleet.directory / "desk/inventory.json", _build_variables(fleet), fleet.hosts)
    return real_ansible.play(site, Run(playbook, variables))


def test_a_queued_key_is_certified_on_the_second_run_and_revoked_by_compromise(fleet):
    ca = OpensslCa(fleet.directory / "ca", has_queue=True)
    item = fleet.declare("web1", "www", "tls_server", ca.issuer)
    certificate = Path(item["certificate"])

    outcome = _play(fleet, "provision")
    assert outcome.succeeded, outcome.output[-4000:]
    assert not certificate.exists()

    ca.approve("1")
    outcome = _play(fleet, "provision")
    assert outcome.succeeded, outcome.output[-4000:]
    assert ca.list_submitted() == ["1"]
    stolen = certificate.read_text()
    assert "stdin: OK" in ca.verify(stolen)

    theft = {"keyops_compromised_keys": [key_id(Path(item["key"]))], "keyops_reason": "stolen"}
    assert not _play(fleet, "compromise", **theft).succeeded  # the new key waits too
    ca.approve("2")
    outcome = _play(fleet, "compromise", **theft)

    assert outcome.succeeded, outcome.output[-4000:]
    assert ca.list_submitted() == ["1", "2"]
    assert len(ca.list_revocation_calls()) == 1
    assert "certificate revoked" in ca.verify(stolen)
    assert "stdin: OK" in ca.verify(certificate.read_text())


def test_the_manuals_tasks_revoke_for_a_host_that_is_gone(fleet):
    """A task that ran on that host would fail. The first certificate is refused, which does not stop the second."""
    ca = OpensslCa(fleet.directory / "ca")
    items = [fleet.declare("web1", name, "tls_server", ca.issuer) for name in ("www", "api")]
    assert fleet.provision(**_build_variables(fleet)).succeeded
    refused, accepted = (Path(item["certificate"]).read_text() for item in items)
    page = (CHECKOUT / "docs/reference/certificates.md").read_text()
    example = re.search(r"# revoke.yml\n(.*?)```", page, re.DOTALL)[1].replace("/srv/ca", str(ca.directory))
    refusal = f"""
- ansible.builtin.command: "true"
- ansible.builtin.fail: {{msg: the CA is busy}}
  when: "'{refused.splitlines()[1]}' in keyops_to_revoke.certificate"
"""
    Path(ca.issuer["tasks"]["revoke"]).write_text(refusal + example)
    hosts = {
        "web1": {**fleet.hosts["web1"], "ansible_connection": "ssh", "ansible_ssh_executable": "/bin/false"},
        "ca1": {"ansible_connection": "local", "ansible_python_interpreter": sys.executable},
    }
    inventory = fleet.directory / "desk/inventory.json"
    inventory.write_text(json.dumps({"all": {"vars": _build_variables(fleet), "hosts": hosts}}))
    command = ["ansible-playbook", "-i", inventory, "keyops.lifecycle.retire_host"]
    command += ["-e", "keyops_host=web1 keyops_host_is_gone=true keyops_reason=replaced"]

    done = subprocess.run(command, cwd=inventory.parent, capture_output=True, text=True, check=False)

    assert "a task of issuer.tasks.revoke failed (the CA is busy)" in done.stdout, done.stdout[-4000:] + done.stderr
    assert "[web1 -> ca1]" in done.stdout
    assert "stdin: OK" in ca.verify(refused)
    assert "certificate revoked" in ca.verify(accepted)
