# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Show with the independent client certsrv that the stand-in for AD CS behaves as such a client expects."""

from __future__ import annotations

import ssl

import certsrv
import pytest
import requests
from cryptography.hazmat.primitives.serialization import pkcs7
from issuers.adcs_server import ISSUES_AT_ONCE, LOCKOUT_THRESHOLD, NEEDS_APPROVAL, USERNAME, start_adcs
from issuers.authorities import create_csr, verify_with_openssl
from requests_ntlm import HttpNtlmAuth


@pytest.fixture(name="adcs")
def _adcs(tmp_path, monkeypatch):
    for name in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"):  # they would override the client's own file
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("no_proxy", "localhost")
    with start_adcs(tmp_path / "adcs") as server:
        yield server


def connect(adcs, password=None):
    return certsrv.Certsrv(f"localhost:{adcs.server_port}", USERNAME, password or adcs.password, "ntlm", str(adcs.root))


def test_the_client_gets_a_certificate_and_the_chain(adcs, tmp_path):
    client = connect(adcs)
    certificate = client.get_cert(create_csr(tmp_path, "www"), ISSUES_AT_ONCE)

    assert "stdin: OK" in verify_with_openssl(adcs.root, (certificate + client.get_ca_cert()).decode())
    chain = ssl.PEM_cert_to_DER_cert(client.get_chain("b64").decode())
    assert len(pkcs7.load_der_pkcs7_certificates(chain)) == 2


def test_the_client_recognizes_pending_and_denied_requests(adcs, tmp_path):
    client = connect(adcs)
    csr = create_csr(tmp_path, "www")

    with pytest.raises(certsrv.CertificatePendingException) as pending:
        client.get_cert(csr, NEEDS_APPROVAL)
    with pytest.raises(certsrv.CouldNotRetrieveCertificateException, match="Taken Under Submission"):
        client.get_existing_cert(pending.value.req_id)
    adcs.approve(1)
    assert b"BEGIN CERTIFICATE" in client.get_existing_cert(pending.value.req_id)

    with pytest.raises(certsrv.RequestDeniedException, match="Denied by Policy Module"):
        client.get_cert(csr, "Unknown")


def test_wrong_passwords_lock_the_account(adcs):
    assert connect(adcs).check_credentials()
    for _attempt in range(LOCKOUT_THRESHOLD):
        assert not connect(adcs, "wrong").check_credentials()
    assert not connect(adcs).check_credentials()


def test_a_login_without_channel_binding_is_refused(adcs):
    login = HttpNtlmAuth(USERNAME, adcs.password, send_cbt=False)
    assert requests.get(f"{adcs.url}/", auth=login, verify=adcs.root, timeout=60).status_code == 401
