# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A data recovery case: a departed owner's three generations of keys are archived with certificates, then deleted."""

from __future__ import annotations

import json
import shutil
import sqlite3
from dataclasses import dataclass, field
from pathlib import Path

from plays import host_side, story

GENERATIONS = {
    "old": ("key_transport", "rsa-2048"),
    "mid": ("key_agreement", "ec-p384"),
    "new": ("key_agreement", "ec-p256"),
}


@dataclass
class Case:
    """The recovery of a departed owner's data by a case worker.

    Attributes:
        scene: The vault and the recovery agents.
        worker: The recovery host.
        key_ids: By generation, the key ID.
        contents: By name, the plaintext of the worker's file ``NAME.p7m``.
        private: By generation, the private key in DER, so that tests can search for leaks.
    """

    scene: story.Scene
    worker: story.Machine
    key_ids: dict[str, str] = field(default_factory=dict)
    contents: dict[str, bytes] = field(default_factory=dict)
    private: dict[str, bytes] = field(default_factory=dict, repr=False)

    def copied(self, folder: Path) -> Case:
        """Return a copy of the data recovery test setup in another directory, which a test can change freely."""
        shutil.copytree(self.scene.folder, folder)
        scene = story.Scene(folder, self.scene.agents)
        return Case(scene, scene.machine("worker"), dict(self.key_ids), dict(self.contents), dict(self.private))

    @property
    def certificates(self) -> Path:
        """The directory of the owner's certificates."""
        return self.scene.folder / "certificates"

    @property
    def folder(self) -> Path:
        """The directory to which data_recovery writes its output."""
        return self.worker.folder / "case"

    def options(self) -> dict:
        """Return the options with which the module data_recovery decrypts all of the test's encrypted files."""
        sources = []
        for name in self.contents:
            sources.append({"src": str(self.worker.folder / f"{name}.p7m"), "dest": str(self.folder / "files" / name)})
        requester = self.scene.requester(self.worker)
        return {"sources": sources, "seal": {"folder": str(self.folder), **requester}, "on_failure": "report"}

    def ask(self, **options: object) -> str:
        """Request the recovery of all archived keys of the test user, and return the ID of the request.

        ``options`` are further options of the module recovery_request.
        """
        return self.scene.ask(self.worker, list(self.key_ids.values()), owner="alice", **options)

    def approve(self, request_id: str, count: int = 2) -> None:
        """Let the first ``count`` agents approve a recovery request."""
        for agent in self.scene.agents[:count]:
            agent.approve(self.scene.vault_path, request_id, "alice")

    def recover(self, request_id: str, **options: object) -> dict:
        """Decrypt the test's files with the archived keys of an approved recovery request; return the module's result.

        ``options`` override the test's default options of the module data_recovery.
        """
        merged = {**self.options(), **options}
        return self.worker.run("data_recovery", request_id=request_id, **merged)

    def events(self) -> list[tuple[str, str]]:
        """Return the action and outcome of each event in the vault's event log."""
        with sqlite3.connect(f"file:{self.scene.vault_path}?mode=ro", uri=True) as vault:
            rows = vault.execute("SELECT content FROM object WHERE path LIKE 'events/%' ORDER BY path").fetchall()
        events = [json.loads(content) for (content,) in rows]
        return [(event["action"], event["outcome"]) for event in events]

    def requests(self) -> list[str]:
        """Return the names of the files in which the recovery host keeps the ephemeral keys of recovery requests."""
        return sorted(path.name for path in self.worker.folder.glob("state/requests/*.json"))


def create_case(folder: Path, agents: list[story.Agent]) -> Case:
    """Set up a data recovery test: generate, certify and archive three keys of one owner, then delete the key files."""
    scene = story.Scene(folder, agents)
    owner = scene.machine("owner")
    worker = scene.machine("worker")
    case = Case(scene, worker)
    case.certificates.mkdir()
    scene.requester(worker)
    for name, (usage, algorithm) in GENERATIONS.items():
        case.key_ids[name] = scene.generate(owner, f"{name}.key", usage, algorithm)
        key = owner.folder / f"{name}.key"
        certificate = case.certificates / f"{name}.pem"
        key_usage = "keyEncipherment" if usage == "key_transport" else "keyAgreement"
        _certify(key, certificate, key_usage, owner.folder)
        scene.archive(owner, key.name, key_owner="alice", item={"certificates": [str(certificate)]})
        case.private[name] = host_side.openssl("pkey", "-in", key, "-outform", "DER")
        key.unlink()
    return case


def _certify(key: Path, certificate: Path, usage: str, work_directory: Path) -> None:
    """Issue a certificate for a key with openssl and a test CA, without a CSR signed by that key."""
    ca = work_directory / "ca"
    if not ca.exists():
        ca.mkdir()
        story.create_key_and_certificate(ca / "ca.key", ca / "ca.pem", "CA", "EC:P-256", "keyCertSign")
    host_side.openssl("pkey", "-in", key, "-pubout", "-out", ca / "key.pub")
    (ca / "extensions").write_text(f"keyUsage=critical,{usage}\n")
    host_side.openssl("req", "-new", "-key", ca / "ca.key", "-subj", "/CN=alice", "-out", ca / "request")
    signed = ["-in", ca / "request", "-CA", ca / "ca.pem", "-CAkey", ca / "ca.key", "-force_pubkey", ca / "key.pub"]
    host_side.openssl("x509", "-req", *signed, "-extfile", ca / "extensions", "-out", certificate)
