# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks use a release's notes about items and their files (tests/released/write_items.py)."""

from __future__ import annotations

from plays.host_side import openssl

from .recordings import CODE, SINCE_2_0, Load

pytestmark = SINCE_2_0


def test_recovered_files_keep_their_encoding_and_alias(load: Load) -> None:
    old = load("file-forms")
    der, keystore = old.directory / "app1/app.der", old.directory / "app1/app.p12"
    released = der.read_bytes()
    der.unlink()
    keystore.unlink()

    code = CODE.search(old.play("request", keyops_host="app1", keyops_reason="deleted").screen)[0]
    for agent in old.scene.agents:
        old.answer_letter(agent.name, code)
    old.play("recover", keyops_host="app1")

    assert der.read_bytes() == released
    content = openssl("pkcs12", "-in", keystore, "-passin", f"pass:{old.facts['password']}", "-nocerts", "-nodes")
    assert b"friendlyName: orders" in content
    assert openssl("pkey", stdin=content) == openssl("pkey", "-in", old.directory / "source.key")


def test_only_a_key_that_was_still_managed_fails_when_it_is_overdue(load: Load) -> None:
    old = load("deleted-items")
    old.advance_clock(days=19)
    outcome = old.play("apply", succeeds=False)
    assert [(problem.id, problem.host) for problem in outcome.problems] == [("undeclared-key-overdue", "web2")]


def test_the_status_names_a_vanished_key_until_its_certificate_is_revoked(load: Load) -> None:
    old = load("vanished-key")
    key_id = old.facts["key_id"]
    assert f"keyops_compromised_keys={key_id}" in old.play("status").screen
    old.play("compromise", keyops_compromised_keys=[key_id], keyops_reason="lost")
    assert "certificate revoked" in old.verify_certificate("first.pem")
    assert "OK" in old.verify_certificate("web1/www.pem")
    assert f"keyops_compromised_keys={key_id}" not in old.play("status").screen
