# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An archive whose recovery agents are replaced, and whose shares get the post-quantum layer later."""

from __future__ import annotations

from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention import share_statements
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Office:
    """An archive of two keys, shared among three agents without ML-KEM keys. ``former`` lists the two who leave."""

    def __init__(self, folder):
        """Set up a test archive in ``folder``: two archived keys, three recovery agents, and a key to sign requests."""
        self.scene = story.create_scene(folder)
        self.host = self.scene.machine("mail1")
        self.controller = self.scene.machine("controller")
        self.key_ids = [self.scene.generate(self.host, name) for name in ("a.key", "b.key")]
        for name in ("a.key", "b.key"):
            self.scene.archive(self.host, name)
        story.create_key_and_certificate(
            folder / "office.key", folder / "office.pem", "office", "EC:P-256", "digitalSignature"
        )
        self.former = self.scene.agents[:2]

    def open(self, check_mode=False):
        """Open the SQLite vault that holds the test's archived keys."""
        return open_vault({"backend": "sqlite", "path": str(self.scene.vault_path)}, check_mode)

    def replace(self, share_index, name, layered=True):
        """Replace the recovery agent at ``share_index`` with a new agent ``name``, who takes over their secret shares.

        If ``layered`` is true, the new agent has a post-quantum (ML-KEM) key.
        """
        leaving = self.scene.agents[share_index]
        successor = self.enrol(name, layered)
        leaving.hand_over(self.scene.vault_path, successor)
        successor.take_over(self.scene.vault_path, leaving)
        self.complete(share_index, successor)

    def enrol(self, name, layered=True):
        """Create a recovery agent, with an ML-KEM key if ``layered`` is true."""
        successor = story.make_agent(self.scene.folder / "new", name, "EC:P-256")
        if layered:
            successor.make_post_quantum_key()
        return successor

    def complete(self, share_index, successor):
        """Finish replacing the recovery agent at ``share_index`` with ``successor``, who has accepted their shares.

        This updates the test's list of agents, and records the successor as a holder of secret shares in the archive.
        """
        leaving = self.scene.agents[share_index]
        self.scene.agents[share_index] = successor
        groups = self.scene.groups()
        self.controller.run("handover_completion", agent=leaving.name, recovery_groups=groups)

    def ask(self, **options):
        """Start a vote of the recovery agents on destroying key shares that lack ML-KEM encryption; return its ID."""
        directory = self.scene.folder
        signing = {
            "signing_key": str(directory / "office.key"),
            "signing_certificate": (directory / "office.pem").read_text(),
        }
        result = self.controller.run("decision_request", purpose="protect", reason="a test", **signing, **options)
        return result["decision_id"]

    def approve(self, decision_id, *agents):
        """Let each of these recovery agents approve the vote with this ID, and return the module results."""
        return [agent.decide(self.scene.vault_path, decision_id) for agent in agents]

    def destroy(self, decision_id, **options):
        """Destroy the key shares without ML-KEM encryption, as the recovery agents approved in this vote."""
        return self.controller.run("key_destruction", decision_id=decision_id, purpose="protect", **options)

    def list_plain(self, *agents):
        """Return the vault paths of these recovery agents' key shares that lack post-quantum (ML-KEM) encryption."""
        agent_ids = {read_agent_id(agent) for agent in agents}
        with self.open(True) as vault:
            existing = vault.exists(vault.list("shares/"))
            return [path for path in existing if path.split("/")[1] in agent_ids]

    def count_handed(self):
        """Count the archive's messages between recovery agents that hold secret shares without ML-KEM encryption."""
        with self.open(True) as vault:
            return len(share_statements.read(vault, with_layer=False))

    def audit(self):
        """Audit the test's key archive; return the findings' codes, and the IDs of keys that are not quantum-safe."""
        with self.open(True) as vault:
            facts = vault_facts.read_vault(vault, ())
        return [finding.kind.id for finding in facts.findings], set(facts.unlayered)


def read_agent_id(agent):
    """Return the key ID of a recovery agent's encryption key."""
    public = host_side.openssl("x509", "-in", agent.folder / "encryption.pem", "-noout", "-pubkey")
    return canonical.hash_bytes(host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=public))


def list_states(result):
    """Return the ``state`` of each entry in the list ``results`` that a module returned."""
    return [row["state"] for row in result["results"]]


def prove(office, *agents):
    """Let each of these recovery agents prove that they can still decrypt their key shares in the test archive."""
    for agent in agents:
        agent.prove(office.scene.vault_path)


def recover(office, *agents):
    """Delete the first key, recover it with the approvals of these agents, and assert that its file is unchanged."""
    path = office.host.folder / "a.key"
    content = path.read_bytes()
    path.unlink()
    request_id = office.scene.ask(office.host, office.key_ids[:1])
    for agent in agents:
        agent.approve(office.scene.vault_path, request_id, "mail1")
    office.scene.recover(office.host, request_id, office.key_ids[0], "a.key")
    assert path.read_bytes() == content
