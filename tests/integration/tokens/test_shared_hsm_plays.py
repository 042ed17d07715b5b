# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Three hosts with one SoftHSM2 directory, under the real Ansible: parallel forks, its lockstep, and batches."""

from __future__ import annotations

import json
import re
import subprocess
import sys

import pytest
from cryptography import x509
from hsm.tokens import SOFTHSM
from rotation import removal_site
from simulation import pki

HOSTS = ("web1", "web2", "web3")


@pytest.mark.full
def test_parallel_hosts_get_one_token_and_one_key_and_switch_together(tmp_path, monkeypatch):
    site = removal_site.Site(tmp_path)
    site.use_token()
    monkeypatch.setenv("SOFTHSM2_CONF", site.token.store.environment["SOFTHSM2_CONF"])
    for host in HOSTS:
        (tmp_path / host).mkdir()
    directory = f"{tmp_path}/{{{{ inventory_hostname }}}}"
    item = {
        "key": f"pkcs11:token=cluster;object=www?module-path={SOFTHSM}",
        "pin": "user-pin-1",
        "shared_hsm": "cluster",
        "usage": "authentication",
        "request": {"path": f"{directory}/www.csr", "subject": "CN=www", "extended_key_usage": ["clientAuth"]},
    }
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_vault": {"path": str(site.firm.path), "create": True},
        "keyops_state_dir": f"{directory}/state",
        "keyops_issuer": {"authority": {"key": str(site.ca.key), "certificate": str(site.ca.certificate), "days": 20}},
        "keyops_tokens": [
            {"uri": f"pkcs11:token=cluster?module-path={SOFTHSM}", "pin": "user-pin-1", "so_pin": "officer-pin-1"}
        ],
        "keyops_keys": [item],
    }
    # Its services take further tasks in each pass, for which the other hosts must wait.
    notify = tmp_path / "notify.yml"
    notify.write_text("- ansible.builtin.debug:\n    msg: notified {{ inventory_hostname }}\n")
    hosts = {**dict.fromkeys(HOSTS), "web2": {"keyops_rotation_notify": str(notify)}}
    inventory = tmp_path / "cluster.json"
    inventory.write_text(json.dumps({"all": {"hosts": hosts, "vars": variables}}))

    def play(arguments, verb):
        """Run a playbook, and return the one key that all hosts' certificates then have."""
        status, output = site.play(f"ansible-playbook -i {inventory} keyops.lifecycle.{arguments}")
        assert status == 0, output
        assert len(re.findall(rf"{verb} (?=web\d pkcs11:|ok: )", output)) == len(HOSTS), output
        (key_id,) = {read_certified_key(tmp_path / host / "www.pem") for host in HOSTS}
        return key_id

    first = play("provision", "certified")
    second = play(f"rotate -e keyops_rotate_key_ids={first} -e keyops_serial=1", ": rotated")
    third = play(f"rotate -e keyops_rotate_key_ids={second}", ": rotated")

    assert len({first, second, third}) == 3
    command = ["pkcs11-tool", "--module", SOFTHSM, "--token-label", "cluster", "--login", "--pin", "user-pin-1"]
    listing = subprocess.check_output([*command, "--list-objects", "--type", "privkey"], text=True)
    assert re.findall(r"ID: +(\w+)", listing) == [third[:40]]
    assert subprocess.check_output(["softhsm2-util", "--show-slots"], text=True).count("cluster") == 1


def read_certified_key(path):
    return pki.compute_key_id(x509.load_pem_x509_certificate(path.read_bytes()).public_key())
