# SPDX-License-Identifier: GPL-3.0-or-later

"""When the controller confirms the archive of a key that a host wants to remove, and what a refusal says."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FrozenRefused,
    NotArchivedRefused,
    VaultMoved,
    VaultRolledBack,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_removal import Removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.removal_evidence import (
    RecoverableArchive,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.removal import removal_check
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    destroyed_archives,
    freeze_standing,
    records,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import absences, freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, known_heads, moved_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import describe_address
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import EmptyVault, open_vault
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

UNKNOWN_DIGEST = "f" * 64
UNARCHIVED = Removal("/new.key", "a" * 64, "it decrypts", None, is_signing_key=False, is_waived=False)
OTHER_ARCHIVE = "The vault has another archive of it, for the owner 'mail1'"
EVENT = {"outcome": "success", "actor": "ops", "host": "mail1"}


def open_scene(scene):
    return closing(open_vault({"backend": "sqlite", "path": str(scene.vault_path)}))


def read_record(vault, key_id):
    return records.read_valid(vault, [key_id])[key_id][0]


def build_removal(record):
    return replace(UNARCHIVED, key=f"/{record.key_id[:8]}.key", key_id=record.key_id, sealed_key=record.sealed_key)


def list_agent_ids(record):
    return tuple(agent.agent_id for agent in record.groups[0].agents)


class Archive:
    """Two archived keys: any two of three agents recover ``key``, and only the first two recover ``second_key``."""

    def __init__(self, scene):
        (self.group,) = scene.groups()
        host = scene.machine("mail1")
        key_id = scene.generate(host)
        scene.archive(host)
        second_id = scene.generate(host, "second.key")
        scene.archive(host, "second.key", recovery_groups=[{**self.group, "agents": self.group["agents"][:2]}])
        scene.prove_once()

        self.objects = {}
        with open_scene(scene) as vault:
            for prefix in paths.PREFIXES:
                self.objects.update(paging.walk_objects(vault, f"{prefix}/"))
            record = read_record(vault, key_id)
            self.second_key = build_removal(read_record(vault, second_id))
        self.key = build_removal(record)
        self.agent_ids = list_agent_ids(record)

    def report_lost(self, *numbers):
        """Return the recovery groups with these agents as lost."""
        return [{**self.group, "lost": [f"agent-{number}" for number in numbers]}]


@pytest.fixture(scope="module")
def archive(enrolled, tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        return Archive(story.Scene(tmp_path_factory.mktemp("archive"), list(enrolled.agents)))


@pytest.fixture
def vault(archive):
    copy = MemoryVault()
    copy.address = describe_address({"backend": "sqlite", "path": "/old.db"})
    copy.create(archive.objects)
    return copy


def confirm(vault, *removals, task=(), inventory=()):
    """Ask for the removals with the recovery groups of the task and of the inventory."""
    return removal_check.confirm(vault, task, lambda _is_required: inventory, removals)


def explain(vault, removal, error=NotArchivedRefused, **groups):
    """Return the message with which the removal is refused."""
    with pytest.raises(error) as refusal:
        confirm(vault, removal, **groups)
    return str(refusal.value)


def test_the_evidence_names_the_archive_and_the_available_agents(vault, archive):
    (evidence,) = confirm(vault, archive.key, task=archive.report_lost(1))
    assert (evidence.key_id, evidence.sealed_key) == (archive.key.key_id, archive.key.sealed_key)
    assert len(evidence.agents) == 2
    assert set(evidence.agents) < set(archive.agent_ids)


def test_without_groups_each_key_is_assessed_against_its_own_agents(vault, archive):
    evidence = confirm(vault, archive.second_key, archive.key)
    assert [len(item.agents) for item in evidence] == [2, 3]


def test_signing_keys_and_waived_keys_need_no_vault():
    assert confirm(None, replace(UNARCHIVED, reason=None), replace(UNARCHIVED, is_waived=True)) == []


@pytest.mark.parametrize("missing_vault", [None, EmptyVault()], ids=["none", "not created"])
def test_without_a_vault_the_remedy_is_to_set_one(missing_vault):
    assert "its archive cannot be confirmed. Remedy: Set vault:" in explain(missing_vault, UNARCHIVED)


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({}, "(this host has no receipt for it). Remedy: First run the playbook apply"),
        ({"sealed_key": UNKNOWN_DIGEST}, "(the vault has no recoverable archive of it)"),
        ({"is_signing_key": True}, "a signing key is never archived"),
        ({"is_signing_key": True, "sealed_key": UNKNOWN_DIGEST}, "(the vault has no recoverable archive of it)"),
        ({}, "set destroy_unarchived: true"),
        ({"is_due_predecessor": True}, "set old_keys: expendable"),
    ],
)
def test_cause_and_remedy_for_an_unarchived_key(vault, changes, text):
    assert text in explain(vault, replace(UNARCHIVED, **changes))


def test_only_the_refused_keys_are_listed(vault, archive):
    refusals = removal_check.find_refusals(vault, [], lambda _is_required: [], [archive.key, UNARCHIVED])
    assert list(refusals) == [UNARCHIVED.key]


def test_one_error_has_all_refusals_and_the_class_of_the_first(vault, archive):
    freezes.freeze(vault, archive.key.key_id, "it signed")
    with pytest.raises(FrozenRefused, match=r"it is frozen \(it signed\).*/new.key"):
        confirm(vault, archive.key, UNARCHIVED)


@pytest.mark.parametrize(("count", "end"), [(1, "key 1"), (10, "key 10"), (12, "key 10. Also: 2 more keys are kept")])
def test_refusals_beyond_the_tenth_are_counted(count, end):
    refusals = [NotArchivedRefused(f"key {number}") for number in range(1, count + 1)]
    assert str(removal_check.join_refusals(refusals)).endswith(end)


def test_a_migrated_vault_confirms_nothing(vault, archive):
    destination = describe_address({"backend": "sqlite", "path": "/new.db"})
    detail = moved_vault.format_migration_detail(destination, vault.address, 7)
    event_log.append(vault, action="migrate", detail=detail, **EVENT)
    assert explain(vault, archive.key, VaultMoved).endswith(event_log.find_migration(vault).explain())


def test_a_rolled_back_vault_confirms_nothing(vault, archive):
    head = event_log.append(vault, action="archive", **EVENT)
    known_heads.remember(vault, head)
    restored = MemoryVault()
    restored.address = vault.address
    restored.create(archive.objects)
    assert "rolled back" in explain(restored, archive.key, VaultRolledBack)


def test_a_mark_of_destruction_counts_once_the_sealed_key_is_gone(vault, archive):
    destroyed_archives.mark(vault, [archive.key.key_id], UNKNOWN_DIGEST)
    assert confirm(vault, archive.key)
    vault.tamper(paths.sealed_key(archive.key.sealed_key), None)
    assert "its agents decided to destroy that" in explain(vault, archive.key)


def test_an_unfrozen_revision_counts_while_another_stays_frozen(scene):
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    scene.archive(host, recovery_groups=scene.groups(threshold=3))
    scene.prove_once()
    with open_scene(scene) as vault:
        freezes.freeze(vault, key_id, "it signed")
        freeze_id = freeze_standing.find_frozen(vault, [key_id])[key_id].freeze_id
    for agent in scene.agents[:2]:
        agent.lift(scene.vault_path, key_id, freeze_id)

    with open_scene(scene) as vault:
        assert freeze_standing.find_frozen(vault, [key_id])[key_id].lifted_for == {1}
        (evidence,) = confirm(vault, build_removal(read_record(vault, key_id)))
    assert isinstance(evidence, RecoverableArchive)


def test_too_few_agents_keep_the_key_and_the_refusal_has_every_remedy(vault, archive):
    message = explain(vault, archive.key, task=archive.report_lost(1, 2))
    assert "today's agents cannot recover it: " in message
    assert "Replace lost agents in the inventory, if it still lists any, and run the playbook apply" in message
    assert message.endswith("or set destroy_unarchived: true in its item to lose it permanently")


def test_agents_whom_the_vault_records_as_absent_do_not_count(vault, archive):
    absences.add(vault, archive.agent_ids[0], absences.LOST)
    absences.add(vault, archive.agent_ids[1], absences.LEFT)
    message = explain(vault, archive.key, task=[archive.group])
    assert "as lost" in message
    assert "as no longer an agent" in message
    assert "If they are agents again, run the playbook agents" in message


def test_agents_whom_only_the_inventory_reports_as_lost_do_not_count(vault, archive):
    assert confirm(vault, archive.key, task=[archive.group], inventory=archive.report_lost(1))
    assert "cannot recover" in explain(vault, archive.key, task=[archive.group], inventory=archive.report_lost(1, 2))


def test_the_groups_of_the_task_must_suffice_alone(vault, archive):
    one_agent = {**archive.group, "agents": archive.group["agents"][:1]}
    assert "cannot recover" in explain(vault, archive.key, task=[one_agent], inventory=[archive.group])


@pytest.mark.parametrize("has_own_groups", [True, False])
def test_the_groups_of_the_inventory_are_required_only_if_the_task_has_none(vault, archive, has_own_groups):
    asked = []

    def read_inventory_groups(is_required):
        asked.append(is_required)
        return []

    removal_check.confirm(vault, [archive.group] if has_own_groups else [], read_inventory_groups, [archive.key])
    assert asked == [not has_own_groups]


def test_another_archive_is_suggested_only_if_todays_agents_can_recover_it(vault, archive):
    removal = replace(archive.key, sealed_key=UNKNOWN_DIGEST)
    assert OTHER_ARCHIVE in explain(vault, removal, inventory=[archive.group])
    assert OTHER_ARCHIVE not in explain(vault, removal, inventory=archive.report_lost(1, 2))


def test_the_archive_of_another_key_is_not_suggested(vault, archive):
    with pytest.raises(NotArchivedRefused) as refusal:
        confirm(vault, archive.key, UNARCHIVED)
    assert OTHER_ARCHIVE not in str(refusal.value)


def test_another_archive_is_suggested_if_the_one_in_the_receipt_has_lost_its_quorum(scene):
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    (group,) = scene.groups()
    scene.archive(host, recovery_groups=[{**group, "agents": group["agents"][:2]}])
    scene.archive(host)
    with open_scene(scene) as vault:
        removal = build_removal(read_record(vault, key_id))
        assert OTHER_ARCHIVE in explain(vault, removal, task=[{**group, "lost": ["agent-1"]}])
