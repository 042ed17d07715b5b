# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What private_key asks of a host, and what it records and reports; with scripted replies and a vault in memory."""

from __future__ import annotations

import base64
import datetime
import hashlib
from dataclasses import asdict
from unittest import mock

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors, messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import removal_evidence
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_removal import Removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import hsm_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.managed_host import ManagedHost, Placement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import generation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations.undeclared_roots import (
    DeclaredRoots,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.removal import derived_removals, removal_check
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.removal.derived_removals import DerivedRemoval
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    holdings,
    location_notes,
    overwrites,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    bans,
    host_states,
    key_notes,
    observed_keys,
    shared_key_hosts,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log.task_log import TaskLog
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

FILE = "/keys/www.key"
OTHER_FILE = "/keys/mail.key"
TOKEN = "pkcs11:token=t;object=www"
OTHER_TOKEN = "pkcs11:token=t;object=mail"
KEY_ID = "a" * 64
OTHER_ID = "b" * 64
IDENTITY = f"/keys/age.txt#age-{KEY_ID[:16]}"
POLICY = {"all_usages": {"algorithms": ["ec-p256"]}}


def build_item(key=FILE, **options):
    unset = ("format", "mode", "owner", "group", "certificate", "passphrase", "shared_hsm", "usage", "algorithm")
    disabled = ("destroy_unarchived", "certificate_authority")
    defaults = {"key": key, "state": "present", "regenerate": "full_idempotence", "lost": "fail"}
    return {**dict.fromkeys(unset), **dict.fromkeys(disabled, False), **defaults, **options}


def build_row(key=FILE, action="kept", key_id=KEY_ID, **facts):
    state = "absent" if action == "removed" else "present"
    row = {"key": key, "action": action, "state": state, "changed": action not in ("kept", "lost")}
    row.update(key_id=None if action == "lost" else key_id, algorithm="ec-p256", usage=None, public_key=None)
    return {**row, "mode": "0600", "owner": "root", "group": "root", "encrypted": False, **facts}


def build_reply(*rows, **relay):
    return HostReply(any(row["changed"] for row in rows), list(rows), relay or None, {})


def build_removal(key=FILE, reason="it decrypts"):
    return asdict(Removal(key, KEY_ID, reason, OTHER_ID, is_signing_key=False, is_waived=False))


class SigningKey:
    """A new key with its proof of possession and a root certificate."""

    def __init__(self):
        key = ec.generate_private_key(ec.SECP256R1())
        public_key = key.public_key()
        self.der = public_key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        self.pem = public_key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
        self.id = hashlib.sha256(self.der).hexdigest()
        self.proofs = {self.id: base64.b64encode(signing_proof.require_proof(key, self.id)).decode()}

        name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "root")])
        now = datetime.datetime.now(datetime.UTC)
        builder = x509.CertificateBuilder(name, name, public_key, 1, now, now + datetime.timedelta(days=1))
        builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        self.certificates = [base64.b64encode(builder.sign(key, hashes.SHA256()).public_bytes(Encoding.DER)).decode()]

    def build_row(self, key=FILE, action="kept", usage="signature"):
        return build_row(key, action, self.id, usage=usage, public_key=self.pem)


