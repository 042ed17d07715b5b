# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code continues with a key that a release shared between hosts (tests/released/write_shared_hsm.py)."""

from __future__ import annotations

import hashlib
import shutil

import pytest
from hsm.token_host import TokenHost
from plays import host_side

from .recordings import ID_DIGITS, SINCE_1_2, Load, Recording

pytestmark = [SINCE_1_2, pytest.mark.needs("softhsm2", "opensc")]
HOSTS = ("mail1", "mail2")


def assert_switched(old: Recording, token: TokenHost) -> None:
    """Check that both hosts use the successor that the release generated, and that no note of the switch remains."""
    assert token.seen()["mail"]["Private"] == old.facts["new"][:ID_DIGITS]
    for host in HOSTS:
        pem = host_side.openssl("x509", "-in", old.directory / host / "mail.pem", "-noout", "-pubkey")
        der = host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=pem)
        assert hashlib.sha256(der).hexdigest() == old.facts["new"]
    assert not list(old.directory.glob("*/state/agreed/*"))
    assert "keyops-switch:" not in token.tool("--list-objects").stdout


def test_a_waiting_switch_is_finished_with_the_csr_on_the_token(load: Load) -> None:
    old = load("shared-waiting")
    token = old.attach_token(HOSTS)
    csr = (old.directory / "mail1/mail.csr.next").read_text()
    shutil.rmtree(old.directory / "mail1/state/certificate_requests")
    old.play("rotate")
    assert_switched(old, token)
    assert (old.directory / "mail2/mail.csr").read_text() == csr


def test_a_key_stays_for_a_user_that_only_the_vault_knows(load: Load) -> None:
    old = load("shared-waiting")
    token = old.attach_token(HOSTS)
    old.facts["hosts"]["mail2"]["keyops_keys"] = []
    outcome = old.play("retire_host", succeeds=False, keyops_host="mail1", keyops_reason="replaced")
    assert "This run has left the key alone" in outcome.message
    assert token.seen()["mail"]["Private"] == old.facts["old"][:ID_DIGITS]


@pytest.mark.parametrize("has_host_state", [True, False])
def test_an_interrupted_switch_is_finished(load: Load, has_host_state: bool) -> None:
    old = load("shared-interrupted")
    token = old.attach_token(HOSTS)
    if not has_host_state:
        for host in HOSTS:
            shutil.rmtree(old.directory / host / "state")
    old.play("rotate")
    assert_switched(old, token)
    assert f"mail.{old.facts['old'][:16]}" in token.seen()


def test_a_successor_from_after_the_ban_is_used(load: Load) -> None:
    old = load("shared-stolen")
    token = old.attach_token(HOSTS)
    old.play("compromise", **old.facts["incident"])
    assert_switched(old, token)
    assert list(token.seen()) == ["mail"]
