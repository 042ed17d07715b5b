# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What provision and rotate cost each host, counted in tasks, calls and lines; and one call of a CA for all hosts."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

import pytest
from faults.outside import inspect_vault, key_id
from issuers.authorities import EC, authority, verify_with_openssl
from plays import host_side, story
from plays.local_play import CHECKOUT

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

PASSPHRASE = "of-the-ca-5b1e07c3"


@dataclass
class Run:
    """One playbook: its exit status, its output, and the Python processes that each host started."""

    status: int
    text: str
    calls: Counter

    def count(self, host, *outcomes):
        """The tasks with these outcomes, without those that run once for the play."""
        once = re.compile(r"Summarize|.* in the inventory|.* the job's result")
        tasks = [part for part in self.text.split("\nTASK [") if not once.match(part)]
        return len(re.findall(rf"^(?:{'|'.join(outcomes)}): \[{host}\]", "".join(tasks), re.MULTILINE))

    def check_calls(self, **limits):
        """Assert that exactly these hosts were called, and none more often than its limit."""
        assert self.calls.keys() == limits.keys(), self.text
        assert self.calls <= Counter(limits), self.text


class Fleet:
    """Local hosts whose interpreter notes each start, and keeps what it is sent."""

    def __init__(self, folder: Path):
        self.folder, self.scene, self.ca = folder, story.create_scene(folder), authority(folder / "ca")
        self.ca_key = folder / "ca" / "encrypted.key"
        host_side.openssl("pkey", "-in", self.ca.key, "-aes256", "-passout", f"pass:{PASSPHRASE}", "-out", self.ca_key)
        self.hosts = {}

    def issuer(self, **more):
        files = {"key": str(self.ca_key), "certificate": str(self.ca.certificate)}
        return {"authority": {**files, "key_passphrase": PASSPHRASE, "days": 20, **more}}

    def add(self, name, **variables):
        home = self.scene.machine(name).folder
        python = self.folder / f"python-{name}"
        python.write_text(f'#!/bin/sh\necho {name} >>{self.folder}/calls\ntee -a {home}.sent | {sys.executable} "$@"\n')
        python.chmod(0o700)
        keys = [
            {
                "key": f"{home}/{key}.key",
                "usage": usage,
                "algorithm": "ec-p256",
                "request": {"path": f"{home}/{key}.csr", "subject": f"CN={key} of {name}"},
            }
            for key, usage in (("mail", "key_agreement"), ("login", "authentication"))
        ]
        own = {"ansible_python_interpreter": str(python), "keyops_state_dir": f"{home}/state", "keyops_keys": keys}
        self.hosts[name] = {**own, **variables}
        return self.hosts[name]["keyops_keys"]

    def run(self, playbook, arguments=(), **variables):
        common = {
            "ansible_connection": "local",
            "keyops_vault": {"path": str(self.scene.vault_path), "create": True},
            **variables,
        }
        inventory = {"all": {"hosts": self.hosts, "vars": {**common, "keyops_recovery_groups": self.scene.groups()}}}
        (self.folder / "inventory.json").write_text(json.dumps(inventory))
        (self.folder / "calls").write_text("")
        command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", "inventory.json", playbook]
        command += arguments
        done = subprocess.run(
            command, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=600
        )
        return Run(done.returncode, done.stdout + done.stderr, Counter((self.folder / "calls").read_text().split()))

    def check_certified(self, name):
        """The certificates verify, and the record has that of the archived key without a second sealed key."""
        home = self.folder / name
        for key in ("mail", "login"):
            issued = (home / f"{key}.pem").read_text()
            assert "OK" in verify_with_openssl(self.ca.certificate, issued)
            public = host_side.openssl("x509", "-noout", "-pubkey", stdin=issued.encode())
            assert public == host_side.openssl("pkey", "-in", home / f"{key}.key", "-pubout")
        prefix, objects = f"records/{key_id(home / 'mail.key')}/", inspect_vault(self.scene.vault_path).objects
        first, second = (json.loads(content) for path, content in sorted(objects.items()) if path.startswith(prefix))
        assert (len(first["certificates"]), len(second["certificates"])) == (0, 1)
        assert (first["sealed_key"], first["groups"]) == (second["sealed_key"], second["groups"])


@pytest.fixture(name="fleet")
def _fleet(tmp_path):
    return Fleet(tmp_path)


