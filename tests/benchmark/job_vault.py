# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The vault of a measured job: its mount in OpenBao, and the check of what was archived."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

from job_fleet import Fleet
from measure import OURS, Side, play
from vaults.openbao_cluster import Cluster

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def create_mount(cluster: Cluster, folder: Path, further_duties: Sequence[str] = (), side: Side = OURS) -> dict:
    """Prepare a mount named after ``folder`` with the playbook ``vault``, and return the archiver's vault options."""
    name = folder.name.replace("_", "0")
    server = {"backend": "openbao", "url": cluster.active().url, "ca_cert": str(cluster.ca_cert), "mount": name}
    variables = {
        "keyops_vault_admin": {**server, "token": cluster.root_token},
        "keyops_vault_prefix": name,
        "keyops_vault_duties": ["archiver", *further_duties],
        "keyops_vault_agents": [],
        "keyops_vault_audit": False,
    }
    play(side, "keyops.lifecycle.vault", variables, inventory=Fleet("1").write_inventory(folder, {}))
    login = create_login(cluster, name, "archiver")
    return {**server, **login, "auth_method": "approle", "validate_certs": True, "connections": 16, "timeout": 60}


def create_login(cluster: Cluster, mount: str, duty: str) -> dict:
    """Return the AppRole login of a duty."""
    role = f"auth/approle/role/{mount}-{duty}"
    return {
        "role_id": cluster.root("GET", f"{role}/role-id")["data"]["role_id"],
        "secret_id": cluster.root("POST", f"{role}/secret-id", {})["data"]["secret_id"],
    }


def require_archived(vault: dict, expected: int) -> None:
    """Exit unless the vault has records of exactly this many keys."""
    with open_vault(vault, True) as opened:
        archived = len({name.split("/")[1] for name in opened.list("records/")})
    if archived != expected:
        sys.exit(f"The vault has records of {archived} keys instead of {expected}.")
