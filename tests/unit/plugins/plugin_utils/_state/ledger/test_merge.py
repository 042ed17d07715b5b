# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A merge restores each object of a trusted copy or names it, also if the restored vault was used before."""

import datetime
import itertools
import shutil
import tracemalloc
from dataclasses import replace

import pytest
from agents import company
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from faults.durable_steps import run_until_step
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    kinds,
    location_notes,
    merge,
    records,
    retired_revisions,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import bans, host_states, key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.merging.comparison import Comparison
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import journal
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

FIRST, SECOND, THIRD = (digit * 64 for digit in "123")


class BackedUpVault:
    """A vault with one archived key, and a backup of that state."""

    def __init__(self, directory, people):
        self.company = company.Company(directory, people)
        self.key_id = self.company.archive("first")
        self.path = self.company.path
        self.backup = shutil.copy(self.path, directory / "backup.db")
        self.newer = directory / "newer.db"

    def open(self):
        return open_vault({"path": str(self.path)})

    def roll_back(self):
        shutil.copy(self.path, self.newer)
        shutil.copy(self.backup, self.path)

    def run(self, **options):
        return self.company.controller.run("vault_merge", **options)

    def merge(self, **options):
        return self.run(copy=str(self.newer), accept_rollback="disk failure", **options)

    def destroy(self, key_id):
        decision_id = self.company.ask_decision("destroy", key_id)
        for name in ("ben", "carl"):
            self.company.people[name].decide(self.path, decision_id)
        self.company.controller.run("key_destruction", decision_id=decision_id)
        return decision_id

    def read_staleness(self):
        return self.company.read_status()["status"]["stale"]


@pytest.fixture(scope="module")
def people(tmp_path_factory):
    return company.enrol(tmp_path_factory.mktemp("merge") / "people")


@pytest.fixture
def site(tmp_path, people):
    return BackedUpVault(tmp_path, people)


@pytest.fixture
def vaults(tmp_path):
    with open_vault({"path": str(tmp_path / "copy.db")}) as copy, open_vault({"path": str(tmp_path / "v.db")}) as vault:
        yield copy, vault


def merge_trusted(copy, vault):
    both = Comparison(copy, vault, True, {})
    plan = merge.plan(both)
    merge.restore(both, plan)
    assert not merge.plan(Comparison(copy, vault, True, {})).restored
    return {reason.value for _kind, reason in plan.omitted}


def read_objects(path):
    """Return all objects except the logs."""
    with open_vault({"path": str(path)}) as vault:
        names = itertools.chain.from_iterable(vault.list(f"{prefix}/") for prefix in paths.PREFIXES)
        return vault.read(name for name in names if not name.startswith((paths.EVENTS, paths.MERGED_LOGS)))


def list_named(result):
    return {(row["kind"], row["reason"]) for row in result["not_restored"]}


def test_archives_and_a_handover_are_restored_as_they_were(site):
    site.company.archive("second")
    site.company.hand_over("office", "anna", "dora")
    site.roll_back()
    predicted = site.merge(check_mode=True)
    assert read_objects(site.path) == read_objects(site.backup)

    merged = site.merge()
    assert merged["restored"] == predicted["restored"] and merged["not_restored"] == merged["warnings"] == []
    assert read_objects(site.path) == read_objects(site.newer)
    assert site.company.recover(site.path, "second", ["dora", "ben"])
    assert not site.merge()["changed"]


def test_statements_of_an_abandoned_successor_are_named_and_the_rest_is_restored(site, people):
    people["anna"].hand_over(site.path, people["dora"])
    people["dora"].take_over(site.path, people["anna"])
    site.company.archive("second")
    site.roll_back()
    (takeover,) = site.run(copy=str(site.newer))["rejected"]

    merged = site.merge()
    assert list_named(merged) == {("takeover", "unknown_signer")} and takeover in merged["warnings"][0]
    assert merged["left"] == [] and site.read_staleness() is None
    assert read_objects(site.newer).keys() - read_objects(site.path).keys() == {takeover}

    site.company.replace("office", "anna", "dora")
    assert site.merge(recovery_groups=site.company.groups())["restored"] == [{"kind": "takeover", "count": 1}]


def test_a_statement_that_is_forged_for_a_known_agent_ends_the_trust_in_the_copy(site, people):
    people["anna"].hand_over(site.path, people["dora"])
    people["dora"].take_over(site.path, people["anna"])
    site.company.archive("second")
    with site.open() as vault:
        (signed_by_dora,) = vault.read(vault.list("approvals/takeover/")).values()
        known_agent = next(records.list_agents(records.iterate_all_valid(vault)))
        forged = paths.takeover(FIRST, known_agent.agent_id, 1)
        vault.create({forged: signed_by_dora})
    site.roll_back()

    merged = site.merge()
    assert forged in merged["rejected"] and ("record", "untrusted") in list_named(merged)
    assert forged not in read_objects(site.path) and site.read_staleness()


