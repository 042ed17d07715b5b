# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ansible's workers and batches together send a shared HSM one wrong PIN. OpenSC's pkcs11-spy counts the logins."""

import json
import sys
from pathlib import Path

import pytest
from harness import prerequisites
from hsm.tokens import SOFTHSM
from plays import local_play, story
from simulation.tokens import Token

WRONG_PIN = "not-the-pin"


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("arguments", [["--forks=3"], ["--extra-vars=keyops_serial=1"]], ids=["forks", "batches"])
def test_hosts_of_a_shared_hsm_try_a_wrong_pin_once(tmp_path, arguments):
    prerequisites.require("softhsm2", "opensc-pkcs11")
    spy = next(Path("/usr/lib").glob("*/pkcs11-spy.so"))
    token = Token(tmp_path / "hsm", "ops")
    key = token.locate("tls").replace(SOFTHSM, str(spy))
    item = {"key": key, "pin": WRONG_PIN, "usage": "signature", "algorithm": "ec-p256", "shared_hsm": "cluster"}
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_vault": {"path": str(tmp_path / "vault/vault.db"), "create": True},
        "keyops_state_dir": f"{tmp_path}/{{{{ inventory_hostname }}}}",
        "keyops_keys": [item],
    }
    inventory = tmp_path / "inventory.json"
    inventory.write_text(json.dumps({"all": {"hosts": {"web1": {}, "web2": {}, "web3": {}}, "vars": variables}}))
    log = tmp_path / "spy.log"
    environment = {"PKCS11SPY": SOFTHSM, "PKCS11SPY_OUTPUT": str(log), "XDG_STATE_HOME": str(tmp_path / "controller")}

    controller = local_play.Controller(tmp_path, environment={**token.environment, **environment})
    host = story.Machine("web1", tmp_path, tmp_path / "vault/vault.db")
    play = controller.start_file(host, "keyops.lifecycle.provision", "-i", str(inventory), *arguments)

    assert play.process.wait(timeout=600) != 0
    failures = [line for line in play.text().splitlines() if line.startswith("fatal:") and "rejected this PIN" in line]
    assert {line.split()[1] for line in failures} >= {"[web1]:", "[web2]:", "[web3]:"}, play.text()
    assert log.read_text().count("CKR_PIN_INCORRECT") == 1
    assert WRONG_PIN not in play.text() and '"logins"' not in play.text()
