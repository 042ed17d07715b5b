# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The recovery agents, who answer letters with the real command ``keyops-agent``."""

from __future__ import annotations

import functools
import shutil
from pathlib import Path
from unittest import mock

from click.testing import CliRunner
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from plays import story

from keyops_agent import cli, dialogue
from simulation import letters, pki

_NAMES = [
    "anna",
    "ben",
    "carl",
    "dora",
    "emil",
    "fay",
    "gus",
    "hana",
    "ivo",
    "jana",
    "karl",
    "lea",
    "max",
    "nina",
    "otto",
    "pia",
    "quin",
    "rosa",
    "sam",
    "tina",
]
_POST_QUANTUM_NAMES = ("dora", "gus")
_CERTIFICATE_DAYS = 3 * 365
ESCROW_GROUP = "notary"


@functools.cache
def _generate_wrapping_key(_agent_name: str) -> rsa.RSAPrivateKey:
    """Return an RSA key. That is slow, so agents of one name have the same in all histories of a process."""
    return rsa.generate_private_key(65537, 2048)


class Agent:
    """One agent. The simulation keeps the agent's keys even after the agent has lost them.

    Attributes:
        has_keys: Whether the agent can still answer.
        wrapping_key: The key for archives from tokens; None until the fleet has a token.
    """

    def __init__(self, directory: Path, authority: pki.Authority) -> None:
        """Enrol an agent in a new directory, which has the agent's name."""
        directory.mkdir(mode=0o700, parents=True)
        self.name = directory.name
        self.has_keys = True
        self.files = story.Agent(self.name, directory)
        self.encryption_key = pki.generate_key()
        self.signing_key = pki.generate_key()
        self.wrapping_key: rsa.RSAPrivateKey | None = None
        self.agent_id = pki.compute_key_id(self.encryption_key.public_key())
        self._authority = authority
        pki.write_key(directory / "encryption.key", self.encryption_key)
        pki.write_key(directory / "signing.key", self.signing_key)
        self.renew()

        if self.name in _POST_QUANTUM_NAMES:
            self.add_post_quantum_key()

    def add_post_quantum_key(self) -> None:
        """Generate an ML-KEM key, unless the agent has one."""
        path = self.files.folder / "post-quantum.key"
        if not path.exists():
            self.files.make_post_quantum_key()
        self.post_quantum_key = serialization.load_pem_private_key(path.read_bytes(), None)

    def add_wrapping_key(self) -> None:
        """Generate and certify a wrapping key, unless the agent has one."""
        if self.wrapping_key is None:
            self.wrapping_key = _generate_wrapping_key(self.name)
            pki.write_key(self.files.folder / "wrapping.key", self.wrapping_key)
            self._certify("wrapping", "key_encipherment")

    def _certify(self, kind: str, usage: str) -> None:
        key = getattr(self, f"{kind}_key")
        certificate = self._authority.self_sign(f"{self.name} {kind}", key, usage, _CERTIFICATE_DAYS)
        (self.files.folder / f"{kind}.pem").write_bytes(certificate)

    def renew(self) -> None:
        """Issue new certificates for the same keys."""
        self._certify("encryption", "key_agreement")
        self._certify("signing", "digital_signature")
        if self.wrapping_key:
            self._certify("wrapping", "key_encipherment")

        post_quantum = self.files.folder / "post-quantum.pem"
        if post_quantum.exists():
            post_quantum.unlink()
            self.files.make_post_quantum_key()


