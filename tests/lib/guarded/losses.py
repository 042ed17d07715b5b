# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""For each guarded loss of each action, a function that prepares a task which causes it."""

from __future__ import annotations

from collections.abc import Callable

from agents import lost_quorum
from faults import outside
from luks import luks_images

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import guards
from guarded.bench import Attempt, Bench


def _remove_key(bench: Bench) -> Attempt:
    bench.firm.archive("mail1")
    bench.firm.prove_once()
    options = {"keys": [bench.declare(state="absent")], "recovery_groups": bench.firm.groups()}
    return Attempt(options, lambda: not bench.key.exists())


def _remove_declared_key(bench: Bench) -> Attempt:
    attempt = _remove_key(bench)
    attempt.options.update(bench.archiving)
    return attempt


def _end_retention(bench: Bench) -> Attempt:
    key_id = bench.firm.archive("mail1")
    bench.firm.prove_once()
    options = {"keys": [bench.declare()], **bench.archiving}
    bench.succeed("rotate", key_ids=[key_id], **options)
    (old,) = bench.host.folder.glob("mail.key.*")
    assert outside.key_id(old) == key_id
    return Attempt({**options, "keep": "0d"}, lambda: not old.exists())


def _replace_disk_key(bench: Bench) -> Attempt:
    """A recovered disk key is replaced by a rotation."""
    options, key_id = bench.protect_volume()
    slots = luks_images.list_slots(bench.volume)
    return Attempt(
        {**options, "key_ids": [key_id]}, lambda: not set(slots) <= set(luks_images.list_slots(bench.volume))
    )


def _replace_unrecoverable_disk_key(bench: Bench) -> Attempt:
    """Any run replaces a disk key whose agents are lost."""
    options, _key_id = bench.protect_volume()
    slots = luks_images.list_slots(bench.volume)
    bench.firm.lose(anna="dora", ben="emil")
    bench.firm.controller.run("recovery_agents", recovery_groups=bench.firm.groups())  # it records the new group
    return Attempt({**options, **bench.archiving}, lambda: not set(slots) <= set(luks_images.list_slots(bench.volume)))


def _generate_on_token(bench: Bench) -> tuple[dict, str]:
    """Generate a signing key on a token, and return its item and its ID."""
    item = bench.use_token()
    return item, bench.succeed("private_key", keys=[item])["results"][0]["key_id"]


def _watch_token(bench: Bench, key_id: str) -> Callable[[], bool]:
    """Return a function that tells whether the token has lost this key."""
    return lambda: key_id[:40] not in bench.token.tool("--list-objects", "--type", "privkey")


def _remove_token_key(bench: Bench) -> Attempt:
    item, key_id = _generate_on_token(bench)
    return Attempt({"keys": [{**item, "state": "absent"}]}, _watch_token(bench, key_id))


def _remove_declared_token_key(bench: Bench) -> Attempt:
    attempt = _remove_token_key(bench)
    attempt.options.update(key_owner="owner")
    return attempt


def _rotate_token_key(bench: Bench) -> Attempt:
    item, key_id = _generate_on_token(bench)
    return Attempt({"keys": [item], "key_ids": [key_id]}, _watch_token(bench, key_id))


def _switch_token_key(bench: Bench) -> Attempt:
    """SoftHSM cannot relabel a signing key, so the switch destroys it."""
    item, key_id = _generate_on_token(bench)
    bench.succeed("private_key", keys=[{**item, **bench.token.key("www.next"), "sealed": False}])
    return Attempt({"keys": [bench.token.key("www")]}, _watch_token(bench, key_id))


def _erase_token(bench: Bench) -> Attempt:
    item = bench.use_token()
    key_id = bench.succeed("private_key", keys=[item], vault=None)["results"][0]["key_id"]
    bench.create_vault()
    store = bench.token.store
    token = {"uri": store.uri("ops"), **store.pins}
    serial = bench.succeed("hsm_token", tokens=[token])["results"][0]["serial"]
    tokens = [{**token, "reinitialize": True, "destroy_objects": serial}]
    return Attempt({"tokens": tokens, "protected_keys": []}, _watch_token(bench, key_id))


def _write_deposit(bench: Bench) -> Attempt:
    firm = bench.firm
    firm.archive("mail1")
    options = {"group": "office", "dest": str(firm.deposit_path), "recovery_groups": firm.groups()}
    options["signing_key"] = firm.sign_as_officer()["signing_key"]
    bench.succeed("escrow_deposit", **options)
    earlier = firm.deposit_path.read_bytes()
    firm.archive("mail2")
    return Attempt(options, lambda: firm.deposit_path.read_bytes() != earlier)


