# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Log in to the stand-in for AD CS with tickets from a real KDC.

Only the realm's Python has gssapi, so each test runs this file there as a program, with the server and the client.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from issuers.adcs_server import start_adcs
from issuers.authorities import create_csr, verify_with_openssl
from issuers.kerberos_realm import Realm, start_realm

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import IssuerRefused
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import IssuerContext

pytestmark = pytest.mark.full


@pytest.fixture(name="realm")
def _realm(tmp_path: Path) -> Iterator[Realm]:
    with start_realm(tmp_path / "realm") as realm:
        yield realm


def test_a_ticket_obtains_a_certificate(realm: Realm, tmp_path: Path) -> None:
    realm.log_in()
    assert "stdin: OK" in realm.run("bin/python", __file__, tmp_path, "issuer")


def test_without_a_ticket_the_error_names_kinit(realm: Realm, tmp_path: Path) -> None:
    assert "get a ticket with kinit" in realm.run("bin/python", __file__, tmp_path, "issuer")


def test_the_stand_in_refuses_a_ticket_without_channel_binding(realm: Realm, tmp_path: Path) -> None:
    realm.log_in()
    assert realm.run("bin/python", __file__, tmp_path, "unbound").split() == ["200", "401"]


def enrol(folder: Path) -> str:
    """Return openssl's verdict on a new certificate, or the issuer's error."""
    with start_adcs(folder / "adcs") as adcs:
        adcs.keeps_logins = False
        issuer = registry.load({"adcs": {"url": adcs.url, "template": "WebServer", "ca_cert": str(adcs.root)}})
        order = {"request": create_csr(folder, "www"), "reference": ""}
        try:
            (row,) = issuer.issue([order], IssuerContext(None, "/", None))["results"]
        except IssuerRefused as error:
            return str(error)
        assert len(adcs.requests) == 1
        return verify_with_openssl(adcs.root, row["issued"])


def compare_bindings(folder: Path) -> str:
    """Return the HTTP statuses of a login with channel binding and of one without."""
    import requests
    from requests_gssapi import HTTPSPNEGOAuth

    statuses = []
    with start_adcs(folder / "adcs") as adcs:
        for bindings in ("tls-server-end-point", None):
            with requests.Session() as session:
                session.trust_env = False
                login = HTTPSPNEGOAuth(channel_bindings=bindings)
                statuses.append(session.get(f"{adcs.url}/", auth=login, verify=adcs.root, timeout=60).status_code)
    return " ".join(map(str, statuses))


if __name__ == "__main__":
    scenarios = {"issuer": enrol, "unbound": compare_bindings}
    print(scenarios[sys.argv[2]](Path(sys.argv[1])))
