# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A scenario that a release wrote with tests/released/recording.py, for today's code to continue."""

from __future__ import annotations

import datetime
import json
import re
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest
from click.testing import CliRunner
from hsm import tokens
from hsm.token_host import TokenHost
from issuers import authorities
from plays import story
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run, Site

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from keyops_agent import cli

_SUBJECTS = Path(__file__).parents[2] / "released/subjects"
#: By commit.
ARCHIVES = {path.name.removesuffix(".tar.xz"): path for path in sorted(_SUBJECTS.glob("*.tar.xz"))}
#: Marks the tests of subjects that 1.1.0 did not have.
SINCE_1_2 = pytest.mark.parametrize("scenarios", sorted(ARCHIVES.keys() - {"b7604eb"}), indirect=True)
RELEASES_SINCE_1_3 = sorted(ARCHIVES.keys() - {"b7604eb", "6be15c1"})
#: Marks the tests of subjects that 1.2.0 did not have.
SINCE_1_3 = pytest.mark.parametrize("scenarios", RELEASES_SINCE_1_3, indirect=True)
_RELEASES_SINCE_1_4 = sorted(set(RELEASES_SINCE_1_3) - {"d78ad33"})
#: Marks the tests of subjects that 1.3.0 did not have.
SINCE_1_4 = pytest.mark.parametrize("scenarios", _RELEASES_SINCE_1_4, indirect=True)
_RELEASES_SINCE_1_5 = sorted(set(_RELEASES_SINCE_1_4) - {"0221bc5"})
#: Marks the tests of subjects that 1.4.0 did not have.
SINCE_1_5 = pytest.mark.parametrize("scenarios", _RELEASES_SINCE_1_5, indirect=True)
_RELEASES_SINCE_1_6 = sorted(set(_RELEASES_SINCE_1_5) - {"19c5962"})
#: Marks the tests of subjects that 1.5.0 did not have.
SINCE_1_6 = pytest.mark.parametrize("scenarios", _RELEASES_SINCE_1_6, indirect=True)
_RELEASES_SINCE_1_7 = sorted(set(_RELEASES_SINCE_1_6) - {"d16da9f"})
#: Marks the tests of subjects that 1.6.0 did not have.
SINCE_1_7 = pytest.mark.parametrize("scenarios", _RELEASES_SINCE_1_7, indirect=True)
RELEASES_SINCE_2_0 = sorted(set(_RELEASES_SINCE_1_7) - {"11b9bc5"})
#: Marks the tests of subjects that 1.7.0 did not have.
SINCE_2_0 = pytest.mark.parametrize("scenarios", RELEASES_SINCE_2_0, indirect=True)
#: Marks the tests of subjects that no release after 1.7.0 has.
ONLY_1_7 = pytest.mark.parametrize("scenarios", ["11b9bc5"], indirect=True)
#: An object's ID on the token is a prefix of its key ID.
ID_DIGITS = 40
#: A code that one person reads to another.
CODE = re.compile(r"[0-9]{6}(?:[ -][0-9]{6}){7}")


