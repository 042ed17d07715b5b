# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the events of a vault that was restored from a backup, which lacks the bans of two keys."""

from __future__ import annotations

import shutil
from pathlib import Path

from faults import outside
from recording import Fleet

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class RestoredFleet(Fleet):
    """A fleet just after the restore.

    Attributes:
        copy: The path of a copy of the vault from before the restore.
        banned: The IDs of the keys that only the copy bans.
    """

    def __init__(self, name: str) -> None:
        super().__init__(name)
        host = self.add_host("web1")
        items = [self.add_key(host, key, "authentication", verify=False) for key in ("first", "second")]
        self.play("provision")
        self.banned = [outside.key_id(Path(item["key"])) for item in items]
        backup = self.scene.vault_path.read_bytes()
        self.play("compromise", keyops_compromised_keys=self.banned, keyops_reason="stolen")
        self.copy = str(shutil.copy(self.scene.vault_path, self.directory / "newer.db"))
        self.scene.vault_path.write_bytes(backup)

    def finish(self, **facts: object) -> None:
        with open_vault({"path": self.copy}, True) as vault:
            head = event_log.read_head(vault)
        lost_head = {"number": head.number, "digest": head.digest}
        super().finish(copy=self.copy, banned=self.banned, lost_head=lost_head, **facts)


def write_lost_bans() -> None:
    """Merge the copy without vouching for it, accept the rollback, and dismiss the first ban."""
    fleet = RestoredFleet("lost-bans")
    fleet.play("merge", succeeds=False, keyops_vault_copy=fleet.copy)
    fleet.play("merge", keyops_accept_rollback="disk failure")
    fleet.play("merge", keyops_dismiss_bans=fleet.banned[0])
    fleet.finish()


def write_trusted_copy() -> None:
    fleet = RestoredFleet("trusted-copy")
    fleet.play("merge", keyops_vault_copy=fleet.copy, keyops_accept_rollback="disk failure")
    fleet.finish()


def main() -> None:
    write_lost_bans()
    write_trusted_copy()


if __name__ == "__main__":
    main()
