# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run real plays with the issuer adcs, for what depends on Ansible's workers and output."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography import x509
from issuers.adcs_server import AdcsServer, start_adcs
from issuers.new_fleet import NewFleet, verifies
from plays.local_play import CHECKOUT

pytestmark = pytest.mark.full

HOSTS = ("web1", "web2", "web3")


@pytest.fixture(name="adcs")
def _adcs(tmp_path: Path) -> Iterator[AdcsServer]:
    with start_adcs(tmp_path / "adcs", "fr") as server:
        yield server


def play(fleet: NewFleet, playbook: str, *arguments: str) -> subprocess.CompletedProcess:
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_audit_paths": [str(fleet.directory)],
        "keyops_audit_crypttab": "",
        "keyops_vault": {"path": str(fleet.directory / "vault"), "create": True},
    }
    inventory = fleet.directory / "inventory.json"
    inventory.write_text(json.dumps({"all": {"vars": variables, "hosts": fleet.hosts}}))
    command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", inventory, f"keyops.lifecycle.{playbook}"]
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    return subprocess.run([*command, "-vvvv", *arguments], text=True, timeout=600, check=False, **streams)


def test_a_fleet_tries_a_wrong_password_once_enrols_and_gets_the_command_that_revokes(
    adcs: AdcsServer, tmp_path: Path
) -> None:
    fleet = NewFleet(tmp_path, *HOSTS)
    settings = {**adcs.build_settings(), "password": f"not-{adcs.password}"}
    items = [fleet.declare(host, "www", "tls_server", {"adcs": settings}) for host in HOSTS]

    refused = play(fleet, "provision")
    assert refused.returncode and "accounts lock" in refused.stdout
    assert adcs.refused_logins == 1

    settings["password"] = adcs.password
    issued = play(fleet, "provision")
    assert issued.returncode == 0, issued.stdout[-4000:]
    assert all(verifies(item, {"certificate": adcs.root}) for item in items)
    assert len(adcs.requests) == len(HOSTS)

    serial = x509.load_pem_x509_certificate(Path(items[0]["certificate"]).read_bytes()).serial_number
    retired = play(fleet, "retire_host", "-e", "keyops_host=web1 keyops_reason=test")
    assert retired.returncode
    commands = set(re.findall(r"certutil -revoke 0?(\w+) 5", retired.stdout))
    assert commands == {f"{serial:x}"}, retired.stdout[-4000:]

    for run in (refused, issued, retired):
        assert adcs.password not in run.stdout