def test_tasks_calls_and_lines_of_each_host(fleet):
    fleet.add("plain")
    fleet.add("issuer", keyops_issuer=fleet.issuer())
    for item in fleet.add("policy", keyops_issuer=fleet.issuer(), keyops_policy="nist-sp800-57"):
        item["regenerate"] = "never"  # so that the policy must ask the host what it would keep
    fleet.add("served", keyops_issuer=fleet.issuer())[1]["fullchain"] = f"{fleet.folder}/served/fullchain.pem"
    open_vault({"path": str(fleet.scene.vault_path)}).close()  # a host is asked once more before a vault is created

    first = fleet.run("keyops.lifecycle.provision", keyops_strict=True)
    assert first.status == 0, first.text
    first.check_calls(plain=4, issuer=4, policy=5, served=6)
    assert [first.count(name, "ok", "changed") for name in ("plain", "issuer", "policy")] == [1, 1, 1]
    for name in ("issuer", "policy", "served"):
        fleet.check_certified(name)
    assert (fleet.folder / "served/fullchain.pem").exists()

    for strict in (True, False):
        again = fleet.run("keyops.lifecycle.provision", keyops_strict=strict)
        assert again.status == 0 and "changed:" not in again.text, again.text
        assert again.calls == dict.fromkeys(fleet.hosts, 1)
        for name in fleet.hosts:
            assert again.count(name, "ok") == 1
            assert again.count(name, "skipping") <= 2  # the two tasks of the loop of errands
        checks = re.findall(r"in the inventory\].*\n(?:\[WARNING.*\n)*((?:\w.*\n)+)", again.text)
        assert checks == ["ok: [plain]\n"]
        assert 0 < len([line for line in again.text.splitlines() if re.search(r"\bissuer\b", line)]) <= 3

    sent = (fleet.folder / "issuer.sent").read_text()
    assert "login.csr" in sent and PASSPHRASE not in sent and str(fleet.ca_key) not in sent


def test_a_rotation_is_the_same_pass(fleet):
    fleet.add("web", keyops_issuer=fleet.issuer(days=29))
    fleet.add("policy", keyops_issuer=fleet.issuer(days=29), keyops_policy="nist-sp800-57")
    fleet.add("served", keyops_issuer=fleet.issuer(days=29))[1]["fullchain"] = f"{fleet.folder}/served/fullchain.pem"
    fleet.hosts["keyless"] = {}
    assert fleet.run("keyops.lifecycle.provision").status == 0
    (fleet.folder / "served/fullchain.pem").unlink()
    idle = fleet.run("keyops.lifecycle.rotate", keyops_rotate_ahead="1d")
    assert idle.status == 0, idle.text
    idle.check_calls(web=1, policy=1, served=3)
    for name in ("web", "policy"):
        assert idle.count(name, "ok") == 1
        assert idle.count(name, "skipping") <= 3  # the task for CAs on hosts, and the two includes after it
    assert (fleet.folder / "served/fullchain.pem").exists()
    old = key_id(fleet.folder / "web/mail.key")
    only = {"keyops_rotate_only": f"{fleet.folder}/web/login.key", "keyops_rotate_key_ids": old}  # as -e gives them
    other = fleet.run("keyops.lifecycle.rotate", keyops_rotate_ahead="1d", **only)
    assert (other.status, other.calls["web"], key_id(fleet.folder / "web/mail.key")) == (0, 1, old), other.text
    rotated = fleet.run("keyops.lifecycle.rotate", keyops_rotate_ahead="1d", keyops_rotate_key_ids=[old])
    assert rotated.status == 0 and key_id(fleet.folder / "web/mail.key") != old, rotated.text
    fleet.check_certified("web")


