# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What each step of archiving refuses, writes and reports, for key files and an embedded vault."""

from __future__ import annotations

import shutil
from dataclasses import replace
from types import SimpleNamespace
from unittest import mock

import pytest
from cryptography.hazmat.primitives import serialization
from key_files.made_keys import create_key_and_certificate
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import ssh
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as protocol
from ansible_collections.keyops.lifecycle.plugins.modules.key_archive import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import hsm_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.managed_host import Placement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.sealer import Sealer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import archive_reading, archiving
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    destroyed_archives,
    location_notes,
    records,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    absences,
    bans,
    handover_notes,
    host_states,
    key_holders,
    key_notes,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, moved_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_archive

TOKEN_KEY = "pkcs11:token=hsm;object=mail"
THREE_APPROVALS = {"usages": {"key_agreement": {"minimum_threshold": 3}}}


@pytest.fixture
def host(scene):
    return scene.machine("mail1")


@pytest.fixture
def vault(scene):
    with open_vault({"path": str(scene.vault_path)}, False, True) as opened:
        yield opened


@pytest.fixture
def key_id(scene, host):
    """The ID of the host's key ``mail.key``, which is not archived yet."""
    return scene.generate(host)


@pytest.fixture
def archive(scene, monkeypatch, tmp_path):
    """Run key_archive for items or names of files. ``job`` has the attributes of the job that only roles set."""
    # An ordinary user cannot read the SSH files of this machine's other accounts, which would cause warnings.
    accounts = tmp_path / "passwd"
    accounts.touch()
    monkeypatch.setattr(ssh.SshPaths.__init__, "__defaults__", (str(accounts), str(tmp_path / "ssh"), ()))

    def run(host, *keys, job=None, **options):
        items = [{"key": str(host.folder / key)} if isinstance(key, str) else key for key in keys or ["mail.key"]]
        options = {"key_owner": host.name, "recovery_groups": scene.groups(), **options}
        with mock.patch.object(key_archive, "archive", lambda given: archiving.archive(replace(given, **job or {}))):
            return host.run("key_archive", keys=items, **options)

    return run


def describe_host(vault, **attributes):
    return ControllerTask({}, vault, False, "mail1", "tester", None, **attributes).describe_host()


def build_settings(groups, **group_options):
    """Return the options of the groups, with the defaults that validation would add."""
    agent_defaults = {"wrapping_certificate": None, "post_quantum_certificate": None}
    options = [
        {**group, "agents": [{**agent_defaults, **agent} for agent in group["agents"]], **group_options}
        for group in groups
    ]
    return {"recovery_groups": options, "minimum_threshold": 2, "vouched_certificates": []}


def read_agents(scene):
    groups, _recipients, _warnings = archiving.read_groups(build_settings(scene.groups()))
    return groups[0].agents


def read_absences(vault, agents):
    found = absences.read(vault, {agent.agent_id: agent.signing_certificate for agent in agents})
    return {agent.name: found[agent.agent_id].state for agent in agents if agent.agent_id in found}


def copy_key(source, host, name="mail.key"):
    shutil.copy(source, host.folder / name)


def add_signing_key(host, name="sign.key"):
    """Create a key that the vault does not know, with a certificate that shows that it signs."""
    create_key_and_certificate(host.folder / name, host.folder / "sign.pem", "sign", "EC:P-256", "digitalSignature")


def build_pattern(host):
    return {"key": str(host.folder), "match": "*.key", "usage": "key_agreement"}


def list_states(result):
    return [row["state"] for row in result["results"]]


def has_warning(result, text):
    return any(text in warning for warning in result["warnings"])


def get_last_event(vault):
    return event_log.verify(vault).events[-1]


def report_facts(host, **members):
    """Make the host report other facts about its first key."""

    def on_reply(step, rows, relay):
        if step == "facts":
            rows[0].update(members)
        return rows, relay

    host.on_reply = on_reply


def meanwhile(host, step, action):
    """Let another process act just before the host runs a step."""

    def on_relay(current_step, relay):
        if current_step == step:
            action()
        return relay

    host.on_relay = on_relay


def mark_as_migrated(vault):
    detail = moved_vault.format_migration_detail("sqlite /srv/new.db", vault.address, 1)
    describe_host(vault).log.write(moved_vault.ACTION, "success", detail=detail)


