# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code continues with a release's certificates and CA records (tests/released/write_certificates.py)."""

from __future__ import annotations

import pytest
from plays import host_side
from rotation.renewing import Roles, Service

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    IssuerRefused,
    IssuerUnavailable,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.order_delays import OrderDelays

from .recordings import SINCE_1_7, Load


def test_a_new_crl_keeps_an_imported_revocation_and_its_reason(load: Load) -> None:
    old = load("imported-revocation")
    crl = old.find_crl()
    crl.unlink()
    crl.with_suffix(".der").unlink()
    host_side.run_flow("revoked_certificates", **old.facts["ca"])
    assert "certificate revoked" in old.verify_certificate("web1/superseded.pem")
    assert "certificate revoked" in old.verify_certificate("web1/stolen.pem")
    assert "OK" in old.verify_certificate("web1/valid.pem")
    assert b"Superseded" in host_side.openssl("crl", "-in", crl, "-noout", "-text")


def test_a_ca_with_a_copied_index_refuses_a_compromised_key(load: Load) -> None:
    old = load("imported-revocation")
    csr = (old.directory / "web1/stolen.csr").read_text()
    with pytest.raises(IssuerRefused, match="revoked as compromised"):
        host_side.run_flow("signed_certificates", requests=[csr], days=7, **old.facts["ca"])


def test_the_crl_is_withheld_until_a_noted_revocation_is_repeated(load: Load) -> None:
    old = load("lost-records")
    with pytest.raises(StateError, match="No CRL is signed"):
        host_side.run_flow("revoked_certificates", **old.facts["ca"])
    certificate = (old.directory / "web1/revoked.pem").read_text()
    host_side.run_flow("revoked_certificates", certificates=[certificate], **old.facts["ca"])
    assert "certificate revoked" in old.verify_certificate("web1/revoked.pem")
    assert "OK" in old.verify_certificate("web1/valid.pem")


def test_a_rejected_certificate_is_installed_instead_of_a_new_one(load: Load) -> None:
    old = load("rejected-certificate")
    host = old.scene.machine("web1")
    assert host.run("key_certificate", keys=[old.facts["renewal"]])["changed"]
    assert (host.folder / "www.pem").read_text() == old.facts["rejected"]


def test_a_service_that_an_interrupted_restart_left_down_is_started_once(load: Load) -> None:
    old = load("interrupted-restart")
    items = old.facts["hosts"]["web1"]["keyops_keys"]
    nginx = Service(load=lambda: "the certificate", state="failed")
    roles = Roles(old.scene.machine("web1"), {"nginx": nginx})
    roles.serve(items)
    assert nginx.state == "active"
    roles.serve(items)
    assert nginx.actions == ["restarted"]


@SINCE_1_7
@pytest.mark.parametrize(("invocation", "actions"), [("second", []), ("first", ["restarted"])])
def test_a_stored_stamp_shows_whether_a_restart_has_happened(load: Load, invocation: str, actions: list[str]) -> None:
    old = load("stamped-restart")
    properties = {"InvocationID": invocation, "StateChangeTimestampMonotonic": "2"}
    nginx = Service(load=lambda: "the certificate", properties=properties)
    Roles(old.scene.machine("web1"), {"nginx": nginx}).serve(old.facts["hosts"]["web1"]["keyops_keys"])
    assert nginx.actions == actions


def test_an_acme_delay_applies_until_it_expires(load: Load) -> None:
    old = load("acme-delay")
    delays = OrderDelays(old.facts["url"], old.facts["names"])
    with pytest.raises(IssuerUnavailable, match="too many certificates"):
        delays.require_passed(is_renewal=False)
    delays.require_passed(is_renewal=True)
    old.advance_clock(days=1)
    delays.require_passed(is_renewal=False)
