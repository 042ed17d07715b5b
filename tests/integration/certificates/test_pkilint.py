# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the CA issues for the CSRs of this collection, and its CRL, pass pkilint's RFC 5280 checks."""

from __future__ import annotations

import importlib
from pathlib import Path

import pytest
from issuers.authorities import authority, verify_with_openssl
from plays import story

REQUESTS = [
    ("authentication", "ec-p256", {"subject": "CN=WWW.EXAMPLE.COM", "extended_key_usage": ["serverAuth"]}),
    ("authentication", "ed25519", {"subject": "CN=192.0.2.1", "extended_key_usage": ["serverAuth"]}),
    ("authentication", "ec-p384", {"subject_alt_name": ["DNS:example.com"], "tls_feature": ["status_request"]}),
    ("key_transport", "rsa-2048", {"subject": "CN=Anna,emailAddress=anna@example.com"}),
    ("key_agreement", "ec-p256", {"subject": "CN=Ben,C=DE", "extended_key_usage": ["emailProtection"]}),
    ("certificate_signing", "ec-p256", {"subject": "CN=Sub CA", "certificate_authority": True}),
    ("signature", "ec-p256", {"subject": "CN=TSA", "extended_key_usage": ["timeStamping"]}),
]
URLS = {name: f"http://pki.example.com/{name}" for name in ("crl_url", "ca_issuers_url", "ocsp_url")}


def test_certificates_and_crls(tmp_path: Path, capsys: pytest.CaptureFixture) -> None:
    def lint(command: str, *arguments: object) -> None:
        findings = importlib.import_module(f"pkilint.bin.{command}").main(
            ["lint", "-s", "WARNING", *map(str, arguments)]
        )
        assert findings == 0, (arguments, capsys.readouterr().out)

    host, ca = story.create_scene(tmp_path, agents=2).machine("web1"), authority(tmp_path / "ca")
    keys = [{"key": str(host.folder / f"{number}.key"), "usage": row[0]} for number, row in enumerate(REQUESTS)]
    host.run("private_key", keys=[{**key, "algorithm": row[1]} for key, row in zip(keys, REQUESTS)])
    items = [
        {**key, **row[2], "path": f"{key['key']}.csr", "require_receipt": False} for key, row in zip(keys, REQUESTS)
    ]
    requests = [row["request"] for row in host.run("csr", keys=items)["results"]]
    options = {"key": str(ca.key), "certificate": str(ca.certificate)}
    issued = [
        row["issued"] for row in story.run_flow("signed_certificates", requests=requests, **options, **URLS).results
    ]
    for number, certificate in enumerate(issued):
        path = tmp_path / f"{number}.pem"
        path.write_text(certificate)
        lint("lint_pkix_cert", path)
        lint("lint_pkix_signer_signee_cert_chain", ca.certificate, path)
    assert "OK" in verify_with_openssl(ca.certificate, issued[-1], "-purpose", "timestampsign")
    for certificates, reason in (
        ([], "keyCompromise"),
        (issued[:1], "keyCompromise"),
        (issued, "cessationOfOperation"),
    ):
        crl = story.run_flow("revoked_certificates", certificates=certificates, reason=reason, **options).extra["crl"]
        lint("lint_crl", "-t", "CRL", "-p", "PKIX", crl)