# --- before a key is generated ---


def test_keys_to_archive_need_a_vault(scene):
    with pytest.raises(errors.OptionError, match="there are keys to archive"):
        archiving.require_usable(describe_host(None), build_settings(scene.groups()))


def test_keys_to_archive_need_a_valid_list_of_vouched_certificates(scene, vault):
    settings = {**build_settings(scene.groups()), "vouched_certificates": ["*"]}
    with pytest.raises(errors.OptionError, match="entry 1 of keyops_vouched_certificates"):
        archiving.require_usable(describe_host(vault), settings)


def test_keys_to_archive_need_a_recovery_group(vault):
    with pytest.raises(errors.RecoveryGroupError):
        archiving.require_usable(
            describe_host(vault), {"recovery_groups": None, "minimum_threshold": 2, "vouched_certificates": []}
        )


def test_lost_agents_are_recorded_although_no_key_can_be_generated_without_them(scene, vault):
    with pytest.raises(errors.RecoveryGroupError, match="quorum"):
        archiving.require_usable(describe_host(vault), build_settings(scene.groups(), lost=["agent-1", "agent-2"]))
    assert read_absences(vault, read_agents(scene)) == {"agent-1": "lost", "agent-2": "lost"}


@pytest.mark.parametrize("rule", [{"minimum_threshold": 3}, {"post_quantum_layer": "required"}])
def test_the_policy_can_forbid_the_groups_for_a_usage(scene, vault, rule):
    host = describe_host(vault, policy={"usages": {"key_agreement": rule}})
    archiving.require_allowed_groups(host, build_settings(scene.groups()), "key_transport")
    with pytest.raises(errors.PolicyRefused):
        archiving.require_allowed_groups(host, build_settings(scene.groups()), "key_agreement")


# --- before the host is asked ---


@pytest.mark.parametrize(
    ("item", "options", "error"),
    [
        ({"format": "age", "certificate": "/etc/mail.pem"}, {}, errors.OptionError),
        ({"place": "luks:/dev/sda2"}, {}, errors.OptionError),
        ({"alias": "mail"}, {}, errors.OptionError),
        ({}, {"vouched_certificates": ["*"]}, errors.OptionError),
        ({"key_owner": "alice "}, {}, errors.OptionError),
        ({"usage": "key_agreement"}, {"policy": THREE_APPROVALS}, errors.PolicyRefused),
    ],
)
def test_invalid_items_are_refused_before_the_host_reads_a_key(scene, host, item, options, error):
    with pytest.raises(error):
        scene.archive(host, item=item, **options)
    assert host.calls == []


def test_a_retired_host_archives_nothing(archive, host, vault):
    host_states.add(vault, host.name, "retired", "sold")
    with pytest.raises(errors.HostRefused):
        archive(host)


def test_lost_agents_are_recorded_although_no_key_can_be_archived_without_them(scene, archive, host, vault):
    with pytest.raises(errors.RecoveryGroupError, match="quorum"):
        archive(host, recovery_groups=[{**scene.groups()[0], "lost": ["agent-1", "agent-2"]}])
    assert read_absences(vault, read_agents(scene)) == {"agent-1": "lost", "agent-2": "lost"}


def test_the_hosts_notes_are_fetched_together(archive, host, key_id):
    with mock.patch.object(archive_reading, "prefetching", wraps=archive_reading.prefetching) as prefetching:
        archive(host, check_mode=True)
    assert prefetching.fetch_host.call_count == 1


# --- the host's report ---


def test_the_policy_applies_to_the_usage_that_the_host_reports(archive, host, key_id):
    with pytest.raises(errors.PolicyRefused):
        archive(host, policy=THREE_APPROVALS)


def test_a_key_that_the_policy_keeps_out_of_the_archive_is_refused(archive, host, key_id):
    result = archive(host, policy={"usages": {"key_agreement": {"archive": "never"}}})
    assert result["error_class"] == "PolicyRefused"


def test_a_missing_key_is_an_error_outside_check_mode(archive, host):
    with pytest.raises(errors.KeyopsError, match=r"mail\.key"):
        archive(host)


