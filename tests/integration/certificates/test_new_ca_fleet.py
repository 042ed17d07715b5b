# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One provision creates a root on SoftHSM, an intermediate on an SSH host, and the certificates of real nginx."""

from __future__ import annotations

import re
import subprocess
import sys

import pytest
from hsm import tokens
from issuers.new_fleet import build_issuer
from plays.web_fleet import KEY, start_web_fleet

pytestmark = pytest.mark.full

PIN = "user-pin-1"


def test_curl_verifies_nginx_under_a_root_on_softhsm(tmp_path, monkeypatch):
    (tmp_path / "hsm").mkdir()
    store = tokens.softhsm(tmp_path / "hsm")
    monkeypatch.setenv("SOFTHSM2_CONF", store.environment["SOFTHSM2_CONF"])
    root = {"key": store.uri("ca", object="root"), "pin": PIN, "certificate": f"{tmp_path}/ca/root.pem"}
    issuing = {"key": "/srv/ca/issuing.key", "certificate": "/srv/ca/issuing.pem"}
    www = {"key": KEY, "purpose": "tls_server", "names": ["{{ inventory_hostname }}.example.com"], "reload": "nginx"}
    intermediate = {**issuing, "purpose": "ca", "names": ["Issuing CA"], "issuer": build_issuer(root, "ca1", days=900)}
    # Each host precedes that of its CA, and each item that of its CA.
    hosts = {
        "host1": {"keyops_keys": [www]},
        "host2": {"keyops_keys": [www, intermediate]},
        "ca1": {
            "ansible_connection": "local",
            "ansible_become": False,
            "ansible_python_interpreter": sys.executable,
            "keyops_state_dir": f"{tmp_path}/state",
            "keyops_tokens": [{"uri": store.uri("ca"), "pin": PIN, "so_pin": "officer-pin-1"}],
            "keyops_keys": [{**root, "purpose": "ca", "names": ["Root CA"], "issuer": "self_signed"}],
        },
    }

    with start_web_fleet("new-ca", 2, tmp_path) as fleet:
        fleet.write_inventory({"keyops_issuer": build_issuer(issuing, "host2", days=90), "keyops_strict": True}, hosts)
        fleet.play("keyops.lifecycle.provision", "--check")
        fleet.play("keyops.lifecycle.provision")

        for host, address in fleet.addresses.items():
            name = f"{host}.example.com"
            fleet.enable_tls(host)
            fleet.await_served(host, name, root["certificate"])
            command = ["curl", "-sS", "--noproxy", "*", "--resolve", f"{name}:443:{address}", f"https://{name}/"]
            subprocess.run([*command, "--cacert", root["certificate"]], check=True, capture_output=True)
            assert subprocess.run(command, check=False, capture_output=True).returncode == 60  # an unknown root

        again = fleet.play("keyops.lifecycle.provision")
        assert set(re.findall(r"changed=(\d+)", again)) == {"0"}
