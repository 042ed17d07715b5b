# SPDX-License-Identifier: GPL-3.0-or-later

"""Which other hosts keep the host web1 from destroying a key on a token. No token is needed to decide that."""

from __future__ import annotations

from dataclasses import replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultMoved, VaultRolledBack
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.hsm_keys import SharedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.removal import token_removal
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.removal.token_removal import (
    Declarations,
    Obstacle,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    bans,
    host_states,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, known_heads, moved_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import describe_address
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

KEY_ID = "a" * 64
KEY = "pkcs11:token=ops;object=www"
SUCCESSOR = f"{KEY}.next"
PREDECESSOR = f"{KEY}.{KEY_ID[:16]}"
SHARED = SharedKey("hsm", KeyLocation.parse(KEY).identity)
OTHER_HSM = replace(SHARED, hsm="another")
OTHER_LABEL = replace(SHARED, identity=KeyLocation.parse("pkcs11:token=ops;object=mail").identity)
EVENT = {"outcome": "success", "actor": "ops", "host": "web1"}


def create_vault():
    vault = MemoryVault()
    vault.address = describe_address({"backend": "sqlite", "path": "/old.db"})
    return vault


@pytest.fixture
def vault():
    return create_vault()


def declare(own=(SHARED,), covers_successors=False, **others):
    """Return an inventory in which web1 has the shared keys ``own``, and each of the other hosts has one."""
    return Declarations(own, lambda host: [others[host]] if host in others else [], covers_successors)


def find_obstacle(vault, location=KEY, **options):
    hosts = ["web1", "web2", "web3"]
    return token_removal.find_obstacles(vault, ["web1"], hosts, {location: KEY_ID}, **options).get(location)


def find_users(vault, location=KEY, **options):
    obstacle = find_obstacle(vault, location, **options)
    return obstacle.users if obstacle else None


def record_users(vault, *hosts):
    for host in hosts:
        token_users.record(vault, host, {KEY: KEY_ID})


def test_without_a_vault_there_is_no_obstacle():
    assert find_obstacle(None) is None


def test_the_last_user_may_destroy_the_key(vault):
    record_users(vault, "web1")
    assert find_obstacle(vault) is None


def test_other_users_keep_the_key_even_if_the_inventory_lacks_them(vault):
    record_users(vault, "web1", "web2", "former")
    assert find_obstacle(vault) == Obstacle(KEY, KEY_ID, users=("former", "web2"), unlisted=("former",))


def test_a_key_in_a_file_has_no_other_users(vault):
    record_users(vault, "web2")
    assert find_obstacle(vault, "/etc/www.key") is None


def test_a_ban_overrides_other_users_unless_the_key_is_irreplaceable(vault):
    record_users(vault, "web2")
    bans.add(vault, {KEY_ID: ""}, "stolen")
    assert find_users(vault) is None
    assert find_users(vault, irreplaceable=[KEY]) == ("web2",)


def test_a_migrated_vault_keeps_the_key(vault):
    destination = describe_address({"backend": "sqlite", "path": "/new.db"})
    detail = moved_vault.format_migration_detail(destination, vault.address, 7)
    event_log.append(vault, action="migrate", detail=detail, **EVENT)
    assert isinstance(find_obstacle(vault).stale, VaultMoved)


def test_a_rolled_back_vault_keeps_the_key(vault):
    event_log.append(vault, action="archive", **EVENT)
    backup = create_vault()
    backup.create(vault.read([paths.event(1)]))
    known_heads.remember(vault, event_log.append(vault, action="archive", **EVENT))
    assert isinstance(find_obstacle(backup).stale, VaultRolledBack)


def test_only_check_mode_relies_on_the_prediction_that_a_host_leaves(vault):
    record_users(vault, "web2")
    token_removal.predict_leaving("web2", [KEY_ID])
    assert find_users(vault, check_mode=True) is None
    assert find_users(vault) == ("web2",)


def test_only_the_last_user_reads_the_declarations_of_other_hosts(vault):
    record_users(vault, "web2")
    assert find_users(vault, declarations=declare(web3=SHARED)) == ("web2",)


@pytest.mark.parametrize(
    ("own", "declared", "is_former_user", "is_kept"),
    [
        ([SHARED], SHARED, False, True),
        ([SHARED], OTHER_HSM, False, False),
        ([SHARED], OTHER_HSM, True, True),
        ([SHARED], OTHER_LABEL, True, False),
        ([SHARED, OTHER_LABEL], OTHER_LABEL, False, False),
        ([], SHARED, False, False),
        ([], SHARED, True, True),
    ],
)
def test_a_host_that_declares_the_label_keeps_the_key(vault, own, declared, is_former_user, is_kept):
    if is_former_user:
        record_users(vault, "web2")
        token_users.record(vault, "web2", {KEY: "b" * 64})
    assert find_users(vault, declarations=declare(own, web2=declared)) == (("web2",) if is_kept else None)


def test_a_retired_host_that_declares_the_label_keeps_only_an_irreplaceable_key(vault):
    host_states.add(vault, "web2", host_states.RETIRED, "sold")
    declarations = declare(web2=SHARED)
    assert find_obstacle(vault, declarations=declarations) is None
    obstacle = find_obstacle(vault, declarations=declarations, irreplaceable=[KEY])
    assert (obstacle.users, obstacle.out_of_service) == (("web2",), ("web2",))


@pytest.mark.parametrize(
    ("declarations", "is_kept"),
    [
        (None, False),
        (declare(), False),
        (declare(covers_successors=True), True),
        (declare(own=[OTHER_LABEL], covers_successors=True), False),
    ],
)
def test_a_successor_is_guarded_only_on_request_and_only_if_its_key_is_shared(vault, declarations, is_kept):
    record_users(vault, "web2")
    assert find_users(vault, SUCCESSOR, declarations=declarations) == (("web2",) if is_kept else None)


@pytest.mark.parametrize(
    ("given_up", "is_kept"), [([], True), ([PREDECESSOR], False), ([KEY], True), ([PREDECESSOR, KEY], True)]
)
def test_a_declaring_host_keeps_a_predecessor_until_it_gives_up_only_that(vault, given_up, is_kept):
    token_users.record(vault, "web2", dict.fromkeys(given_up, ""))
    assert find_users(vault, PREDECESSOR, declarations=declare(web2=SHARED)) == (("web2",) if is_kept else None)


def test_an_obstacle_ends_with_its_last_user():
    obstacle = Obstacle(KEY, KEY_ID, users=("web2", "web3"), unlisted=("web2", "web3"))
    assert obstacle.without(["web2"]) == Obstacle(KEY, KEY_ID, users=("web3",), unlisted=("web3",))
    assert obstacle.without(["web2", "web3"]) is None


def test_a_stale_vault_is_an_obstacle_without_any_user():
    obstacle = Obstacle(KEY, KEY_ID, stale=VaultRolledBack("it was rolled back"))
    assert obstacle.without(["web2"]) == obstacle
    assert str(obstacle.explain_refusal()).endswith("other hosts may use it: it was rolled back")


@pytest.mark.parametrize(
    ("changes", "remedy"),
    [
        ({"can_split": True}, "set split_shared to true"),
        ({"unlisted": ("web2",)}, "The inventory lacks web2"),
        ({"out_of_service": ("web2",)}, "The vault lists web2 as retired or compromised"),
    ],
)
def test_a_refusal_offers_only_the_remedies_that_apply(changes, remedy):
    obstacle = Obstacle(KEY, KEY_ID, users=("web2",))
    assert remedy not in str(obstacle.explain_refusal())
    assert remedy in str(replace(obstacle, **changes).explain_refusal())


@pytest.mark.parametrize(("count", "end"), [(1, "web0"), (10, "web8, web9"), (12, "web8, web9 and 2 more")])
def test_hosts_beyond_the_tenth_are_counted(count, end):
    hosts = [f"web{digit:x}" for digit in range(count)]
    assert token_removal.format_hosts(hosts).endswith(end)