@pytest.mark.parametrize(("kind", "is_matched"), [("encryption", False), ("signing", False), ("encryption", True)])
def test_an_agents_key_is_refused_whether_declared_or_matched(scene, archive, host, kind, is_matched):
    copy_key(scene.agents[0].folder / f"{kind}.key", host)
    item = build_pattern(host) if is_matched else {"key": str(host.folder / "mail.key")}
    with pytest.raises(errors.RecoveryGroupError, match=f"is the {kind} key"):
        archive(host, item)


@pytest.mark.parametrize("kind", ["wrapping", "post-quantum"])
def test_an_agents_optional_keys_are_refused_too(scene, kind):
    (group,), _recipients, _warnings = archiving.read_groups(build_settings(scene.groups()))
    agent, other = group.agents[:2]
    group = replace(group, agents=(replace(agent, wrapping_certificate=other.signing_certificate),))
    recipients = {agent.agent_id: SimpleNamespace(public_key=b"ML-KEM")}
    key_ids = {
        "wrapping": key_id_of_certificate(other.signing_certificate),
        "post-quantum": canonical.hash_bytes(b"ML-KEM"),
    }
    with pytest.raises(errors.RecoveryGroupError, match=f"is the {kind} key"):
        archiving.refuse_agent_keys([{"key": "/a.key", "key_id": key_ids[kind]}], (group,), recipients)


def test_a_pattern_leaves_out_the_keys_that_are_declared_elsewhere(scene, archive, host, key_id):
    scene.generate(host, "other.key")
    requests = []
    host.on_relay = lambda _step, relay: requests.append(relay) or relay
    reserved = str(host.folder / "other.key")
    result = archive(host, build_pattern(host), job={"placement": Placement(reserved_locations=[reserved])})
    assert [row["key_id"] for row in result["results"]] == [key_id]
    assert requests[0]["reserved"] == {reserved: ""}


@pytest.mark.parametrize(("on_refusal", "fails"), [("fail", True), ("skip", False)])
def test_a_refused_match_fails_the_task_if_asked(archive, host, on_refusal, fails):
    add_signing_key(host)
    assert bool(archive(host, build_pattern(host), on_refusal=on_refusal).get("failed")) == fails


def test_the_other_keys_are_archived_after_a_banned_key_was_deleted(scene, archive, host, vault, key_id):
    archive(host)
    bans.add(vault, {key_id: ""}, "stolen")
    (host.folder / "mail.key").unlink()
    other_id = scene.generate(host, "other.key")

    result = archive(host, "mail.key", "other.key")

    assert [(row["key_id"], row["state"]) for row in result["results"]] == [(other_id, "archived")]
    assert has_warning(result, "its banned key is gone") and not result.get("failed")


# --- the signing register ---


@pytest.fixture
def signing_file(scene, host):
    """The path and ID of a signing key with a passphrase, which was generated with another vault."""
    path = str(host.folder / "login.pem")
    item = {"key": path, "usage": "signature", "algorithm": "ec-p256", "passphrase": "correct horse battery"}
    other_vault = {"backend": "sqlite", "path": str(scene.folder / "other" / "vault.db")}
    key_id = host.run("private_key", keys=[item], vault=other_vault)["results"][0]["key_id"]
    options = {
        "other_keys": [{"key": path, "passphrase": item["passphrase"]}],
        "job": {"other_files": {path: item["passphrase"]}},
    }
    return SimpleNamespace(path=path, key_id=key_id, options=options)


def test_another_signing_key_is_registered_once_and_not_in_check_mode(archive, host, vault, key_id, signing_file):
    archive(host, check_mode=True, **signing_file.options)
    assert not signing_register.find_registered(vault, [signing_file.key_id])
    for _run in range(2):
        archive(host, **signing_file.options)
    assert signing_register.find_registered(vault, [signing_file.key_id])
    assert host.calls.count("prove") == 1


@pytest.fixture
def proving_items():
    """The items that the controller sends to the host for proofs."""
    items = []
    prove = Sealer.prove

    def record_items(sealer, request, sent_items):
        items.extend(sent_items)
        return prove(sealer, request, sent_items)

    with mock.patch.object(Sealer, "prove", record_items):
        yield items


