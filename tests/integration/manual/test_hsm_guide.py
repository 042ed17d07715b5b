# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The inventory and commands of use-an-hsm.md, with the real playbooks in this process and a SoftHSM2 token.

nginx is simulated here. The Molecule scenario hsm runs the page's configurations of nginx, libp11 and Java.
"""

from __future__ import annotations

import argparse
import datetime
import json
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path
from unittest import mock

import pytest
import yaml
from cryptography import x509
from manual import tutorial
from simulation import history, pki, runner, services, token_reader, tokens
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run

pytestmark = [pytest.mark.full, pytest.mark.needs("softhsm2")]

MOVE = "Move a decryption key from a file"


class Reader:
    """An operator who follows the page on the host ``app1``.

    Attributes:
        values: What the operator types instead of the page's paths and placeholders.
    """

    def __init__(self, simulation: runner.Simulation) -> None:
        self.simulation = simulation
        self.world = simulation.world
        self.world.office.add_wrapping_keys()
        self.host = self.world.add_host()
        self.host.name = "app1"
        self.token = self.host.token = tokens.Token(self.world.directory / "hsm", "ops")
        self.remove_token()
        self.values = {
            "/etc/keyops": str(self.host.keys_dir),
            "{{ ops_pin }}": token_reader.PIN,
            "{{ ops_so_pin }}": tokens.SO_PIN,
        }

    def remove_token(self) -> None:
        shutil.rmtree(self.token.store)
        self.token.store.mkdir()

    def replace_token(self) -> None:
        """Lose the token, and accept that a new one is initialised in its place."""
        self.remove_token()
        expires = f"{self.world.clock.now() + datetime.timedelta(days=2):%Y-%m-%d}"
        entry = {"id": "missing-used-token", "place": "pkcs11:token=ops", "reason": "it is broken", "expires": expires}
        self.host.variables["keyops_audit_accepted"] = [entry]

    def read_blocks(self, section: str, language: str) -> list[str]:
        text = tutorial.read_sections("docs/how-to/use-an-hsm.md")[section]
        for placeholder, value in self.values.items():
            text = text.replace(placeholder, value)
        return re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)

    def read_yaml(self, section: str) -> list:
        return [yaml.safe_load(block) for block in self.read_blocks(section, "yaml")]

    def follow(self, section: str, index: int = 0) -> None:
        """Run the commands of one block, all of which must succeed."""
        for command in self.read_blocks(section, "console")[index].replace("\\\n", "").splitlines():
            run = _parse_command(command)
            if run.playbook == "recover":
                for agent, letter in self.world.office.list_waiting_letters():
                    self.world.office.answer(agent, letter)
            outcome = self.play(run)
            assert outcome.succeeded, f"{command}: {outcome.message}"

    def play(self, run: Run) -> Outcome:
        self.world.clock.advance(minutes=1)
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(self.world.build_site(), run)

    def read_keys(self) -> dict[str, str]:
        """Return the IDs of the token's private keys by label."""
        return {found.label: found.key_id for found in self.token.read_objects() if found.private_key}


def _parse_command(command: str) -> Run:
    parser = argparse.ArgumentParser()
    parser.add_argument("program", choices=["ansible-playbook"])
    parser.add_argument("playbook")
    parser.add_argument("-i", choices=["inventory.yml"], required=True)
    parser.add_argument("-e", action="append", default=[])
    arguments = parser.parse_intermixed_args(shlex.split(command))
    variables = {}
    for text in arguments.e:
        variables.update(json.loads(text) if text.startswith("{") else [word.split("=") for word in shlex.split(text)])
    return Run(arguments.playbook.removeprefix("keyops.lifecycle."), variables)


def _read_certified_key(path: Path) -> str:
    return pki.compute_key_id(x509.load_pem_x509_certificate(path.read_bytes()).public_key())


@pytest.fixture(name="reader")
def _reader():
    with history.create_directory() as directory, runner.start(directory, Clock(), playbooks.play, print) as simulation:
        yield Reader(simulation)


def test_the_page_from_top_to_bottom(reader: Reader) -> None:
    _generate_first_key(reader)
    _serve_and_rotate(reader)
    _move_certified_key(reader)
    _replace_hsm(reader)
    _add_second_host(reader)


def test_the_key_of_the_readme_moves_before_it_has_a_certificate(reader: Reader) -> None:
    _generate_first_key(reader)
    _declare_key_of_readme(reader)
    assert reader.play(Run("apply")).succeeded

    _recover_into_token(reader)
    _remove_key_file(reader)

    assert not reader.play(Run("apply")).changed


def test_a_wrong_usage_in_the_moved_item_loses_no_key(reader: Reader) -> None:
    _generate_first_key(reader)
    _declare_key_of_readme(reader)
    assert reader.play(Run("apply")).succeeded
    _recover_into_token(reader)
    item = reader.host.items["mail"]
    del item["purpose"], item["names"]
    item["usage"] = "key_agreement"

    outcome = reader.play(Run("apply"))

    assert not outcome.succeeded
    assert "Error class: KeyExists" in outcome.screen
    assert outcome.message.index("give its item usage: key_transport") < outcome.message.index("regenerate")
    item["usage"] = "key_transport"
    assert reader.play(Run("apply")).succeeded

    # The failed run has removed the file, so only the archive can bring the key back.
    reader.replace_token()
    reader.host.items["www"]["lost"] = "replace"
    assert not reader.play(Run("apply")).succeeded
    del reader.host.items["www"]["lost"]
    reader.follow("Replace a broken HSM", 1)
    assert reader.read_keys()["mail"] == reader.values["KEY_ID"]


