# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code uses a release's keys on a token with few mechanisms (tests/released/write_limited_tokens.py)."""

from __future__ import annotations

from functools import partial

import pytest
from faults import outside

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import signing_register

from .recordings import ID_DIGITS, SINCE_1_3, Load

pytestmark = [SINCE_1_3, pytest.mark.needs("softhsm2", "opensc")]


def test_a_presealed_key_is_archived_and_recovered(load: Load) -> None:
    old = load("presealed")
    key_id = old.facts["key_id"]
    token = old.attach_token()
    old.play("provision")
    assert token.seen()["mail"]["Private"] == key_id[:ID_DIGITS]
    assert not list(token.state.glob("presealed/*"))
    assert outside.key_id(old.recover(key_id, "mail1")) == key_id


def test_an_approved_request_imports_the_key_into_the_token(load: Load) -> None:
    old = load("import-request")
    token = old.attach_token()
    host = old.scene.machine("mail1")
    host.store = token.store
    host.store.step = partial(host.store.step, now=times.format_time(old.now))  # the request has expired since
    host.run("key_recovery", request_id=old.facts["request_id"], keys=[old.facts["item"]])
    assert token.seen()["mail"]["Private"] == old.facts["key_id"][:ID_DIGITS]


def test_a_proof_with_pkcs1_padding_is_valid(load: Load) -> None:
    old = load("pkcs1-proof")
    with old.open_vault() as vault:
        (entry,) = signing_register.iterate_proven(vault, "mail1")
    assert old.attach_token().seen()["www"]["Private"] == entry.key_id[:ID_DIGITS]