def test_another_signing_key_is_registered_although_nothing_matches(archive, host, vault, signing_file, proving_items):
    archive(host, build_pattern(host), **signing_file.options)
    assert signing_register.find_registered(vault, [signing_file.key_id])
    assert [item["match"] for item in proving_items] == [None]
    assert proving_items[0].keys() >= ARGUMENT_SPEC["keys"]["options"].keys()


def test_another_signing_key_does_not_count_as_a_match(archive, host, key_id, signing_file, proving_items):
    archive(host, build_pattern(host), **signing_file.options)
    assert [item["_matched_by"] for item in proving_items] == [None]


def test_another_signing_key_does_not_get_the_format_of_an_archived_key(archive, host, signing_file, proving_items):
    identity = {"key": str(host.folder / "age.txt"), "format": "age"}
    host.run("private_key", keys=[{**identity, "usage": "key_agreement"}])
    archive(host, identity, **signing_file.options)
    assert [item["format"] for item in proving_items] == [None]


def test_another_signing_key_does_not_get_the_pin_of_an_archived_key(scene, host, key_id, signing_file, proving_items):
    """A file stands for the key on a token, so its item gets the PIN only after the host's report."""
    scene.archive(host)

    def archive_with_pin(job):
        job = replace(job, **signing_file.options["job"])
        request = protocol.FactsRequest(belongs=[], reserved={}, other_files=list(job.other_files))
        facts = job.call(protocol.FACTS, request)
        return archiving.archive(replace(job, items=[{**job.items[0], "pin": "123456"}]), facts)

    with mock.patch.object(key_archive, "archive", archive_with_pin):
        scene.archive(host, other_keys=signing_file.options["other_keys"])
    assert [item["pin"] for item in proving_items] == [None]


def test_a_refused_signing_key_stops_the_task_and_is_logged_and_registered(archive, host, vault, key_id):
    add_signing_key(host)
    result = archive(host, "mail.key", "sign.key")
    assert list_states(result) == ["not archived", "refused"]
    assert signing_register.find_registered(vault, [result["results"][1]["key_id"]])
    assert "refused" in [event.outcome for event in event_log.verify(vault).events]


@pytest.mark.parametrize("is_import", [False, True])
def test_a_skipped_key_causes_a_warning_unless_the_caller_reports_it(scene, archive, host, is_import):
    signing_id = scene.generate(host, usage="signature")
    result = archive(host, on_refusal="skip", job={"owners": {signing_id: "alice"} if is_import else None})
    assert has_warning(result, "were refused") != is_import


def test_a_key_that_is_registered_while_it_is_sealed_raises_an_alarm(archive, host, vault, key_id):
    private_key = serialization.load_pem_private_key((host.folder / "mail.key").read_bytes(), None)
    entry = story.build_signing_entry(private_key, algorithm="ec-p256")
    meanwhile(host, "seal", lambda: signing_register.register(vault, [entry]))
    with pytest.raises(errors.SigningRegisterRefused):
        archive(host)


def test_a_refused_predecessor_without_an_alarm_stays_out_of_the_log(scene, archive, host, vault, key_id):
    old_id = scene.generate(host, "old.key", "signature")
    (host.folder / "old.key").rename(host.folder / f"mail.key.{old_id[:16]}")
    assert has_warning(archive(host, predecessors=True), "this old key is not archived")
    assert "refused" not in [event.outcome for event in event_log.verify(vault).events]


# --- the vault's facts ---


def test_a_moved_key_with_the_receipt_of_another_vault_is_refused(scene, archive, host, key_id):
    archive(host)
    (host.folder / "mail.key").rename(host.folder / "moved.key")
    with pytest.raises(errors.WrongVault):
        archive(host, "moved.key", vault={"backend": "sqlite", "path": str(scene.folder / "other" / "vault.db")})


def replace_first_agent(scene):
    scene.agents[0] = story.make_agent(scene.folder / "agents", "agent-4", "EC:P-256")


def test_an_agent_whom_only_the_records_name_is_recorded_as_having_left(scene, archive, host, vault, key_id):
    archive(host)
    agents = read_agents(scene)
    replace_first_agent(scene)
    archive(host)
    assert read_absences(vault, agents) == {"agent-1": "left"}