@pytest.mark.parametrize("is_trusted", [True, False])
def test_even_a_damaged_object_of_any_kind_is_restored_or_named(vaults, is_trusted):
    copy, vault = vaults
    values = {"<n>": "1", "<number>": "1", "<n8>": f"{1:08}", "<n12>": f"{1:012}", "<id or 0>": "0", "<id>": FIRST}
    values |= {f"<id{length}>": FIRST[:length] for length in (32, 40, 48)}
    names = {"signing/future/1", paths.host_state(FIRST, 3)}
    for kind in kinds.KINDS:
        name = kind.path
        for placeholder, value in values.items():
            name = name.replace(placeholder, value)
        names.add(name)
    copy.create(dict.fromkeys(names, b"damaged"))

    both = Comparison(copy, vault, is_trusted, {})
    plan = merge.plan(both)
    merge.restore(both, plan)
    named = set(itertools.chain.from_iterable(plan.omitted.values()))
    assert vault.exists(names) == names - named - {paths.event(1)}
    assert is_trusted or all(kinds.find(name).from_any_copy for name in vault.exists(names))


def test_a_revision_is_never_renumbered(site):
    key_id = site.company.archive("second")
    site.roll_back()
    site.run(accept_rollback="disk failure")
    site.company.archive("second")
    before = read_objects(site.path)

    merged = site.merge()
    assert list_named(merged) == {(kind, "collision") for kind in ("record", "sealed_key", "share")}
    assert paths.record(key_id, 1) in merged["warnings"][0] and "Keep the copy" in merged["warnings"][0]
    after = {name: content for name, content in read_objects(site.path).items() if "signing/token/" not in name}
    assert after.items() <= before.items() <= read_objects(site.path).items()
    assert not site.merge()["changed"]


def test_the_certificates_of_a_colliding_revision_are_noted(site):
    key_id = site.company.archive("second")
    site.roll_back()
    site.run(accept_rollback="disk failure")
    site.company.archive("second")
    with open_vault({"backend": "sqlite", "path": str(site.newer)}) as copy:
        (revision,) = records.read_valid(copy, [key_id])[key_id]
        certificate = certify(revision.public_key)
        records.add_many(copy, [replace(revision, certificates=(certificate,))])

    assert site.merge()["changed"] and not site.merge()["changed"]

    with open_vault({"backend": "sqlite", "path": str(site.path)}) as vault:
        assert [known.der for known in key_notes.read_certificates(vault, [key_id])] == [certificate]


def certify(public_key):
    name = x509.Name.from_rfc4514_string("CN=second")
    start = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=1)
    end = start + datetime.timedelta(days=90)
    builder = x509.CertificateBuilder(name, name, serialization.load_der_public_key(public_key), 1, start, end)
    return builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256()).public_bytes(
        serialization.Encoding.DER
    )


def test_a_key_that_the_vault_has_since_destroyed_does_not_come_back(site):
    site.company.replace("office", "anna", "dora")
    site.company.archive("first")
    site.roll_back()
    site.run(accept_rollback="disk failure")
    site.destroy(site.key_id)

    assert {("record", "destroyed"), ("sealed_key", "destroyed")} <= list_named(site.merge())
    assert not any(path.startswith((paths.SEALED_KEYS, paths.SHARES)) for path in read_objects(site.path))


def test_a_key_that_only_the_copy_knew_and_destroyed_stays_destroyed(site):
    key_id = site.company.archive("second")
    site.destroy(key_id)
    site.roll_back()
    merged = site.merge()
    assert merged["not_restored"] == merged["warnings"] == []
    assert site.company.read_status()["keys"][key_id]["obstacle"] == "destroyed"


def test_a_key_that_is_held_since_the_restore_keeps_its_usable_revision(site):
    site.company.hand_over("office", "anna", "dora")
    site.destroy(site.key_id)
    site.roll_back()
    site.company.controller.run("key_hold", keys=[site.key_id], reason="a lawsuit")
    assert {("record", "destroyed"), ("sealed_key", "revived")} <= list_named(site.merge())
    assert site.company.recover(site.path, "first", ["anna", "ben"])