def test_the_role_rotate_creates_the_vault_compares_hosts_and_runs_handlers(fleet):
    """Two hosts have moved in with the same decryption key, which is not archived, and the vault does not exist yet."""
    shared = host_side.openssl("genpkey", "-algorithm", "X25519")
    key_ids = []
    for name in ("a", "b"):
        mail, login = fleet.add(name)
        mail.update(algorithm="x25519", archive=False)
        Path(mail["key"]).write_bytes(shared)
        Path(login["key"]).write_bytes(host_side.openssl("genpkey", *EC))
        for item in (mail, login):
            del item["request"]
            Path(item["key"]).chmod(0o600)
            key_ids.append(key_id(Path(item["key"])))

    handler = {"listen": "keyops key rotated", "debug": {"msg": "HANDLED {{ keyops_rotation.switched | join(' ') }}"}}
    play = {"hosts": "all", "gather_facts": False, "roles": ["keyops.lifecycle.rotate"], "handlers": [handler]}
    (fleet.folder / "play.json").write_text(json.dumps([play]))
    done = fleet.run("play.json", keyops_rotate_key_ids=key_ids)
    assert done.status == 2 and "is also in use on a" in done.text and "is also in use on b" in done.text, done.text
    assert sorted(re.findall(r'"HANDLED (.*)"', done.text)) == [f"{fleet.folder}/{name}/login.key" for name in "ab"]
    assert f"signing/{key_id(fleet.folder / 'a/login.key')}" in inspect_vault(fleet.scene.vault_path).objects

    done = fleet.run("keyops.lifecycle.rotate", keyops_rotate_key_ids=key_ids[:1], arguments=["-e", "keyops_serial=1"])
    assert done.status == 2 and "a host of a later batch" in done.text, done.text
    assert [(fleet.folder / name / "mail.key").read_bytes() for name in "ab"] == [shared] * 2


def test_a_run_evaluates_the_keys_of_a_host_once(fleet):
    """A passphrase may come from a secret store, whose lookup is slow and audited."""
    lookup = f"{{{{ lookup('ansible.builtin.pipe', 'echo >>{fleet.folder}/lookups; echo {PASSPHRASE}') }}}}"
    fleet.add("web", keyops_issuer=fleet.issuer())[0]["passphrase"] = lookup
    for _run in range(2):
        (fleet.folder / "lookups").write_text("")
        done = fleet.run("keyops.lifecycle.provision", keyops_strict=True)
        assert done.status == 0, done.text
        assert (fleet.folder / "lookups").read_text() == "\n"


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize(("strategy", "calls"), [("linear", 1), ("free", 3)])
def test_a_ca_on_another_host_signs_for_all_and_a_refusal_fails_one(fleet, strategy, calls):
    fleet.add("signer", keyops_keys=[])
    for name in ("a", "b", "c"):
        fleet.add(name, keyops_issuer=fleet.issuer(host="signer"))
    fleet.hosts["a"]["keyops_keys"][1]["request"]["extensions"] = [{"oid": "1.2.3.4", "value": "0500"}]
    role = {"import_role": {"name": "keyops.lifecycle.provision"}}
    play = {"hosts": "all", "gather_facts": False, "strategy": strategy, "tasks": [role]}
    (fleet.folder / "play.json").write_text(json.dumps([play]))
    done = fleet.run("play.json")
    assert done.status == 2, done.text
    assert 0 < done.calls["signer"] <= calls, done.text
    assert re.findall(r"^(\w+) +: ok=.* failed=1", done.text, re.MULTILINE) == ["a"]
    assert f"No certificate for {fleet.folder}/a/login.key" in done.text and PASSPHRASE not in done.text
    assert (fleet.folder / "a/mail.pem").exists() and not (fleet.folder / "a/login.pem").exists()
    fleet.check_certified("b")
    fleet.check_certified("c")


def test_rotate_names_a_mistyped_option_and_passes_a_host_without_keys(fleet):
    fleet.add("typo")[0]["usgae"] = "signature"
    fleet.add("absent", keyops_keys=[{"key": f"{fleet.folder}/gone.key", "state": "absent"}])
    done = fleet.run("keyops.lifecycle.rotate")
    assert re.findall(r"^fatal: \[(\w+)\].*did you mean usage", done.text, re.MULTILINE) == ["typo"], done.text
    assert "caused by" not in done.text and re.search(r"^absent .* failed=0", done.text, re.MULTILINE)


def test_mistakes_in_the_variables_are_named(fleet):
    for name, value in (("null", None), ("dictionary", {}), ("text", "")):
        fleet.add(name, keyops_keys=value)
    fleet.add("kind", keyops_issuer="")
    fleet.add("passphrase", keyops_issuer=fleet.issuer(key_passphrase="another one"))
    done = fleet.run("keyops.lifecycle.provision")
    failures = dict(re.findall(r"^fatal: \[(\w+)\]: (.*)", done.text, re.MULTILINE))
    assert all("keyops_keys: " in failures[name] for name in ("null", "dictionary", "text")), done.text
    assert "keyops_issuer: it must be a dictionary" in failures["kind"]
    assert '"error_class": "OptionError"' in failures["kind"] and "caused by" not in done.text
    assert "the CA with the key" in failures["passphrase"] and set(done.calls) == {"passphrase"}
