# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks find a CA's former names and keys that a release stored (tests/released/write_ca_history.py)."""

from __future__ import annotations

import pytest
from issuers import authorities

from .recordings import SINCE_1_4, SINCE_2_0, Load, Recording

EACH_SCENARIO = pytest.mark.parametrize("scenario", ["renamed-ca", "rekeyed-ca"])


def verify_as_member(old: Recording, relative_path: str) -> str:
    """Return what openssl reports about a chain, given the ``ca_file`` and ``crl_file`` of web1."""
    chain = old.directory / relative_path
    options = ["-crl_check_all", "-CRLfile", str(old.directory / "web1/crls.pem"), "-untrusted", str(chain)]
    options += ["-attime", str(int(old.now.timestamp()))]
    return authorities.verify_with_openssl(old.directory / "web1/roots.pem", chain.read_text(), *options)


@SINCE_1_4
@EACH_SCENARIO
def test_an_earlier_certificate_stays_valid(load: Load, scenario: str) -> None:
    old = load(scenario)
    old.decline_checks()
    old.advance_clock(days=16)
    old.play("rotate")
    assert "OK" in verify_as_member(old, "first.pem")
    assert "OK" in verify_as_member(old, "web1/www.pem")


@SINCE_1_4
@EACH_SCENARIO
def test_an_earlier_certificate_can_be_revoked(load: Load, scenario: str) -> None:
    old = load(scenario)
    for item in old.facts["hosts"]["web1"]["keyops_keys"]:
        item["verify"] = False  # no server uses it
    old.play("compromise", keyops_compromised_certificate=str(old.directory / "first.pem"), keyops_reason="stolen")
    assert "certificate revoked" in verify_as_member(old, "first.pem")
    assert "OK" in verify_as_member(old, "web1/www.pem")


@SINCE_2_0
def test_a_root_that_a_run_has_supplied_is_dropped_unasked(load: Load) -> None:
    old = load("renamed-ca")
    old.decline_checks()
    roots = old.directory / "web1/roots.pem"
    listed = roots.read_text()
    roots.write_text(listed + (old.directory / "ca/ca.pem").read_text())  # as from a backup
    old.play("apply")
    assert roots.read_text() == listed