class Site:
    """The hosts web1 and web2, and their vault. A host must be called exactly once for each scripted reply."""

    def __init__(self):
        self.vault = MemoryVault()
        self.shared_keys = {"web1": set(), "web2": set()}
        self.issuers = []
        self.policy = None
        self.check_mode = False

    def run(self, items, *replies, name="web1", placement=None, **job_options):
        self.replies = list(replies)
        self.requests = []
        host = ManagedHost(
            name=name,
            all_names=["web1", "web2"],
            connection=self,
            vault=self.vault,
            log=TaskLog(self.vault, "ops", name, None, self.check_mode),
            policy=self.policy,
            check_mode=self.check_mode,
            inventory=(),
            playbook_dir="/",
            lockstep=False,
            read_shared_keys=lambda host_name: self.shared_keys[host_name],
            read_inventory_groups=lambda _has_no_others: [],
            is_issuer=self.issuers.__contains__,
            show=pytest.fail,
        )
        outcome = generation.generate(generation.Generation(host, items, [], placement or Placement(), **job_options))
        assert not self.replies
        return outcome

    def call(self, _step, relay, _predicting, keys):
        self.requests.append(relay)
        return self.replies.pop(0)

    def expect(self, keys):
        location_notes.record_changes(self.vault, "web1", keys, {})

    def read_expected(self):
        return dict(location_notes.find_expected(self.vault, "web1"))

    def read_events(self):
        return [(event.action, event.outcome, list(event.keys)) for event in event_log.verify(self.vault).events]

    def read_token_keys(self):
        return holdings.find_token_keys(self.vault, "web1").current

    def share(self):
        """Have web2 provision a key on a shared HSM, and return the item."""
        item = build_item(TOKEN, shared_hsm="hsm")
        self.shared_keys["web2"] = hsm_keys.read_items([item])
        self.run([item], build_reply(build_row(TOKEN)), name="web2")
        return item

    def rotate(self, location, former_id):
        key_notes.add_replacements(self.vault, "web1", [{"key": location, "old_key_id": former_id, "key_id": OTHER_ID}])


@pytest.fixture
def site():
    return Site()


@pytest.fixture(scope="module")
def signer():
    return SigningKey()


# Before the host is called


def test_a_shared_hsm_requires_a_vault(site):
    site.vault = None
    with pytest.raises(errors.OptionError, match="shared_hsm"):
        site.run([build_item(TOKEN, shared_hsm="hsm")])


def test_an_age_identity_is_not_on_a_token(site):
    with pytest.raises(errors.OptionError, match="age identity"):
        site.run([build_item(TOKEN, format="age")])


def test_the_controller_needs_post_quantum_support_only_to_verify_a_proof(site, monkeypatch):
    monkeypatch.setattr(generation.post_quantum, "MINIMUM_VERSION", 10_000)
    item = build_item(algorithm="ml-dsa-65")
    with pytest.raises(errors.AlgorithmUnavailable, match=FILE):
        site.run([item])

    assert site.run([{**item, "state": "absent"}], build_reply(build_row(action="removed"))).changed
    site.vault = None
    assert site.run([item], build_reply(build_row(action="created"))).changed


def test_a_read_only_vault_suffices_only_for_check_mode(site):
    site.vault.require_writable = mock.Mock(side_effect=errors.VaultForbidden("read-only"))
    with pytest.raises(errors.VaultForbidden):
        site.run([build_item()])

    site.check_mode = True
    assert site.run([build_item()], build_reply(build_row(action="created"))).changed


def test_absent_agents_are_recorded(site):
    with mock.patch.object(generation.absence_recording, "record_absent") as record_absent:
        site.run([build_item()], build_reply(build_row()))

    record_absent.assert_called_once_with(site.vault, [])


def test_a_retired_host_may_only_remove_keys(site):
    host_states.add(site.vault, "web1", host_states.RETIRED, "a test")
    absent = build_item(state="absent")
    with pytest.raises(errors.HostRefused):
        site.run([absent, build_item(OTHER_FILE)])

    assert site.run([absent], build_reply(build_row(action="removed"))).changed


# The requests

DERIVED = {FILE: DerivedRemoval(KEY_ID, ()), "/keys/of-another-task.key": DerivedRemoval(OTHER_ID, ())}
JOB_OPTIONS = {
    "placement": Placement(other_locations=[OTHER_TOKEN]),
    "presealing": {"recovery_groups": [], "owners": {}},
    "to_archive": {TOKEN: []},
    "to_split": [FILE],
    "derived": DERIVED,
}
IN_EVERY_REQUEST = {
    "others": [OTHER_TOKEN],
    "presealing": {"recovery_groups": [], "owners": {}},
    "checked": derived_removals.encode({FILE: DERIVED[FILE]}),
}


