# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery request that differs from the order gets no code and no letter."""

from __future__ import annotations

from dataclasses import replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import RequestMismatch
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.request_statement import RecoveryRequest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="host")
def _host(firm):
    return firm.scene.machine("new")


def order(firm, host, **options):
    keys = [{"key_id": firm.key_ids["mail1"], "key": str(host.folder / "mail.key")}]
    return firm.scene.ask(host, [], owner="owner", keys=keys, letters=True, **options)


def alter_replies(host, /, signing_key=None, **changes):
    """Have the host return a request with other fields, and sign it."""

    def alter(_step, results, relay):
        request = RecoveryRequest.read_unverified(canonical.decode_base64(relay["envelope"]))
        key = read_private_key(str(signing_key or host.folder / "requester.key"), None, "signing_key")
        return results, {**relay, "envelope": canonical.encode_base64(replace(request, **changes).sign(key))}

    host.on_reply = alter


def assert_refused(firm, host, text, **options):
    with pytest.raises(RequestMismatch, match=text):
        order(firm, host, **options)
    with open_vault({"path": str(firm.path)}, True) as vault:
        assert not list(vault.list(paths.REQUESTS))
    assert not list(firm.path.parent.glob("letters/outbox/*"))


def test_each_difference_is_refused(firm, host):
    differences = [
        ("keys", {"key_ids": (firm.key_ids["mail2"],)}),
        ("keys", {"key_ids": tuple(sorted(firm.key_ids.values())), "places": (str(host.folder / "mail.key"),) * 2}),
        ("key owner", {"key_owner": "another"}),
        ("host", {"host": "another"}),
        ("destinations", {"places": ("/srv/another.key",)}),
        ("destinations", {"places": ()}),
        ("reason", {"reason": "another"}),
    ]
    for name, changes in differences:
        alter_replies(host, **changes)
        assert_refused(firm, host, rf"in its {name}\.")
        assert_refused(firm, host, rf"in its {name}\.", check_mode=True)  # the host reuses its open request


def test_a_missing_or_wrongly_signed_request_is_refused(firm, host):
    host.on_reply = lambda _step, results, relay: (results, {**relay, "envelope": ""})
    assert_refused(firm, host, "invalid recovery request")
    assert order(firm, host, check_mode=True) is None, "the ID that the host states is not returned"
    alter_replies(host, signing_key=firm.people["anna"].folder / "signing.key")
    assert_refused(firm, host, "invalid recovery request")


def test_the_id_is_that_of_the_compared_request(firm, host):
    alter_replies(host, nonce="0" * 32)  # the host still states the ID of the unaltered request
    request_id = order(firm, host, reason="a block scalar\n")
    with open_vault({"path": str(firm.path)}, True) as vault:
        assert stored_requests.read_verified(vault, request_id).nonce == "0" * 32