def _retire_host(bench: Bench) -> Attempt:
    bench.firm.archive("mail1")
    bench.firm.prove_once()
    options = {"host": "mail1", "reason": "scrapped", "record": True, "recovery_groups": bench.firm.groups()}
    return Attempt(options, bench.watch_vault("freezes/"))


def _ban_key(bench: Bench) -> Attempt:
    key_id = bench.firm.archive("mail1")
    options = {"key_ids": [key_id], "reason": "stolen", "recovery_groups": bench.firm.groups()}
    return Attempt(options, bench.watch_vault("freezes/"))


def _destroy_archive(bench: Bench) -> Attempt:
    firm = bench.firm
    decision_id = firm.ask_decision("destroy", firm.archive("mail1"))
    for name in ("anna", "ben"):
        firm.people[name].decide(firm.path, decision_id)
    return Attempt({"decision_id": decision_id}, bench.watch_vault("shares/"))


def _destroy_replaced_shares(bench: Bench) -> Attempt:
    firm = bench.firm
    firm.archive("mail1")
    firm.hand_over("office", "anna", "dora")
    officer = lost_quorum.Officer(firm)
    officer.ignored_steps = {"decide"}
    officer.settle()
    (decision,) = firm.read_status()["status"]["decisions"]
    for name in firm.list_present():
        firm.people[name].decide(firm.path, decision["id"])
    return Attempt({"recovery_groups": firm.groups()}, bench.watch_vault("shares/"))


def _retire_revision(bench: Bench) -> Attempt:
    bench.firm.archive("mail1")
    bench.firm.lose(anna="dora", ben="emil")
    bench.firm.archive("mail1")
    officer = lost_quorum.Officer(bench.firm)
    officer.ignored_steps = {"decide"}
    for row in officer.settle()["results"]:
        if row["agent"] not in bench.firm.successors:
            officer.reply(row)
    return Attempt({"recovery_groups": bench.firm.groups()}, bench.watch_vault("shares/"))


def _write_off(bench: Bench) -> Attempt:
    firm = bench.firm
    firm.archive("mail1")
    firm.lose(anna="dora", ben="emil")
    options = {"recovery_groups": firm.groups(), "write_off": ["mail1"], "reason": "the laptops were stolen"}
    return Attempt(options, lambda: b"write_off" in b"".join(bench.read_vault("events/").values()))


def _remove_delivered_key(bench: Bench) -> Attempt:
    bench.create_vault()
    return Attempt(bench.declare_people(), bench.has_file_for_person)


def _ban_lost_device(bench: Bench) -> Attempt:
    options = bench.declare_people()
    bench.succeed("_people_keys", **options)
    return Attempt({**options, "lost_device": ["e1"], "reason": "stolen"}, bench.watch_vault("freezes/"))


ROWS = {
    ("private_key", guards.DECRYPTION_KEY): _remove_key,
    ("provision", guards.DECRYPTION_KEY): _remove_declared_key,
    ("rotate", guards.DECRYPTION_KEY): _end_retention,
    ("_people_keys", guards.DECRYPTION_KEY): _remove_delivered_key,
    ("disk_keys", guards.KEYSLOT): _replace_unrecoverable_disk_key,
    ("provision", guards.KEYSLOT): _replace_unrecoverable_disk_key,
    ("rotate", guards.KEYSLOT): _replace_disk_key,
    ("private_key", guards.TOKEN_KEY): _remove_token_key,
    ("provision", guards.TOKEN_KEY): _remove_declared_token_key,
    ("rotate", guards.TOKEN_KEY): _rotate_token_key,
    ("key_rotation", guards.TOKEN_KEY): _switch_token_key,
    ("hsm_token", guards.TOKEN_IN_USE): _erase_token,
    ("escrow_deposit", guards.DEPOSIT): _write_deposit,
    ("host_retirement", guards.HOST): _retire_host,
    ("key_compromise", guards.KEY_IN_SERVICE): _ban_key,
    ("_people_keys", guards.KEY_IN_SERVICE): _ban_lost_device,
    ("key_destruction", guards.ARCHIVE): _destroy_archive,
    ("recovery_agents", guards.REPLACED_SHARES): _destroy_replaced_shares,
    ("recovery_agents", guards.SHARES_OF_LOST_QUORUM): _retire_revision,
    ("recovery_agents", guards.UNRECOVERABLE_KEY): _write_off,
}