def test_without_a_vault_a_plain_task_sends_no_relay(site):
    site.vault = None
    site.run([build_item()], build_reply(build_row()), placement=Placement(corrections={FILE: OTHER_ID}))

    assert site.requests == [None]


def test_the_options_of_the_job_reach_the_host(site):
    site.vault = None
    site.policy = POLICY
    site.run([build_item()], build_reply(build_row()), **JOB_OPTIONS)

    assert site.requests == [{"announce": True, "to_archive": {TOKEN: []}, "to_split": [FILE], **IN_EVERY_REQUEST}]


def test_the_host_learns_which_files_are_archived(site):
    site.vault = None
    site.run([build_item()], build_reply(build_row()), to_split=[FILE], archived_files={FILE: True})

    assert site.requests == [{"to_split": [FILE], "archived_files": {FILE: True}}]


@pytest.mark.parametrize(("lost", "overwritten"), [("fail", [OTHER_ID]), ("replace", [])])
def test_lost_replace_gives_up_an_overwritten_key(site, lost, overwritten):
    location_notes.record_changes(site.vault, "web1", {FILE: OTHER_ID}, {})
    location_notes.record_changes(site.vault, "web1", {FILE: KEY_ID}, {FILE: OTHER_ID})
    site.run([build_item(lost=lost)], build_reply(build_row()))

    found = overwrites.find(site.vault, {"web1": {FILE: KEY_ID}})["web1"]
    assert [key.former_id for key in found] == overwritten


def test_keys_that_the_caller_has_found_lost_are_expected(site):
    site.run([build_item()], build_reply(build_row()), placement=Placement(corrections={FILE: KEY_ID}))

    assert site.requests == [{"belongs": [FILE], "locate": True}]


def test_namesakes_are_searched_once_and_count_as_other_locations(site):
    namesake = "pkcs11:token=t;serial=2;object=www"
    final = build_reply(build_row(), build_row(TOKEN, key_id=OTHER_ID), namesakes=[namesake])
    site.run([build_item(), build_item(TOKEN)], build_reply(namesakes=[namesake]), final)

    common = {"belongs": [], "locate": True, "unshared": []}
    assert site.requests == [{**common, "find_namesakes": True}, {**common, "others": [namesake]}]


def test_a_receipt_without_a_location_makes_a_missing_key_lost(site):
    replies = build_reply(unlocated={KEY_ID: "key_transport"}), build_reply(build_row(action="lost"))
    outcome = site.run([build_item(usage="key_transport")], *replies, to_split=[FILE])

    assert site.requests[1] == {"belongs": [FILE], "to_split": [FILE]}
    assert outcome.lost_keys == {FILE: KEY_ID}


@pytest.mark.parametrize(
    "relay",
    [
        {"namesakes": TOKEN},
        {"namesakes": [TOKEN, 1]},
        {"on_tokens": [TOKEN]},
        {"on_tokens": {OTHER_TOKEN: KEY_ID}},
        {"on_tokens": {TOKEN: KEY_ID}, "irreplaceable": TOKEN},
        {"unconfirmed": [{"key": TOKEN}]},
        {"unconfirmed": [{**build_removal(), "key_id": "short"}]},
        {"unconfirmed": [build_removal(reason=None)]},
    ],
)
def test_a_malformed_reply_is_discarded(site, relay):
    with pytest.raises(errors.FormatError, match="reply is malformed"):
        site.run([build_item(TOKEN)], build_reply(**relay))


# Predictions


@pytest.mark.parametrize("action", ["created", "replaced"])
def test_no_key_is_generated_that_could_not_be_archived(site, action):
    prediction = build_reply(build_row(OTHER_FILE), build_row(action=action))
    with pytest.raises(errors.PostQuantumLayerRefused, match="no layer"):
        site.run(
            [build_item(OTHER_FILE), build_item()],
            prediction,
            refusals={FILE: errors.PostQuantumLayerRefused("no layer")},
        )

    assert site.requests[0]["announce"] is True
    assert site.read_events() == [("provision", "refused", [])]