@pytest.mark.parametrize(("lost", "state"), [([], "archived"), (["agent-2"], "refused")])
def test_a_declined_handover_refuses_only_an_unrecoverable_key(
    scene, archive, host, vault, key_id, lost, state, reported
):
    archive(host)
    replace_first_agent(scene)
    (new_id,) = [agent.agent_id for agent in read_agents(scene) if agent.name == "agent-4"]
    handover_notes.add(vault, new_id, handover_notes.HandoverState("declined", "wrong code"))
    result = archive(host, recovery_groups=[{**scene.groups()[0], "lost": lost}])
    assert list_states(result) == [state]
    assert any(message.id == "handover-declined" and "wrong code" in message.cause for message in reported)


def test_an_invalid_record_causes_a_warning_that_the_event_repeats(archive, host, vault, key_id):
    vault.create({paths.record(key_id, 1): b"damaged"})
    (warning,) = archive(host)["warnings"]
    assert warning[:50] in get_last_event(vault).detail


def test_a_key_does_not_pass_to_another_person(archive, host, key_id):
    archive(host, key_owner="alice")
    assert not archive(host, key_owner="bob")["changed"]


def test_a_key_whose_approved_destruction_has_begun_is_not_archived_again(scene, archive, host, vault, key_id):
    archive(host)
    destroyed_archives.mark(vault, [key_id], "d" * 64)
    replace_first_agent(scene)
    with mock.patch.object(archive_reading, "find_approved_for_destruction", return_value=[key_id]):
        assert archive(host)["error_class"] == "DestroyedRefused"


# --- writing ---


def test_a_key_is_archived_once_and_then_expected_at_its_location(archive, host, vault, key_id):
    assert archive(host, check_mode=True)["changed"]
    assert not vault.list("records/")
    result = archive(host)
    assert (result["results"][0]["record"], result["warnings"]) == (1, [])
    assert "recipients" not in result
    assert host.calls[-2:] == ["seal", "receipt"]
    assert get_last_event(vault).detail == ""
    assert list(location_notes.find_expected(vault, host.name).values()) == [key_id]
    assert not archive(host)["changed"]


def test_only_a_task_with_an_age_identity_returns_recipients(archive, host, key_id):
    identity = {"key": str(host.folder / "age.txt"), "format": "age"}
    host.run("private_key", keys=[{**identity, "usage": "key_agreement"}])
    assert list(archive(host, "mail.key", identity)["recipients"]) == [identity["key"]]


def test_a_migrated_vault_gets_no_sealed_key(archive, host, vault, key_id):
    mark_as_migrated(vault)
    with pytest.raises(errors.VaultMoved):
        archive(host)
    assert not vault.list("sealed/")


def test_a_migration_while_the_key_is_sealed_fails_the_task(archive, host, vault, key_id):
    meanwhile(host, "seal", lambda: mark_as_migrated(vault))
    with pytest.raises(errors.VaultMoved):
        archive(host)


def certify(host):
    usage = ("-addext", "keyUsage=critical,keyAgreement", "-addext", "basicConstraints=CA:FALSE")
    files = ("-key", host.folder / "mail.key", "-out", host.folder / "mail.pem")
    host_side.openssl("req", "-x509", "-subj", "/CN=mail", *files, *usage)


def test_a_new_certificate_needs_only_a_record(archive, host, key_id):
    archive(host)
    certify(host)
    host.calls.clear()
    assert archive(host)["results"][0]["record"] == 2
    assert host.calls == ["facts"]


@pytest.fixture
def clone(scene, archive, host, key_id):
    """Another host with the archived key and its receipt."""
    archive(host, key_owner="alice")
    shutil.copytree(host.folder, scene.folder / "clone")
    return scene.machine("clone")


@pytest.fixture
def sharer(scene, host, key_id):
    """A host without a receipt that reports the archived key as one on a shared token, which does not release it."""
    scene.archive(host, item={"place": TOKEN_KEY})
    other = scene.machine("mail2")
    copy_key(host.folder / "mail.key", other)
    report_facts(other, key=TOKEN_KEY, refusal={"class": "NotWrappable", "message": "it stays inside"})
    shared_keys = hsm_keys.read_items([{"key": TOKEN_KEY, "shared_hsm": "hsm"}])
    describe = ControllerTask.describe_host

    def describe_sharer(task):
        return replace(describe(task), read_shared_keys=lambda _name: shared_keys)

    with mock.patch.object(ControllerTask, "describe_host", describe_sharer):
        yield other