def test_a_share_that_was_destroyed_before_the_restore_does_not_fail_a_proof(site):
    site.company.archive("second")
    site.company.hand_over("office", "anna", "dora")
    site.destroy(site.key_id)
    site.roll_back()
    site.merge()
    proof = site.company.people["dora"].prove(site.path)
    assert (proof["shares"], proof["opened"]) == (1, 1)


def test_a_handover_does_not_revive_a_revision_that_the_vault_has_retired(site):
    site.company.hand_over("office", "anna", "dora")
    site.roll_back()
    with site.open() as vault:
        vault.destroy(vault.list(paths.SHARES))
        retired_revisions.mark(vault, records.iterate_all_valid(vault), FIRST)
    assert ("record", "destroyed") in list_named(site.merge())
    assert not any(path.startswith((paths.SHARES, paths.HANDOVERS)) for path in read_objects(site.path))


def test_a_key_that_the_vault_has_since_registered_is_not_archived(site):
    key_id = site.company.archive("second")
    site.roll_back()
    with site.open() as vault:
        vault.create({paths.signing_key(key_id): b"any object counts"})
    assert ("sealed_key", "signing_key") in list_named(site.merge())
    assert paths.record(key_id, 1) not in read_objects(site.path)

    def report_theft(_problem):
        site.company.controller.run("key_compromise", key_ids=[key_id], reason="it was archived")

    problem_ends.check("copy-has-signing-keys", problem_ends.call(site.merge), "Run compromise", report_theft)


def test_a_merge_fails_until_a_destruction_is_repeated(site):
    decision_id = site.destroy(site.key_id)
    site.roll_back()
    assert f"decide again with the decision {decision_id}" in problem_ends.call(site.merge)({}).problems[-1].text

    def decide(_problem):
        site.company.controller.run("key_destruction", decision_id=decision_id)

    problem_ends.check("destruction-not-merged", problem_ends.call(site.merge), "repeat the decisions", decide)


def test_a_merge_of_an_older_copy_fails_until_the_newer_one_is_given(site):
    site.company.archive("second")
    site.roll_back()
    options = {"copy": str(site.backup), "accept_rollback": "disk failure", "check_mode": True}

    def use_newer(_problem):
        options.update(copy=str(site.newer), check_mode=False)

    problem_ends.check("incomplete-vault-copy", problem_ends.call(lambda: site.run(**options)), "newer copy", use_newer)


def test_a_merge_of_an_untrusted_copy_fails_until_the_operator_vouches_for_it(site):
    site.company.archive("second")
    site.roll_back()
    site.run(accept_rollback="disk failure")
    options = {"copy": str(site.newer)}

    run = problem_ends.call(lambda: site.run(**options))
    problem_ends.check(
        "merge-leaves-keys-out", run, "keyops_accept_rollback", lambda _problem: options.update(accept_rollback="found")
    )


def test_a_restored_registration_freezes_the_archive_of_its_key(site):
    site.company.archive("second")
    key = load_pem_private_key((site.company.scene.machine("first").folder / "mail.key").read_bytes(), None)
    with site.open() as vault:
        (revision,) = records.read_valid(vault, [site.key_id])[site.key_id]
        proof = signing_proof.require_proof(key, site.key_id)
        entry = signing_register.SigningKey(
            site.key_id, "signature", revision.algorithm, "web1", "/key", revision.created, revision.public_key, proof
        )
        signing_register.register(vault, [entry])
    site.roll_back()

    def report_theft(_problem):
        site.company.controller.run("key_compromise", key_ids=[site.key_id], reason="it was archived")

    site.merge()
    assert paths.freeze(site.key_id, 1) in read_objects(site.path) and not site.merge()["changed"]
    problem_ends.check("copy-has-signing-keys", problem_ends.call(site.merge), "since the copy shows", report_theft)


def test_diverged_journals_are_merged_entry_by_entry(vaults):
    copy, vault = vaults

    def write(target, **values):
        journal.update(target, paths.token_keys, FIRST, lambda _table: {name: {"v": values[name]} for name in values})

    write(copy, changed=0, removed=0, conflict=0, reverted=0)
    vault.create(copy.read([paths.token_keys(FIRST, 1)]))
    write(copy, changed=1, conflict=1, reverted=1, added=1)
    write(vault, changed=0, removed=0, conflict=2, reverted=2)
    write(vault, changed=0, removed=0, conflict=2, reverted=0, own=2)

    assert merge_trusted(copy, vault) == {"superseded"}
    entries = journal.read(vault, paths.token_keys, [FIRST])[FIRST].entries
    expected = {"changed": 1, "added": 1, "conflict": 2, "reverted": 0, "own": 2}
    assert {name: value["v"] for name, value in entries.items()} == expected