def test_an_existing_key_that_cannot_be_archived_blocks_no_other_key(site):
    reply = build_reply(build_row(OTHER_FILE, "created", OTHER_ID), build_row())

    assert site.run(
        [build_item(OTHER_FILE), build_item()],
        reply,
        reply,
        refusals={FILE: errors.PostQuantumLayerRefused("no layer")},
    ).changed


def test_the_policy_needs_no_prediction_if_the_options_decide(site):
    site.policy = POLICY
    site.run([build_item(algorithm="ec-p256")], build_reply(build_row()))
    assert "announce" not in site.requests[0]

    with pytest.raises(errors.PolicyRefused):
        site.run([build_item(OTHER_FILE, algorithm="ec-p384")])


def test_a_predicted_key_is_generated_only_if_the_policy_allows_it(site):
    site.policy = POLICY
    with pytest.raises(errors.PolicyRefused):
        site.run([build_item()], build_reply(build_row(action="created", algorithm="ec-p384"), announced=True))

    row = build_row(action="created")
    site.run([build_item()], build_reply(row, announced=True), build_reply(row))
    assert [request.get("announce") for request in site.requests] == [True, None]


def test_a_lost_key_is_reported_as_lost_although_the_policy_forbids_it(site):
    site.policy = POLICY
    site.expect({FILE: KEY_ID})
    outcome = site.run([build_item(algorithm="ec-p384")], build_reply(build_row(action="lost")))

    assert site.requests[0]["announce"] is True
    assert outcome.lost_keys == {FILE: KEY_ID}


@pytest.mark.parametrize(("action", "belongs"), [("created", [FILE]), ("kept", [])])
def test_a_root_is_lost_if_its_item_has_moved_without_it(site, signer, action, belongs):
    row = signer.build_row(usage="certificate_signing")
    site.run([build_item()], build_reply(row, proofs=signer.proofs, certificates=signer.certificates), name="web2")

    site.check_mode = True
    reply = build_reply(build_row(action=action), build_row(OTHER_FILE, "created", OTHER_ID))
    roots = DeclaredRoots({FILE: "CN=root"}, lambda _host, _location: False)
    site.run([build_item(), build_item(OTHER_FILE)], reply, reply, roots=roots)

    assert site.requests[0]["announce"] is True
    assert site.requests[1]["belongs"] == belongs


def test_without_a_vault_no_root_is_searched(site):
    site.vault = None
    site.run([build_item()], build_reply(build_row()), roots=DeclaredRoots({FILE: "CN=root"}, pytest.fail))

    assert site.requests == [None]


# Removals


def test_a_decryption_key_without_an_archive_is_not_removed(site):
    with pytest.raises(errors.NotArchivedRefused):
        site.run([build_item(state="absent")], build_reply(unconfirmed=[build_removal()]))


def test_a_confirmation_has_the_archives_and_the_options_of_the_job(site, monkeypatch):
    archives = [removal_evidence.RecoverableArchive(KEY_ID, OTHER_ID, ("agent",))]
    monkeypatch.setattr(removal_check, "confirm", lambda *_arguments: archives)
    replies = build_reply(unconfirmed=[build_removal()]), build_reply(build_row(action="removed"))
    site.run([build_item(state="absent")], *replies, **JOB_OPTIONS)

    confirmed = removal_evidence.encode(archives)
    assert site.requests[1] == {"belongs": [], "unshared": [], "confirmed": confirmed, **IN_EVERY_REQUEST}


def remove_from_token(site, item=None, relay=None, **options):
    """Remove the key at TOKEN, and return whether the host may destroy it."""
    question = build_reply(on_tokens={TOKEN: KEY_ID}, **(relay or {}))
    items = [{**(item or build_item(TOKEN)), "state": "absent"}]
    with messages.hold() as reported:
        site.run(items, question, build_reply(build_row(TOKEN)), **options)
    is_destroyed = site.requests[1]["unshared"] == [KEY_ID]
    assert is_destroyed != any(message.id == "shared-token-key-kept" for message in reported)
    return is_destroyed


