# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run with a root, an intermediate and a web server fits on about two screens."""

import json
import os
import subprocess
import sys

import pytest
from faults.outside import key_id


@pytest.fixture
def run_playbook(tmp_path):
    def declare(host, name, purpose, issuer, **options):
        key = {"key": f"{tmp_path}/{host}/{name}.key", "purpose": purpose, "names": [f"{name}.example.com"]}
        (tmp_path / host).mkdir(mode=0o700)
        return {"keyops_keys": [{**key, "algorithm": "ec-p256", "issuer": issuer, **options}]}

    def name_issuer(host, name, **options):
        files = {"key": f"{tmp_path}/{host}/{name}.key", "certificate": f"{tmp_path}/{host}/{name}.pem"}
        return {"authority": {"host": host, **files, **options}}

    files = {name: f"{tmp_path}/web1/{name}.pem" for name in ("fullchain", "ca_file", "crl_file")}
    hosts = {
        "root1": declare("root1", "root", "ca", "self_signed"),
        "ca1": declare("ca1", "issuing", "ca", name_issuer("root1", "root", days=1800)),
        "web1": declare("web1", "www", "tls_server", name_issuer("ca1", "issuing"), **files),
    }
    shared = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_state_dir": f"{tmp_path}/{{{{ inventory_hostname }}}}/state",
        "keyops_vault": {"path": f"{tmp_path}/vault/vault.db", "create": True},
        "keyops_trusted_roots": [{"host": "root1", "certificate": f"{tmp_path}/root1/root.pem"}],
    }
    (tmp_path / "hosts.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": shared}}))

    def run(playbook):
        command = ["ansible-playbook", "-i", "hosts.json", f"keyops.lifecycle.{playbook}"]
        environment = {name: value for name, value in os.environ.items() if "DISPLAY" not in name}
        environment["XDG_STATE_HOME"] = str(tmp_path / "controller")
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        done = subprocess.run(command, cwd=tmp_path, env=environment, text=True, check=False, **streams)
        assert done.returncode == 0, done.stdout
        return done.stdout

    return run


def test_a_first_provision_and_an_idle_rotation_are_short(run_playbook):
    first = run_playbook("provision")
    idle = run_playbook("rotate")

    assert "crl_file.pem was updated" in first
    assert first.count("\n") <= 100, first
    assert "changed: [" not in idle
    assert idle.count("\n") <= 70, idle


@pytest.mark.full
def test_the_tasks_for_a_successor_can_include_the_role_certify(run_playbook, tmp_path):
    run_playbook("provision")
    ca = {"host": "ca1", "key": f"{tmp_path}/ca1/issuing.key", "certificate": f"{tmp_path}/ca1/issuing.pem"}
    successor = {name: f"{{{{ keyops_to_certify.{name} }}}}" for name in ("key", "certificate")}
    successor.update(request={"path": "{{ keyops_to_certify.request }}"}, issuer={"authority": ca})
    include = {"include_role": {"name": "keyops.lifecycle.certify"}, "vars": {"keyops_certify_keys": [successor]}}
    (tmp_path / "certify.json").write_text(json.dumps([include]))
    inventory = json.loads((tmp_path / "hosts.json").read_text())
    web = inventory["all"]["hosts"]["web1"]
    web["keyops_keys"][0].update(issuer={"tasks": f"{tmp_path}/certify.json"}, certificate=f"{tmp_path}/web1/www.pem")
    web.update(keyops_rotate_key_ids=[key_id(tmp_path / "web1/www.key")])
    (tmp_path / "hosts.json").write_text(json.dumps(inventory))

    output = run_playbook("rotate")

    assert "1 key(s) changed, 0 unfinished" in output
    assert "already in use" not in output
