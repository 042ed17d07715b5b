# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Apply the removal check (removal_check.py) to the keyslots of earlier disk keys.

A volume's data does not depend on an old disk key, but on having one that is recoverable. So the check concerns the
archive of the key that stays.
"""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base.errors import NotArchivedRefused
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.key_access.key_removal import Removal
from ....module_utils._lifecycle.key_access.removal_evidence import RecoverableArchive
from ....module_utils._protocol.common import GroupOption
from ..._ansible.managed_host import ManagedHost
from ..._custody.disks.host_disks import Disk, HostDisks
from ..._state.vault.contract import Vault
from . import removal_check


def refuse_stale_vault(vault: Vault, disks: Sequence[Disk]) -> None:
    """Fail these disks if the vault is stale: their old keys may be the only ones in the newer vault."""
    stale = removal_check.find_stale_vault_error(vault)
    if stale:
        for disk in disks:
            disk.fail(f"its keyslots are left as they are, because {stale.cause}", type(stale).__name__, stale.remedy)


def refuse_unrecoverable(
    host: ManagedHost, recovery_groups: Sequence[GroupOption], state: HostDisks, disks: Sequence[Disk]
) -> None:
    """Fail each of these disks unless today's agents can recover its newest key."""
    removals = []
    for disk in disks:
        note = state.find_note(disk)
        if note:
            reason = "it opens a volume"
            removals.append(
                Removal(note.device, note.key_id, reason, note.sealed_key, is_signing_key=False, is_waived=False)
            )

    # No proof is needed: the host has no copy of a disk key, and the old keyslot's key may have been released.
    key_ids = {removal.key_id for removal in removals}
    verdicts = removal_check.evaluate(host.vault, recovery_groups, host.read_inventory_groups, removals, key_ids)
    for disk in disks:
        verdict = verdicts.get(disk.item["device"], NotArchivedRefused("the volume has no current disk key"))
        if not isinstance(verdict, RecoverableArchive):
            replace = offer("Replace lost agents in the inventory", "replace_agent")
            prove = offer("run the playbook agents for the proofs of those who have returned", "run", playbook="agents")
            cause = "the keyslot of its previous disk key is kept, because today's agents cannot recover the new key"
            disk.fail(cause, type(verdict).__name__, replace + ", or " + prove + "; then run again")