def test_a_sharer_proves_possession_to_join_the_archive(archive, sharer, vault, key_id):
    assert archive(sharer)["results"][0]["record"] == 2
    assert sharer.calls == ["facts", "seal", "receipt"]
    assert [revision.host for revision in records.read_valid(vault, [key_id])[key_id]] == ["mail1", "mail2"]
    assert len(vault.list("sealed/")) == 1


def test_a_sharer_without_the_right_answer_does_not_join_the_archive(archive, sharer):
    report = sharer.on_reply
    sharer.on_reply = lambda step, rows, relay: (rows, {"answers": {}}) if step == "seal" else report(step, rows, relay)
    with pytest.raises(errors.PossessionNotProven):
        archive(sharer)


# --- locations ---


def test_a_clone_is_noted_as_a_holder_of_the_key(archive, clone, vault, key_id):
    assert not archive(clone, key_owner="alice")["changed"]
    assert vault.exists([paths.key_holder(key_id, 1)])


def test_the_inventory_is_indexed_only_by_a_run_that_archives(archive, host, key_id):
    with mock.patch.object(key_holders, "index_hosts", wraps=key_holders.index_hosts) as index_hosts:
        archive(host)
        assert index_hosts.call_count == 1
        host.hosts = ["mail1", "mail2"]
        archive(host)
        assert index_hosts.call_count == 1


def test_a_key_on_a_token_is_recorded_for_its_user_and_a_former_name_causes_a_warning(archive, clone, vault, key_id):
    token_users.record(vault, "former", {TOKEN_KEY: key_id})
    report_facts(clone, key=TOKEN_KEY)
    assert has_warning(archive(clone, key_owner="alice"), "The inventory lacks former")
    assert token_users.read_users(vault, [key_id])[key_id] == {"former", "clone"}


@pytest.mark.parametrize(("case", "warns"), [("first key", True), ("later key", False), ("import", False)])
def test_only_a_hosts_first_key_warns_of_a_former_host_of_its_owner(scene, archive, host, key_id, case, warns):
    archive(host, job={"owners": {key_id: "alice"}})  # an import leaves no run note about former hosts
    successor = replace(host, name="mail2")
    shutil.rmtree(host.folder / "state")
    (host.folder / "mail.key").unlink()
    new_id = scene.generate(successor)
    if case == "later key":
        scene.generate(successor, "first.key")
        archive(successor, "first.key")
    result = archive(successor, key_owner="alice", job={"owners": {new_id: "alice"} if case == "import" else None})
    assert has_warning(result, "mail1") == warns


def test_a_former_key_that_is_back_does_not_hide_the_loss_of_its_successor(scene, archive, host, vault, key_id):
    location = host.folder / "mail.key"
    archive(host)
    new_id = scene.generate(host, "new.key")
    location.rename(host.folder / "backup")
    (host.folder / "new.key").rename(location)
    archive(host)
    key_notes.add_replacements(vault, host.name, [{"key": str(location), "old_key_id": key_id, "key_id": new_id}])
    (host.folder / "backup").rename(location)

    assert has_warning(archive(host), "is back there")
    assert list(location_notes.find_expected(vault, host.name).values()) == [new_id]


def test_an_overwritten_key_is_a_problem_in_each_run(scene, archive, host, key_id, reported):
    archive(host)
    scene.generate(host, "new.key")
    (host.folder / "new.key").rename(host.folder / "mail.key")
    archive(host)
    archive(host)
    assert [message.key_id for message in reported if message.id == "archived-key-overwritten"] == [key_id] * 2


def test_a_run_that_is_cut_off_has_recorded_the_locations_of_its_stored_matches(scene, archive, host, vault):
    key_ids = [scene.generate(host, name) for name in ("a.key", "b.key")]

    def cut_off_after_the_first_key():
        if records.read_valid(vault, key_ids)[key_ids[0]]:
            raise errors.FileError("cut off")

    meanwhile(host, "seal", cut_off_after_the_first_key)
    with mock.patch.object(archiving, "CHUNK", 1), pytest.raises(errors.FileError, match="cut off"):
        archive(host, build_pattern(host))
    assert list(location_notes.find_expected(vault, host.name).values()) == key_ids[:1]
