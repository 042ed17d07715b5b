# SPDX-License-Identifier: GPL-3.0-or-later

"""Which approvals recover a key on its owner's host, and what the error says if they do not."""

from __future__ import annotations

from dataclasses import replace

import pytest
from agents import memory_archive as memory
from agents.memory_archive import archive, build_group, release_shares

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.canonical import hash_bytes
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.remedies import COLLECT_REPLIES
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release.approved_keys import (
    RecoveryInputs,
    recover_with_quorum,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import cms_seal, wrapped_key_open
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import disk_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pkcs8

OUTDATED = "An approval is older than a change of agents"


def release_by(names, revision, request=None):
    return {name: release_shares(name, revision, request) for name in names}


def recover(revisions, shares, allow_file=False, **changes):
    """Recover the key of the first revision. Each agent in ``shares`` signs an approval with their released shares."""
    key_id = revisions[0].record.key_id
    approvals = {}
    for name, released in shares.items():
        approval = memory.sign_approval(name, released, key_id=key_id, allow_file=allow_file)
        approvals[memory.get_agent(name).agent_id] = [approval]
    inputs = RecoveryInputs(
        memory.REQUEST_ID,
        memory.build_request(revisions[0]),
        key_id,
        memory.get_key("ephemeral"),
        records=tuple(revision.record for revision in revisions),
        sealed_keys={revision.record.sealed_key: revision.sealed_key for revision in revisions},
        approvals=approvals,
    )
    return recover_with_quorum(replace(inputs, **changes))


def read_refusal(error_class, *arguments, **options):
    with pytest.raises(errors.KeyopsError) as caught:
        recover(*arguments, **options)
    assert caught.type is error_class
    return str(caught.value)


@pytest.fixture(scope="module")
def revision():
    return archive()


@pytest.fixture(scope="module")
def token_revision():
    return archive(from_token=True)


def test_only_as_many_agents_as_needed_are_named(revision):
    recovered = recover([revision], release_by(["anna", "ben", "carl"], revision))
    assert recovered.key.facts.key_id == revision.record.key_id
    assert (recovered.group, recovered.agents, recovered.problems) == ("office", ("anna", "ben"), ())


def test_the_newest_revision_with_a_quorum_is_used(revision):
    newer = archive(number=2)
    shares = {name: release_shares(name, revision) + release_shares(name, newer) for name in ("anna", "ben")}
    assert recover([revision, newer], shares).record.number == 2

    recovered = recover([revision, newer], release_by(["anna", "ben"], revision))
    assert (recovered.record.number, recovered.problems) == (1, ())


def test_a_share_counts_only_for_the_group_and_sealed_key_that_it_is_released_for(revision):
    shares = release_by(["anna", "ben"], revision)
    for label in ({"group": "board"}, {"sealed_key": "0" * 64}):
        mislabelled = {**shares, "ben": [replace(shares["ben"][0], **label)]}
        assert "has 1 of 2" in read_refusal(errors.QuorumNotReached, [revision], mislabelled)


def test_a_record_of_another_owner_is_not_used(revision):
    request = memory.build_request(revision, key_owner="mail2")
    message = read_refusal(errors.QuorumNotReached, [revision], release_by(["anna", "ben"], revision), request=request)
    assert "no record of it for the request's key owner" in message
    assert COLLECT_REPLIES not in message
    assert "playbook status" in message


def test_the_error_says_who_has_approved(revision):
    message = read_refusal(errors.QuorumNotReached, [revision], release_by(["ben"], revision))
    assert "has 1 of 2 approvals (approved: ben; no valid approval: anna, carl)" in message
    assert COLLECT_REPLIES in message
    assert "request the key again" not in message


@pytest.mark.parametrize(
    ("newer_threshold", "newer_voters", "older_voters", "expected"),
    [
        pytest.param(2, [], ["anna"], "1 of 2 approvals (approved: anna;", id="the older is nearer"),
        pytest.param(2, ["ben"], ["anna"], "1 of 2 approvals (approved: ben;", id="both are equally near"),
        pytest.param(3, [], [], "0 of 3 approvals", id="nobody has approved"),
    ],
)
def test_the_error_describes_the_revision_nearest_to_a_quorum(
    revision, newer_threshold, newer_voters, older_voters, expected
):
    newer = archive(build_group(threshold=newer_threshold), number=2)
    shares = {**release_by(newer_voters, newer), **release_by(older_voters, revision)}
    assert expected in read_refusal(errors.QuorumNotReached, [revision, newer], shares)


def test_only_an_approval_without_a_share_of_the_newest_revision_is_outdated(revision):
    newer = archive(number=2)
    assert OUTDATED in read_refusal(errors.QuorumNotReached, [revision, newer], release_by(["anna"], revision))
    assert OUTDATED not in read_refusal(errors.QuorumNotReached, [revision, newer], release_by(["anna"], newer))


def test_an_invalid_share_is_reported_and_does_not_stop_a_quorum(revision):
    shares = release_by(["anna", "ben", "carl"], revision)
    shares["anna"] = [replace(shares["anna"][0], message=b"damaged")]
    recovered = recover([revision], shares)
    assert recovered.agents == ("ben", "carl")
    (problem,) = recovered.problems
    assert problem.startswith("approval of agent 'anna': ")


def test_without_a_quorum_the_last_problem_gives_the_error_class(revision):
    (share,) = release_shares("carl", revision)
    damaged = [replace(share, message=b"damaged")]
    message = read_refusal(errors.ShareMismatch, [revision], {"anna": damaged, "ben": [share]})
    assert "Correct the cause, or request the key again" in message
    assert "Correct the cause" in read_refusal(errors.OpenError, [revision], {"anna": [share], "ben": damaged})


def test_a_share_from_before_a_resharing_is_an_error_only_if_no_revision_lists_it():
    older = archive(build_group(), build_group("board", 2, ["dora", "emil"]))
    reshared_groups = archive().record.groups
    newer = replace(older, record=replace(older.record, number=2, groups=reshared_groups))
    shares = release_by(["anna", "ben"], older)

    assert recover([older, newer], shares).problems == ()
    read_refusal(errors.ShareMismatch, [newer], shares)


def test_a_missing_sealed_key_is_named(revision):
    shares = release_by(["anna", "ben"], revision)
    message = read_refusal(errors.WrongKeyRecovered, [revision], shares, sealed_keys={})
    assert "missing from the vault" in message
    assert "request the key again" in message


def test_a_sealed_key_that_holds_another_key_is_refused():
    forged = archive(key=replace(memory.get_owner_key("another key"), facts=memory.get_owner_key().facts))
    assert "decrypts to the key" in read_refusal(
        errors.WrongKeyRecovered, [forged], release_by(["anna", "ben"], forged)
    )


def test_the_right_public_key_with_another_secret_is_refused():
    key = memory.get_owner_key()
    labels = ("the owner's key", "another key")
    secret, other_secret = (
        memory.get_key(label).private_numbers().private_value.to_bytes(32, "big") for label in labels
    )
    forged = archive(key=replace(key, pkcs8=key.pkcs8.replace(secret, other_secret)))
    read_refusal(errors.KeyUnreadable, [forged], release_by(["anna", "ben"], forged))


def test_a_disk_key_must_follow_from_its_recovery_key():
    text = disk_key.generate()
    key = disk_key.to_private_key(text, disk_key.P256)
    genuine = archive(key=key, place="luks:1")
    assert recover([genuine], release_by(["anna", "ben"], genuine)).key == key

    forged = archive(key=replace(key, pkcs8=key.pkcs8.replace(text, disk_key.generate())), place="luks:1")
    read_refusal(errors.WrongKeyRecovered, [forged], release_by(["anna", "ben"], forged))


def test_an_ordinary_key_with_the_location_of_a_disk_is_recovered():
    revision = archive(place="luks:1")
    assert recover([revision], release_by(["anna", "ben"], revision)).key.facts.key_id == revision.record.key_id


@pytest.mark.parametrize("from_token", [False, True])
def test_a_layered_share_counts_only_with_the_content_that_the_agent_signed(from_token):
    revision = archive(build_group(threshold=1), from_token=from_token)
    (inner,) = release_shares("anna", revision)
    layered = replace(inner, message=b"a layer", message_digest=hash_bytes(inner.message))
    contents = {layered.message_digest: inner.message}
    if from_token:
        layered = replace(layered, wrapped_key=b"a layer", wrapped_key_digest=hash_bytes(inner.wrapped_key))
        contents[layered.wrapped_key_digest] = inner.wrapped_key
    arguments = ([revision], {"anna": [layered]}, from_token)

    assert recover(*arguments, layer_contents=contents).agents == ("anna",)
    for wrong_contents in ({}, {**contents, layered.message_digest: release_shares("anna", revision)[0].message}):
        assert "layer was not decrypted" in read_refusal(errors.OpenError, *arguments, layer_contents=wrong_contents)


def test_a_key_from_a_token_goes_to_a_file_only_if_the_agents_allow_it(token_revision):
    shares = release_by(["anna", "ben"], token_revision)
    assert recover([token_revision], shares, allow_file=True).key.facts.key_id == token_revision.record.key_id
    read_refusal(errors.FileNotAllowed, [token_revision], shares)


def test_an_approval_of_a_key_from_a_token_needs_the_session_key(token_revision):
    (share,) = release_shares("anna", token_revision)
    request = memory.build_token_request(token_revision)
    shares = {"anna": [replace(share, wrapped_key=b"")]}
    assert "no session key" in read_refusal(errors.ApprovalMismatch, [token_revision], shares, request=request)


def test_one_working_session_key_is_enough(token_revision):
    shares = release_by(["anna", "ben"], token_revision)
    wrong_key = cms_seal.seal_to_public_key(b"k" * 32, memory.build_request(token_revision).one_time_key)
    shares["anna"] = [replace(shares["anna"][0], wrapped_key=wrong_key)]
    assert recover([token_revision], shares, allow_file=True).key.facts.key_id == token_revision.record.key_id

    shares["ben"] = [replace(shares["ben"][0], wrapped_key=wrong_key)]
    message = read_refusal(errors.OpenError, [token_revision], shares, allow_file=True)
    assert "agent 'anna'" in message
    assert "agent 'ben'" in message


def recover_into_token(revision, verify):
    request = memory.build_token_request(revision)
    return recover([revision], release_by(["anna", "ben"], revision, request), request=request, verify_in_token=verify)


def test_a_key_for_a_token_stays_wrapped_and_is_verified_there(token_revision):
    verified = []
    recovered = recover_into_token(token_revision, lambda wrapped, _record: verified.append(wrapped))
    assert recovered.key is None
    assert verified == [recovered.wrapped]

    encrypted_key = dict(recovered.wrapped.session_keys)["ben"]
    session_key = memory.get_rsa_key().decrypt(encrypted_key, wrapped_key_open.build_oaep_padding("sha256"))
    unwrapped = wrapped_key_open.unwrap(session_key, memory.WRAPPING, recovered.wrapped.blob)
    assert unwrapped == memory.get_owner_key().pkcs8


def test_a_key_from_a_file_is_decrypted_even_if_it_goes_to_a_token(revision):
    recovered = recover_into_token(revision, lambda *_arguments: pytest.fail("nothing is wrapped"))
    assert pkcs8.parse(recovered.key.pkcs8).usage == "key_agreement"


def test_an_unavailable_algorithm_is_not_blamed_on_the_archive(token_revision):
    def verify(_wrapped, _record):
        raise errors.AlgorithmUnavailable("not in FIPS mode")

    with pytest.raises(errors.AlgorithmUnavailable, match=r"^not in FIPS mode$"):
        recover_into_token(token_revision, verify)
