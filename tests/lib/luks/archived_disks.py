# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put disk keys into a vault directly, in any state, for tests of their recovery."""

from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import groups, seal_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import disk_key, locations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import new_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import slot_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

UUID = "3f6c1d2e-0000-4000-8000-00000000000a"


def archive(vault_options, recovery_groups, key, host, place):
    """Seal a key, with its host as the owner, and return its record."""
    sealed = seal_key.seal(key, "key_agreement", host, groups.parse_groups(recovery_groups, 1, times.now()))
    with open_vault(vault_options, False, True) as vault:
        vault.create(new_archives.build_vault_objects(sealed))
        return story.add_record(vault, new_archives.build_record(sealed, key.facts, host=host, place=place))


def add_key(vault_options, recovery_groups, host="db1", uuid=UUID, state=slot_notes.VALID, algorithm=disk_key.X25519):
    """Archive a new disk key, with a note unless ``state`` is None. Return its ID and its text."""
    text = disk_key.generate()
    key = disk_key.to_private_key(text, algorithm)
    record = archive(vault_options, recovery_groups, key, host, locations.build(uuid))
    if state:
        with open_vault(vault_options, False) as vault:
            before = slot_notes.read(vault, [host])[host]
            slot = {"uuid": uuid, "device": "/dev/sdb", "slot": 1, "salt": "", "digest": "", "area": ""}
            note = slot_notes.SlotNote(
                record.key_id, record.sealed_key, **slot, tested=record.created, generation=len(before) + 1, state=state
            )
            slot_notes.update(vault, host, before, [*before, note])
    return record.key_id, text