@pytest.mark.parametrize("check_mode", [False, True])
def test_only_the_last_user_destroys_a_key_on_a_token(site, check_mode):
    for name in ("web1", "web2"):
        token_users.record(site.vault, name, {TOKEN: KEY_ID})
    site.check_mode = check_mode
    items = [build_item(TOKEN, state="absent")]
    question = build_reply(on_tokens={TOKEN: KEY_ID}, unconfirmed=[build_removal(TOKEN)])

    site.run(items, question, build_reply())

    assert site.requests[1]["unshared"] == []
    assert site.read_token_keys() == {TOKEN: KEY_ID if check_mode else ""}
    assert remove_from_token(site, name="web2")


def test_a_key_that_another_host_uses_is_not_replaced(site):
    site.share()
    with pytest.raises(errors.RotationRefused, match="in use on web2"):
        site.run([build_item(TOKEN)], build_reply(on_tokens={TOKEN: KEY_ID}))


def test_no_key_on_a_token_is_removed_after_a_rollback_of_the_vault(site, monkeypatch):
    monkeypatch.setattr(known_heads, "require_current", mock.Mock(side_effect=errors.VaultRolledBack("rolled back")))
    with pytest.raises(errors.VaultRolledBack):
        remove_from_token(site)


@pytest.mark.parametrize(
    ("irreplaceable", "issuers", "options", "is_destroyed"),
    [
        ([], [], {}, True),
        ([TOKEN], [], {}, False),
        ([], [TOKEN], {}, False),
        ([TOKEN], [], {"retiring": ["web1"]}, True),
        ([TOKEN], [], {"derived": {TOKEN: DerivedRemoval(KEY_ID, (removal_evidence.ReportedTheft(KEY_ID),))}}, True),
        ([TOKEN], [], {"derived": {TOKEN: DerivedRemoval(KEY_ID, ())}}, False),
    ],
)
def test_a_ban_alone_costs_no_other_host_an_irreplaceable_key(site, irreplaceable, issuers, options, is_destroyed):
    item = site.share()
    bans.add(site.vault, {KEY_ID: ""}, "stolen")
    site.issuers = issuers

    assert remove_from_token(site, item, {"irreplaceable": irreplaceable}, **options) == is_destroyed


@pytest.mark.parametrize(
    ("key", "state", "is_waived", "check_mode", "is_released"),
    [
        (IDENTITY, "absent", True, False, True),
        (IDENTITY, "absent", True, True, False),
        (IDENTITY, "absent", False, False, False),
        (IDENTITY, "present", True, False, False),
        (FILE, "absent", True, False, False),
    ],
)
def test_an_age_identity_is_no_longer_expected_before_it_is_removed(
    site, key, state, is_waived, check_mode, is_released
):
    site.expect({key: KEY_ID})
    site.check_mode = check_mode
    site.call = mock.Mock(side_effect=KeyboardInterrupt)
    with pytest.raises(KeyboardInterrupt):
        site.run([build_item(key, state=state, destroy_unarchived=is_waived)])

    assert site.read_expected() == ({} if is_released else {key: KEY_ID})


def test_a_credential_that_may_not_release_an_identity_does_not_remove_it(site, monkeypatch):
    site.expect({IDENTITY: KEY_ID})
    monkeypatch.setattr(location_notes, "record_changes", mock.Mock(side_effect=errors.VaultForbidden("denied")))
    site.call = mock.Mock()
    with pytest.raises(errors.VaultForbidden):
        site.run([build_item(IDENTITY, state="absent", destroy_unarchived=True)])

    site.call.assert_not_called()


def test_all_removed_keys_are_no_longer_expected(site):
    site.expect({IDENTITY: KEY_ID, FILE: OTHER_ID})
    items = [build_item(key, state="absent", destroy_unarchived=True) for key in (IDENTITY, FILE)]
    site.run(items, build_reply(build_row(IDENTITY, "removed"), build_row(FILE, "removed", OTHER_ID)))

    assert site.read_expected() == {}


# What is recorded


