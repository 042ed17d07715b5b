# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write an ``*.approval`` file as docs/formats.md specifies it. The collection only reads this format."""

from __future__ import annotations

import base64
import json
import shutil
import tempfile
from pathlib import Path

from plays import story

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def write_approval_file(agent: story.Agent, vault_path: Path, request_id: str, owner: str, directory: Path) -> Path:
    """Have an agent approve a recovery request without changing the vault, and return the file with the approval."""
    with tempfile.TemporaryDirectory(dir=vault_path.parents[1]) as scratch:
        copy = shutil.copytree(vault_path.parent, Path(scratch, "vault")) / vault_path.name
        agent.approve(copy, request_id, owner)
        with open_vault({"backend": "sqlite", "path": str(copy)}, check_mode=True) as vault:
            approvals = vault.read(vault.list(f"approvals/{request_id}/"))

    objects = {path: base64.b64encode(content).decode() for path, content in approvals.items()}
    document = {"format": "keyops-carried/1", "objects": objects}
    directory.mkdir(exist_ok=True)
    file = directory / f"{request_id[:8]}-{agent.name}.approval"
    file.write_text(json.dumps(document, sort_keys=True, separators=(",", ":")))
    return file