class Recording:
    """A test's own copy of a scenario.

    Attributes:
        release: The commit of the release that wrote it.
        facts: What the writer noted for the tests, such as the inventory and key IDs.
        now: The time on the collection's clock, which starts just after the scenario was written.
        token_environments: By the name of each host that has a token, the variables with which SoftHSM finds it.
        unreachable: The names of the hosts that do not answer.
    """

    def __init__(self, directory: Path, release: str) -> None:
        self.directory = directory
        self.release = release
        self.facts = json.loads((directory / "facts.json").read_text())
        self.now = datetime.datetime.fromisoformat(self.facts["written"]) + datetime.timedelta(minutes=1)
        agents = [story.Agent(path.name, path) for path in sorted(directory.glob("agents/*/"))]
        self.scene = story.Scene(directory, agents)
        self.token_environments: dict[str, dict[str, str]] = {}
        self.unreachable: frozenset[str] = frozenset()

    def advance_clock(self, days: int) -> None:
        self.now += datetime.timedelta(days=days)

    def decline_checks(self) -> None:
        """Take the porting guide's step for the keys that no server uses."""
        for variables in self.facts["hosts"].values():
            for item in variables.get("keyops_keys", ()):
                item.setdefault("verify", False)

    def try_play(self, playbook: str, **variables: object) -> Outcome:
        """Run a playbook in this process with the recorded inventory."""
        inventory = self.directory / "inventory.json"
        site = Site(
            inventory,
            self.facts["shared"],
            self.facts["hosts"],
            self.unreachable,
            token_environments=self.token_environments,
            records_groups=False,
        )
        return playbooks.play(site, Run(playbook, variables))

    def play(self, playbook: str, succeeds: bool = True, **variables: object) -> Outcome:
        """Run a playbook like ``try_play``, and assert whether it succeeds."""
        outcome = self.try_play(playbook, **variables)
        assert outcome.succeeded == succeeds, outcome.message or outcome.screen
        return outcome

    def read_certificate_state(self, host: str) -> str:
        """Return the state that the status reports for a host's only certificate."""
        path = self.directory / "status.json"
        path.unlink(missing_ok=True)
        outcome = self.try_play("status", keyops_status_file=str(path))
        (row,) = [row for row in json.loads(path.read_text())["installed"] if row["host"] == host]
        assert outcome.succeeded == (row["state"] not in ("expired", "banned", "revoked")), outcome.message
        return row["state"]

    def attach_token(self, hosts: Iterable[str] = ("mail1",)) -> TokenHost:
        """Give hosts the recorded token of mail1, for modules and playbooks."""
        directory = self.directory / "mail1/hsm"
        environment = {"SOFTHSM2_CONF": str(directory / "softhsm2.conf")}
        self.token_environments = dict.fromkeys(hosts, environment)
        store = tokens.Store(directory, tokens.SOFTHSM, environment, {"pin": self.facts["pin"]})
        return TokenHost(store, "ops", self.directory / "mail1/state")

    def open_vault(self) -> Vault:
        """Open the vault for reading."""
        return story.open_vault({"path": str(self.scene.vault_path)}, True)

    def approve(self, request_id: str, owner: str, **options: object) -> None:
        for agent in self.scene.agents:
            agent.approve(self.scene.vault_path, request_id, owner, **options)

    def answer_letter(self, name: str, *typed: str) -> str:
        """Let an agent answer their only letter with keyops-agent into the inbox, and return the command's output."""
        letters = self.scene.vault_path.parent / "letters"
        (letter,) = letters.glob(f"outbox/{name}-*.letter.txt")
        command = ["answer", letter, "--dir", self.directory / "agents" / name, "--output", letters / "inbox"]
        answers = "".join(f"{line}\n" for line in typed)
        result = CliRunner().invoke(cli.main, list(map(str, command)), answers, catch_exceptions=False)
        assert result.exit_code == 0, result.output
        return result.output

    def recover(self, key_id: str, owner: str, **approval_options: object) -> Path:
        """Recover a key with a new request to the host ``rescue``, and return its file."""
        host = self.scene.machine("rescue")
        path = host.folder / f"{key_id}.key"
        request_id = self.scene.ask(host, [key_id], owner, keys=[{"key_id": key_id, "key": str(path)}])
        self.approve(request_id, owner, **approval_options)
        self.scene.recover(host, request_id, key_id, path.name)
        return path

    def find_crl(self) -> Path:
        (crl,) = self.directory.glob("ca/ca-records/*/crl.pem")
        return crl

    def verify_certificate(self, relative_path: str) -> str:
        """Return what openssl reports about a certificate, given the CA's current CRL."""
        certificate = (self.directory / relative_path).read_text()
        options = ["-crl_check", "-CRLfile", str(self.find_crl()), "-attime", str(int(self.now.timestamp()))]
        return authorities.verify_with_openssl(self.directory / "ca/ca.pem", certificate, *options)


#: The type of the fixture ``load``.
Load = Callable[[str], Recording]
