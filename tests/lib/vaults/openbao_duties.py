# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Access a vault on a real server as a duty or an agent, with the credentials that the role vault creates."""

from __future__ import annotations

from collections.abc import Iterable

from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention import share_statements
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from vaults.openbao_cluster import Cluster
from vaults.privileges import run_role


class Server:
    """A vault that the role vault has prepared on a cluster.

    Attributes:
        ids: The agent IDs by agent name.
    """

    def __init__(self, cluster: Cluster, agents: Iterable[story.Agent]) -> None:
        """Configure a test OpenBao cluster as a key archive, with an AppRole login per kind of task and per agent."""
        self.ids = {agent.name: _read_agent_id(agent) for agent in agents}
        named = [{"name": name, "agent_id": agent_id} for name, agent_id in self.ids.items()]
        duties = ["archiver", "restorer", "auditor", "destroyer", "migrator"]
        options = {"keyops_vault_agents": named, "keyops_vault_duties": duties, "keyops_vault_audit": False}
        output = run_role(cluster, **options)
        assert "status=0" in output, output
        self._cluster = cluster
        self._common = {
            "backend": "openbao",
            "url": cluster.nodes[0].url,
            "ca_cert": str(cluster.ca_cert),
            "mount": "keyops",
            "validate_certs": True,
            "auth_method": "token",
            "connections": 4,
            "timeout": 300,
        }

    def log_in(self, who: str) -> dict:
        """Log in to OpenBao, and return the module option ``vault`` with the new token.

        ``who`` is a recovery agent's name, or a set of permissions such as ``archiver`` or ``auditor``.
        """
        approle = f"keyops-agent-{self.ids[who]}" if who in self.ids else f"keyops-{who}"
        return {**self._common, "token": log_in(self._cluster, approle)}

    def list_open(self) -> dict[str, str] | None:
        """Return the archived keys that lack post-quantum protection, or None if the archive uses none at all.

        Each key ID maps to a group of recovery agents who can decrypt the key with classical keys alone.
        """
        with open_vault(self.log_in("auditor"), True) as vault:
            return vault_facts.read_vault(vault, ()).unlayered

    def list_plain(self) -> frozenset[str]:
        """Return the vault paths of key shares without ML-KEM encryption, and of signed messages that contain any."""
        with open_vault(self.log_in("auditor"), True) as vault:
            return vault.exists(vault.list("shares/")) | share_statements.read(vault, with_layer=False).keys()


def _read_agent_id(agent: story.Agent) -> str:
    """Return a recovery agent's ID: the SHA-256 digest of the public key in their encryption certificate."""
    public = host_side.openssl("x509", "-in", agent.folder / "encryption.pem", "-noout", "-pubkey")
    return story.canonical.hash_bytes(host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=public))


def log_in(cluster: Cluster, approle: str) -> str:
    """Log in to an AppRole with a new secret ID, created with the root token, and return the client token."""
    role = f"auth/approle/role/{approle}"
    secret_id = cluster.root("POST", f"{role}/secret-id", {})["data"]["secret_id"]
    role_id = cluster.root("GET", f"{role}/role-id")["data"]["role_id"]
    answer = cluster.root("POST", "auth/approle/login", {"role_id": role_id, "secret_id": secret_id})
    assert answer, f"{approle} cannot log in"
    return str(answer["auth"]["client_token"])