@pytest.mark.parametrize(
    ("row", "expected", "entry"),
    [
        (build_row(action="created"), {}, (KEY_ID, f"created: {FILE}")),
        (
            build_row(action="created"),
            {FILE: OTHER_ID},
            (KEY_ID, f"created: {FILE} in place of the lost key {OTHER_ID}"),
        ),
        (build_row(action="replaced"), {FILE: OTHER_ID}, (KEY_ID, f"replaced: {FILE}")),
        (build_row(action="removed", key_id=None), {FILE: OTHER_ID}, ("", f"removed: {FILE}")),
    ],
)
def test_one_event_lists_the_changed_keys(site, row, expected, entry):
    site.expect(expected)
    site.run([build_item(), build_item(OTHER_FILE)], build_reply(row, build_row(OTHER_FILE, key_id="c" * 64)))

    assert site.read_events() == [("provision", "success", [entry])]
    assert site.read_expected() == {}


def test_check_mode_writes_nothing(site, signer):
    site.expect({OTHER_FILE: OTHER_ID})  # otherwise the first read tries to store the index of locations
    site.check_mode = True
    site.vault.create = mock.Mock()
    reply = build_reply(signer.build_row(TOKEN, "created"), proofs=signer.proofs, certificates=signer.certificates)

    assert site.run([build_item(TOKEN)], reply).changed
    site.vault.create.assert_not_called()


def test_only_removed_keys_are_no_longer_observed(site):
    observed = {FILE: observed_keys.ObservedKey(), OTHER_FILE: observed_keys.ObservedKey()}
    observed_keys.update(site.vault, "web1", lambda keys: keys.update(observed))
    reply = build_reply(build_row(action="removed"), build_row(OTHER_FILE, key_id=OTHER_ID))
    site.run([build_item(state="absent"), build_item(OTHER_FILE)], reply)

    assert list(observed_keys.read_all(site.vault, ["web1"])["web1"]) == [OTHER_FILE]


def test_the_journal_follows_the_keys_of_the_task_on_tokens(site):
    site.run([build_item(TOKEN)], build_reply(build_row(TOKEN), build_row(OTHER_TOKEN, key_id=OTHER_ID)))
    assert site.read_token_keys() == {TOKEN: KEY_ID}
    assert site.read_events() == []

    site.run([build_item(TOKEN, state="absent")], build_reply(build_row(TOKEN, "removed")))
    assert site.read_token_keys() == {TOKEN: ""}


@pytest.mark.parametrize(
    ("row", "found"), [(build_row(TOKEN, key_id=OTHER_ID), "another key"), (build_row(TOKEN, "lost"), "no such key")]
)
def test_a_host_without_the_shared_key_fails_and_is_no_sharer(site, row, found):
    item = site.share()
    outcome = site.run([item], build_reply(row))

    assert outcome.failure.error_class == "KeyLost"
    assert f"this host's token has {found}" in outcome.failure.message
    assert [keys for _action, _outcome, keys in site.read_events()] == [[(KEY_ID, "")]]
    assert shared_key_hosts.read(site.vault, "hsm", hsm_keys.read_item(item).identity) == {"web2"}


@pytest.mark.parametrize(("action", "is_warned"), [("kept", True), ("adjusted", True), ("created", False)])
def test_a_user_of_an_existing_key_that_the_inventory_lacks_causes_a_warning(site, reported, action, is_warned):
    token_users.record(site.vault, "old-name", {TOKEN: KEY_ID})
    site.run([build_item(TOKEN)], build_reply(build_row(TOKEN, action)))

    assert any("lacks old-name" in message.cause for message in reported) == is_warned


def test_a_key_that_is_already_absent_is_not_compared_with_the_vault(site, reported):
    site.expect({FILE: KEY_ID})
    reply = build_reply(build_row(key_id=None, state="absent"), build_row(TOKEN, key_id=None, state="absent"))
    outcome = site.run([build_item(state="absent"), build_item(TOKEN, state="absent")], reply)

    assert (outcome.failure, reported) == (None, [])


# Signing keys


