# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit of tokens: keys on a real token stand in the inventory, and a token that breaks its promises is found."""

from __future__ import annotations

import json
from pathlib import Path
from types import SimpleNamespace

from faults.outside import key_id
from harness.ordinary_user import drop_unreadable_ssh_findings
from hsm import tokens
from key_files import existing_keys
from plays import local_play

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import replaced_keys
from ansible_collections.keyops.lifecycle.plugins.modules.private_key_info import ARGUMENT_SPEC


def test_keys_on_tokens_and_a_token_that_does_not_enforce(tmp_path: Path) -> None:
    sound, unsound = tokens.softhsm(tmp_path / "softhsm"), tokens.nss(tmp_path / "nss")
    pins = tokens.new_pins()
    for name in ("plays", "keys"):
        (tmp_path / name).mkdir()
    environment = {**sound.environment, **unsound.environment}
    controller = local_play.Controller(tmp_path / "plays", environment=environment)
    host = SimpleNamespace(name="host1", vault_path=tmp_path / "vault.db")
    state = str(tmp_path / "state")
    key = {"key": sound.uri("ops", object="sign"), "pin": pins["pin"], "usage": "signature", "algorithm": "ec-p256"}
    audited = [
        {"uri": sound.uri("ops"), "pin": pins["pin"], "probe": True, "rehearse": True},
        {"uri": unsound.uri("NSS%20Certificate%20DB"), "pin": unsound.pins["pin"], "probe": True},
    ]
    audit = {
        "ansible.builtin.include_role": {"name": "keyops.lifecycle.audit"},
        "vars": {
            "keyops_audit_tokens": audited,
            "keyops_audit_crypttab": "",
            "keyops_audit_paths": [str(tmp_path / "keys")],
            "keyops_state_dir": state,
            "keyops_audit_dir": str(tmp_path / "audit"),
            "keyops_audit_fail_at": "never",
        },
    }
    make = local_play.task("hsm_token", tokens=[{"uri": sound.uri("ops"), **pins}], state_dir=state)
    unrehearsed = {"ansible.builtin.assert": {"that": "__keyops_audit_probed.results[0].tokens[0].rehearsal == []"}}
    output = controller.run(
        host, [make, local_play.task("private_key", keys=[key], state_dir=state), audit, unrehearsed]
    )
    outcome = json.loads((tmp_path / "audit" / "audit.json").read_text())
    (row,) = outcome["keys"]
    assert (row["protection"], row["usage"], row["algorithm"]) == ("token", "signature", "ec-p256")
    assert row["place"].startswith("pkcs11:") and "object=sign" in row["place"]
    findings = drop_unreadable_ssh_findings(outcome["findings"])
    assert {finding["id"] for finding in findings} == {"KL025"}, findings
    assert {finding["place"] for finding in findings} == {"pkcs11:token=NSS Certificate DB"}
    for pin in (*pins.values(), *unsound.pins.values()):
        assert pin not in output and pin not in json.dumps(outcome)


def test_only_a_recorded_predecessor_on_a_token_is_kept(tmp_path: Path) -> None:
    store = tokens.softhsm(tmp_path / "softhsm")
    pins = tokens.new_pins()
    pin = ["--pin", pins["pin"]]
    store.run(["softhsm2-util", "--init-token", "--free", "--label", "ops", "--so-pin", pins["so_pin"], *pin])
    state = str(tmp_path / "state")
    uri = store.uri("ops", object="mail")
    for number, label in enumerate(("mail", "mail.{short}", "mail.{short}"), 1):
        path = existing_keys.issue(tmp_path / str(number)).key
        target = ["--token", "ops", "--label", label.format(short=key_id(path)[:16]), "--id", f"0{number}"]
        assert store.run(["softhsm2-util", "--import", str(path), *target, *pin]).returncode == 0
    recorded = key_id(tmp_path / "2.key")
    replaced_keys.add(state, uri, recorded, ())
    (tmp_path / "keys").mkdir()
    defaults = {name: option.get("default") for name, option in ARGUMENT_SPEC["search"]["options"].items()}

    result = store.call(
        "private_key_info",
        keys=[{"key": uri, "pin": pins["pin"]}],
        tokens=[{"uri": store.uri("ops"), "pin": pins["pin"]}],
        search={**defaults, "paths": [str(tmp_path / "keys")]},
        authorized_keys=[],
        state_dir=state,
    )

    kept = result["extra"]["kept_files"]
    assert [(row["kind"], row["key_id"], row["key"]) for row in kept] == [("predecessor", recorded, uri)]
