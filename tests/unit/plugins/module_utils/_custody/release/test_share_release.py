# SPDX-License-Identifier: GPL-3.0-or-later

"""What an agent's machine releases for a recovery request, and what it refuses."""

from __future__ import annotations

from dataclasses import replace

import pytest
from agents import memory_archive as memory
from agents.memory_archive import archive, build_group, build_request, get_agent, get_agent_keys, release_shares

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release import release
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    cms_open,
    share_text,
    wrapped_key_open,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.request_statement import NO_UNWRAPPING


@pytest.fixture(scope="module")
def revision():
    return archive()


@pytest.fixture(scope="module")
def token_revision():
    return archive(from_token=True)


def decrypt_on_host(message):
    key = memory.get_key("ephemeral")
    return cms_open.decrypt_with_key(message, key, memory.encode_public_key(key))


def test_an_agent_releases_their_own_share_of_each_of_their_groups():
    revision = archive(build_group(), build_group("board", 1, ["dora"]), build_group("escrow", 1, ["ben"]))
    released = release_shares("ben", revision)
    assert [(share.group, share.wrapped_key) for share in released] == [("office", b""), ("escrow", b"")]
    assert {share_text.parse(decrypt_on_host(share.message)).agent_id for share in released} == {
        get_agent("ben").agent_id
    }


@pytest.mark.parametrize("certificate", ["encryption_certificate", "signing_certificate"])
def test_a_requester_cannot_approve(revision, certificate):
    request = build_request(revision, requester_certificate=getattr(get_agent("anna"), certificate))
    release.require_other_requester(request, get_agent_keys("ben"))
    with pytest.raises(errors.RequesterApproves):
        release.require_other_requester(request, get_agent_keys("anna"))


@pytest.mark.parametrize("change", [{"key_ids": ("0" * 64,)}, {"key_owner": "mail2"}], ids=", ".join)
def test_nothing_is_released_for_another_key_or_owner(revision, change):
    with pytest.raises(errors.RecordMismatch):
        release_shares("anna", revision, build_request(revision, **change))


@pytest.mark.parametrize("field", ["name", "agent_id", "encryption_certificate", "signing_certificate"])
def test_the_record_must_have_the_name_and_both_keys_of_the_agent(revision, field):
    (group,) = revision.record.groups
    anna = replace(group.agents[0], **{field: getattr(get_agent("dora"), field)})
    record = replace(revision.record, groups=(replace(group, agents=(anna, *group.agents[1:])),))
    with pytest.raises(errors.AgentUnknown, match="does not name an agent 'anna'"):
        release_shares("anna", replace(revision, record=record))


def test_a_missing_share_is_named(revision):
    with pytest.raises(errors.AgentUnknown, match="which the record lists, is missing"):
        release_shares("anna", replace(revision, shares={}))


def test_a_foreign_object_in_place_of_the_share_is_refused(revision):
    with pytest.raises(errors.OpenError):
        release_shares("anna", replace(revision, shares=dict.fromkeys(revision.shares, b"foreign")))


def test_a_key_from_a_token_goes_to_a_file_only_if_the_agent_allows_it(token_revision):
    (share,) = release_shares("anna", token_revision)
    assert len(decrypt_on_host(share.wrapped_key)) == 32
    with pytest.raises(errors.FileNotAllowed, match="recovers it to a file"):
        release_shares("anna", token_revision, allow_file=False)


def test_a_key_from_a_token_is_imported_only_if_the_agent_allows_it(token_revision):
    request = build_request(token_revision, places=("pkcs11:object=mail",), token_key_hash=NO_UNWRAPPING)
    (share,) = release_shares("anna", token_revision, request)
    assert len(decrypt_on_host(share.wrapped_key)) == 32
    with pytest.raises(errors.FileNotAllowed, match="through the host's memory"):
        release_shares("anna", token_revision, request, allow_file=False)


def test_the_session_key_for_a_token_is_encrypted_to_that_token(token_revision):
    (share,) = release_shares("anna", token_revision, memory.build_token_request(token_revision), allow_file=False)
    assert len(memory.get_rsa_key().decrypt(share.wrapped_key, wrapped_key_open.build_oaep_padding("sha256"))) == 32


def release_all(revision, later_record, later_shares=None):
    """Return the number of shares that anna releases, the valid revision numbers and the classes of the problems."""
    records = [revision.record, replace(later_record, number=2)]
    shares = {**revision.shares, **(later_shares or {})}
    released, valid, problems = release.release_all(records, shares, get_agent_keys("anna"), build_request(revision))
    return len(released), [record.number for record in valid], [type(problem) for problem in problems]


def test_each_distinct_share_is_released_once(revision):
    sealed_again = archive()
    assert release_all(revision, sealed_again.record, sealed_again.shares) == (2, [1, 2], [])
    assert release_all(revision, revision.record) == (1, [1, 2], [])


@pytest.mark.parametrize(
    ("change", "error_class"),
    [
        ({"key_owner": "mail2"}, errors.RecordMismatch),
        ({"usage": "key_transport"}, errors.ShareMismatch),
        ({"sealed_key": "0" * 64}, errors.ShareMismatch),
        ({"groups": ()}, errors.AgentUnknown),
    ],
)
def test_an_altered_copy_of_a_revision_is_reported_and_blocks_nothing(revision, change, error_class):
    assert release_all(revision, replace(revision.record, **change)) == (1, [1], [error_class])