@pytest.mark.parametrize(
    ("stored", "declared", "action", "registered"),
    [
        ("signature", None, "kept", ["signature"]),
        (None, "authentication", "kept", ["authentication"]),
        ("key_agreement", "signature", "kept", []),
        (None, None, "kept", []),
        ("signature", None, "removed", []),
    ],
)
def test_present_signing_keys_are_registered(site, signer, stored, declared, action, registered):
    reply = build_reply(signer.build_row(action=action, usage=stored), proofs=signer.proofs)
    site.run([build_item(usage=declared)], reply)

    assert [entry.usage for entry in signing_register.read_proven(site.vault, [signer.id])] == registered


def test_a_missing_proof_is_fetched_until_the_key_is_registered(site, signer):
    reply = build_reply(signer.build_row())
    for proofs in ({}, signer.proofs):
        site.run([build_item()], reply, build_reply(proofs=proofs))
        assert site.requests[1] == {"prove": [signer.id]}

    site.run([build_item()], reply)
    assert site.read_events() == [("register", "success", [(signer.id, "signature")])]


def test_a_lost_signing_key_is_not_registered(site):
    site.expect({FILE: KEY_ID})

    assert site.run([build_item(usage="signature")], build_reply(build_row(action="lost"))).lost_keys == {FILE: KEY_ID}


def test_an_archived_signing_key_fails_the_task_with_its_results(site, signer):
    alarm = errors.SigningRegisterRefused("archived")
    with mock.patch.object(generation, "require_not_archived", side_effect=alarm) as search:
        outcome = site.run([build_item()], build_reply(signer.build_row(action="created"), proofs=signer.proofs))

    search.assert_called_once_with(site.vault, mock.ANY, {signer.id: signer.der})
    assert (outcome.changed, outcome.failure.error_class) == (True, "SigningRegisterRefused")


# Banned keys, and former keys that are back


def test_a_banned_key_fails_the_task_until_it_is_removed(site):
    bans.add(site.vault, {KEY_ID: ""}, "stolen")

    assert site.run([build_item()], build_reply(build_row())).failure.error_class == "BannedRefused"
    assert site.read_events() == [("provision", "refused", [(KEY_ID, "")])]
    assert site.run([build_item(state="absent")], build_reply(build_row(action="removed"))).failure is None


@pytest.mark.parametrize(
    ("options", "is_certified", "is_refused"),
    [
        ({"certificate": "/keys/www.crt"}, False, True),
        ({"certificate": "/keys/www.crt"}, True, False),
        ({"certificate": "/keys/www.crt", "lost": "replace"}, False, False),
        ({}, False, False),
    ],
)
def test_a_former_key_is_refused_without_a_sign_that_it_is_wanted(
    site, signer, reported, options, is_certified, is_refused
):
    site.expect({FILE: OTHER_ID})
    site.rotate(FILE, signer.id)
    reply = build_reply(build_row(key_id=signer.id), certificates=signer.certificates if is_certified else [])
    outcome = site.run([build_item(**options)], reply)

    assert bool(outcome.failure) == is_refused
    assert outcome.lost_keys == ({FILE: OTHER_ID} if is_refused else {})
    assert [keys for _action, _outcome, keys in site.read_events()] == ([[(OTHER_ID, "")]] if is_refused else [])
    assert any("is back there" in message.cause for message in reported) != is_refused
    assert any(message.id == "reappeared-replaced-key" for message in reported)


def test_one_failure_names_the_displaced_and_the_missing_keys(site):
    missing_id = "c" * 64
    site.expect({FILE: OTHER_ID, OTHER_FILE: missing_id})
    site.rotate(FILE, KEY_ID)
    items = [build_item(certificate="/keys/www.crt"), build_item(OTHER_FILE)]
    outcome = site.run(items, build_reply(build_row(), build_row(OTHER_FILE, "lost")))

    assert outcome.lost_keys == {FILE: OTHER_ID, OTHER_FILE: missing_id}
    assert FILE in outcome.failure.message and OTHER_FILE in outcome.failure.message