class Office:
    """The agents, the recovery groups in the inventory, and the mail between the agents and the officer.

    Attributes:
        agents: By name, everyone who is or was an agent.
        members: The names of the agents in the fleet's own group.
        escrow_members: The names of the escrow agency's agents, who never change and are all needed.
        lost: The names of the agents that the inventory reports as lost.
        letters: A copy of every letter that was answered, with its addressee.
        approvals: The pairs of an agent's name and the ID of a request or decision that the agent has agreed to.
    """

    def __init__(self, directory: Path, letters_dir: Path, authority: pki.Authority) -> None:
        """Enrol three agents, of whom two are needed. ``letters_dir`` has the officer's inbox and outbox."""
        self.agents: dict[str, Agent] = {}
        self.threshold = 2
        self.escrow_members: list[str] = []
        self.lost: list[str] = []
        self.successors: dict[str, str] = {}
        self.letters: list[tuple[Agent, Path]] = []
        self.approvals: set[tuple[str, str]] = set()
        self.inbox = letters_dir / "inbox"
        self.outbox = letters_dir / "outbox"
        self._directory = directory
        self._has_wrapping_keys = False
        self._authority = authority
        self.members = [self.enrol() for _agent in range(3)]

    def enrol(self) -> str:
        """Enrol a new agent, and return the agent's name."""
        generation, index = divmod(len(self.agents), len(_NAMES))
        name = f"{_NAMES[index]}{generation or ''}"
        self.agents[name] = Agent(self._directory / name, self._authority)
        if self._has_wrapping_keys:
            self.agents[name].add_wrapping_key()
        return name

    def enrol_trial_agents(self) -> list[Agent]:
        """Enrol two agents who are never in the inventory."""
        return [Agent(self._directory / name, self._authority) for name in ("trial1", "trial2")]

    def enrol_escrow_agents(self, is_post_quantum: bool) -> None:
        """Enrol the two agents of an escrow agency as a second recovery group."""
        self.escrow_members = [self.enrol() for _agent in range(2)]
        for name in self.escrow_members if is_post_quantum else ():
            self.agents[name].add_post_quantum_key()

    def add_wrapping_keys(self) -> None:
        """Give a wrapping key to today's agents, and to all who are enrolled later."""
        self._has_wrapping_keys = True
        for name in (*self.members, *self.escrow_members):
            self.agents[name].add_wrapping_key()

    def add_post_quantum_keys(self) -> None:
        """Have each of today's agents who can do so generate an ML-KEM key. A later agent may again have none."""
        for agent in self.list_current():
            if agent.has_keys:
                agent.add_post_quantum_key()

    def replace(self, name: str) -> None:
        """Put a new agent in another's place in the inventory."""
        successor = self.enrol()
        self.members[self.members.index(name)] = successor
        self.successors[name] = successor

    def build_groups(self) -> list[dict]:
        """Return the variable ``keyops_recovery_groups``."""
        agents = [self.agents[name].files.option() for name in self.members]
        group = {"name": "office", "threshold": self.threshold, "agents": agents, "lost": self.lost}
        successors = {name: self.successors.get(name) for name in self.lost if name not in self.members}
        for name, successor in successors.items():
            if successor not in self.members:
                successors[name] = None
        groups = [{**group, "successors": successors}]
        if self.escrow_members:
            agents = [self.agents[name].files.option() for name in self.escrow_members]
            groups.append({"name": ESCROW_GROUP, "threshold": len(agents), "agents": agents})
        return groups

    def list_current(self) -> list[Agent]:
        """Return today's agents as the product was told: those in the inventory who are not reported as lost."""
        return [self.agents[name] for name in (*self.members, *self.escrow_members) if name not in self.lost]

    def list_waiting_letters(self, directory: str = "outbox") -> list[tuple[Agent, Path]]:
        """Return the letters in the officer's outbox, or in ``joint``, whose addressees can answer."""
        waiting = []
        for path in sorted(self.outbox.with_name(directory).glob("[a-z]*")):
            agent = self.agents[path.name.split("-")[0]]
            if agent.has_keys:
                waiting.append((agent, path))
        return waiting

    def list_approvers(self, subject_id: str) -> list[str]:
        """Return the names of the agents who have agreed to a request or decision."""
        return [name for name, subject in self.approvals if subject == subject_id]

    def answer(self, agent: Agent, letter: Path, declines: bool = False) -> None:
        """Let an agent answer a letter, and put the reply into the officer's inbox."""
        desk = self._directory / "desks" / str(len(self.letters))
        desk.mkdir(parents=True)
        copy = Path(shutil.copy(letter, desk))
        self.letters.append((agent, copy))

        arguments = ["answer", str(copy), "--dir", str(agent.files.folder)]
        if agent.wrapping_key:
            arguments.append("--allow-file")
        if declines:
            arguments += ["--decline", "I doubt it"]
        else:
            self.approvals.update((agent.name, subject) for subject in letters.read_subjects(copy.read_bytes()))
        with mock.patch.object(dialogue, "require_code"):  # the telephone call
            CliRunner().invoke(cli.main, arguments, catch_exceptions=False)
        for reply in desk.glob("*.reply*"):
            shutil.copy(reply, self.inbox / f"{desk.name}-{reply.name}")