@pytest.mark.parametrize("options", [{}, {"usage": "signature"}])
def test_the_file_stays_if_the_vault_has_lost_its_archive(reader: Reader, options: dict[str, str]) -> None:
    _generate_first_key(reader)
    _declare_key_of_readme(reader)
    assert reader.play(Run("apply")).succeeded
    _recover_into_token(reader)
    reader.host.items["file"].update(options)
    shutil.rmtree(reader.world.vault_path.parent)

    assert not reader.play(Run("apply")).succeeded

    assert (reader.host.keys_dir / "mail.key").exists()


def _generate_first_key(reader: Reader) -> None:
    (variables,) = reader.read_yaml("A first key")
    (reader.host.items["www"],) = variables.pop("keyops_keys")
    reader.host.variables.update(variables)
    reader.follow("A first key")

    assert reader.read_keys() == {"www": _read_certified_key(reader.host.keys_dir / "www.pem")}


def _serve_and_rotate(reader: Reader) -> None:
    host, item = reader.host, reader.host.items["www"]
    served = host.manager.get_served_path("www")
    files = [item["key"], str(host.keys_dir / "www.pem"), str(reader.token.store)]
    host.manager.write("nginx", services.Service({"www": files}))
    assert host.manager.load("nginx", is_restart=True)
    (options,) = reader.read_yaml("A service")
    assert options.pop("verify") == {"port": 443}  # The simulated service has no port.
    item.update(options)
    reader.follow("A service")
    first = reader.read_keys()["www"]

    outcome = reader.play(Run("apply", {"keyops_rotate_key_ids": [first]}))

    assert outcome.succeeded, outcome.message
    assert _read_certified_key(served) == reader.read_keys()["www"] != first
    assert [found.label for found in reader.token.read_objects() if found.kind == "certificate"] == ["www"]


def _move_certified_key(reader: Reader) -> None:
    item = _declare_key_of_readme(reader)
    del item["issuer"]  # The fleet's CA takes the place of the one to which the reader sends the CSR.
    assert reader.play(Run("apply")).succeeded
    certificate = (reader.host.keys_dir / "mail.pem").read_bytes()

    _recover_into_token(reader)
    _remove_key_file(reader)

    assert (reader.host.keys_dir / "mail.pem").read_bytes() == certificate


def _declare_key_of_readme(reader: Reader) -> dict:
    text, _shared = tutorial.read_blocks("README.md", "An archived key", "yaml")
    (item,) = yaml.safe_load(text.replace("/etc/keyops", str(reader.host.keys_dir)))
    reader.host.items["mail"] = item
    return item


def _recover_into_token(reader: Reader) -> None:
    """Recover the key, have the agents prove their keys, and declare the page's two items."""
    (on_token,), (absent,) = reader.read_yaml(MOVE)
    (script,) = reader.read_blocks(MOVE, "sh")
    reader.values["KEY_ID"] = subprocess.check_output(["sh", "-c", script], text=True).split()[0]
    reader.host.items["mail"] = on_token
    reader.follow(MOVE)
    reader.world.prove_once()
    reader.host.items["file"] = absent


def _remove_key_file(reader: Reader) -> None:
    reader.follow(MOVE, 1)

    assert reader.read_keys()["mail"] == reader.values["KEY_ID"]
    assert not (reader.host.keys_dir / "mail.key").exists()


def _replace_hsm(reader: Reader) -> None:
    section = "Replace a broken HSM"
    before = reader.read_keys()
    reader.replace_token()

    reader.host.items["www"]["lost"] = "replace"
    outcome = reader.play(_parse_command(reader.read_blocks(section, "console")[0]))
    del reader.host.items["www"]["lost"], reader.host.variables["keyops_audit_accepted"]
    assert not outcome.succeeded
    assert "Error class: KeyLost" in outcome.screen
    assert "so a new key is generated" in outcome.screen
    served = _read_certified_key(reader.host.manager.get_served_path("www"))
    assert reader.read_keys() == {"www": served}
    reader.follow(section, 1)

    assert served != before["www"]
    assert reader.read_keys() == {"www": served, "mail": before["mail"]}


def _add_second_host(reader: Reader) -> None:
    before = reader.read_keys()
    (option,) = reader.read_yaml("A cluster")
    item = reader.host.items["www"]
    item.update(option)
    second = reader.world.add_host()
    second.token = reader.token
    second.items["www"] = {**item, "request": {**item["request"], "path": str(second.keys_dir / "www.csr")}}
    reader.follow("A cluster")

    assert reader.read_keys() == before
    assert _read_certified_key(second.keys_dir / "www.pem") == before["www"]