def test_diverged_locations_are_merged_key_by_key(vaults):
    copy, vault = vaults
    location_notes.record_changes(copy, "web1", {"/lost": FIRST, "/old": SECOND}, {})
    location_notes.record_changes(vault, "web1", {"/moved": SECOND, "/own": THIRD}, {})
    assert merge_trusted(copy, vault) == {"superseded"}
    assert location_notes.find_expected(vault, "web1") == {"/lost": FIRST, "/moved": SECOND, "/own": THIRD}


def test_no_key_is_expected_on_a_host_that_was_retired_since(vaults):
    copy, vault = vaults
    location_notes.record_changes(copy, "web1", {"/key": FIRST}, {})
    host_states.add(vault, "web1", host_states.RETIRED, "replaced")
    assert merge_trusted(copy, vault) == {"superseded"}
    assert location_notes.find_expected(vault, "web1") == {}


def test_diverged_series_keep_all_users_and_the_later_owner(vaults):
    copy, vault = vaults
    for target, content in ((copy, b"earlier"), (vault, b"later")):
        target.create({paths.token_user(FIRST, 1): content, paths.key_owner(FIRST, SECOND, 1): content})
    assert merge_trusted(copy, vault) == {"superseded"}
    appended = vault.read([paths.token_user(FIRST, 2), paths.key_owner(FIRST, SECOND, 2)])
    assert appended == {paths.token_user(FIRST, 2): b"earlier"}


def test_memory_does_not_grow_with_the_contents(vaults):
    copy, vault = vaults
    copy.create({paths.sealed_key(f"{number:064}"): bytes(20_000) for number in range(400)})
    tracemalloc.start()
    try:
        merge_trusted(copy, vault)
        _current, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert len(vault.list(paths.SEALED_KEYS)) == 400 and peak < 3_000_000


def test_a_merge_that_is_killed_after_any_write_is_completed_by_a_controller_without_state(site, tmp_path, monkeypatch):
    site.company.archive("second")
    site.destroy(site.company.archive("third"))
    site.company.hand_over("office", "anna", "dora")
    site.roll_back()
    for step in itertools.count(1):
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / f"state-{step}"))
        shutil.copy(site.backup, site.path)
        ending = run_until_step(site.merge, step, [(SqliteVault, "_create")])
        with site.open() as vault:
            for revision in records.iterate_all_valid(vault):
                assert records.list_intact(vault, [revision]) or vault.exists([paths.destroyed(revision.key_id)])
        site.merge()
        assert read_objects(site.path) == read_objects(site.newer)
        if not ending.was_killed:
            break
    assert step > 10


def test_accept_rollback_is_void_on_a_controller_that_misses_nothing(site, tmp_path, monkeypatch, reported):
    site.company.archive("second")
    site.roll_back()
    site.merge()  # an acceptance from before the copy was made
    shutil.copy(site.path, site.newer)
    with open_vault({"path": str(site.newer)}) as copy:
        bans.add(copy, {FIRST: ""}, "a rehearsal")

    refused = site.merge()
    assert list_named(refused) == {("ban", "untrusted")} and "XDG_STATE_HOME" in reported[-1].remedy.text
    assert not refused["changed"] and site.read_staleness() is None
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "empty"))
    assert site.merge()["restored"] == [{"kind": "ban", "count": 1}]


@pytest.mark.parametrize("accepts_first", [True, False])
def test_lost_bans_fail_the_status_until_they_are_restored_or_dismissed(site, accepts_first):
    site.company.archive("second")
    with site.open() as vault:
        bans.add(vault, {FIRST: "", SECOND: ""}, "stolen")
    site.roll_back()
    if accepts_first:
        site.run(accept_rollback="disk failure")
    site.run(copy=str(site.newer))
    site.run(accept_rollback="disk failure")

    with pytest.raises(OptionError, match="dismiss_bans"):
        site.run(dismiss_bans=[FIRST, THIRD])
    assert site.run(dismiss_bans=[FIRST], check_mode=True)["changed"] and FIRST in site.read_staleness()
    assert site.run(dismiss_bans=[FIRST])["changed"]
    assert not site.run(copy=str(site.newer), dismiss_bans=[FIRST])["changed"]
    assert FIRST not in site.read_staleness() and SECOND in site.read_staleness()

    assert list_named(site.merge()) == {("ban", "superseded")}
    assert site.read_staleness() is None and paths.ban(FIRST) not in read_objects(site.path)
