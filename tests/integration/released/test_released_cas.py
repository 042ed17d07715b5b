# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code reads what a release stored about its CAs (tests/released/write_cas.py)."""

from __future__ import annotations

from pathlib import Path

from faults import outside

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import ca_copies, observed_keys

from .recordings import SINCE_1_3, Load

pytestmark = SINCE_1_3


def test_the_copy_of_an_offline_root_has_the_crls_of_both_its_keys(load: Load) -> None:
    old = load("offline-root")
    with old.open_vault() as vault:
        root = ca_copies.read(vault, "ca1", old.facts["root"]["key"])
        issuing = ca_copies.read(vault, "ca2", old.facts["issuing"]["key"])
    assert root.certificate == Path(old.facts["root"]["certificate"]).read_text()
    assert len(root.crls) == 2
    assert [crl["key_id"] for crl in root.former] == [old.facts["former_key_id"]]
    assert not issuing.is_offline


def test_a_certificate_is_renewed_while_the_offline_root_is_switched_off(load: Load) -> None:
    old = load("offline-root")
    old.decline_checks()
    certificate = old.directory / "web1/www.pem"
    released = certificate.read_text()
    old.unreachable = frozenset(["ca1"])
    old.advance_clock(days=15)
    old.play("rotate")
    assert certificate.read_text() != released


def test_a_certificate_from_a_former_ca_is_reported_until_it_is_replaced(load: Load) -> None:
    old = load("offline-root")
    key = old.facts["issuing"]["key"]
    assert f"{key}: its CA has another key or root" in old.play("status").screen
    old.play("rotate", keyops_rotate_key_ids=[outside.key_id(Path(key))])
    assert f"{key}: its CA has another key or root" not in old.play("status").screen


def test_a_certificate_below_a_tainted_ca_counts_as_revoked(load: Load) -> None:
    assert load("tainted-ca").read_certificate_state("web1") == "revoked"


def test_an_installed_certificate_keeps_its_chain(load: Load) -> None:
    with load("tainted-ca").open_vault() as vault:
        (key,) = observed_keys.read_all(vault, ["web1"])["web1"].values()
        (issuing,) = observed_keys.read_all(vault, ["ca2"])["ca2"].values()
    assert key.certificate.chain[0].digest == issuing.certificate.digest
