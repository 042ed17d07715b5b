# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Test the issuer adcs against a stand-in for the web enrolment of AD CS."""

from __future__ import annotations

import multiprocessing
import sys

import pytest
from cryptography import x509
from issuers import adcs_pages
from issuers.adcs_server import ISSUES_AT_ONCE, NEEDS_APPROVAL, Reply, start_adcs
from issuers.authorities import authority, create_csr, signed_by_openssl, verify_with_openssl
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    IssuerRefused,
    IssuerUnavailable,
    MissingLibrary,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.adcs import certsrv_pages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import (
    CheckContext,
    IssuerContext,
)

SETTINGS = {"url": "https://localhost/certsrv", "template": "WebServer", "username": "enrol", "password": "hunter2"}
HANG_UP = Reply(status=0)


@pytest.fixture(name="adcs")
def _adcs(tmp_path):
    with start_adcs(tmp_path / "adcs") as server:
        yield server


@pytest.fixture(name="csr", scope="module")
def _csr(tmp_path_factory):
    return create_csr(tmp_path_factory.mktemp("csr"), "www", "subjectAltName=DNS:www.example.com")


def build_context():
    return IssuerContext(None, "/", lambda *_: pytest.fail("the issuer called a host"))


def issue(adcs, *csrs, reference="", **changes):
    orders = [{"request": csr, "reference": reference} for csr in csrs]
    return registry.load({"adcs": {**adcs.build_settings(), **changes}}).issue(orders, build_context())


def issue_one(adcs, csr, **options):
    (row,) = issue(adcs, csr, **options)["results"]
    return row


def revoke(adcs, *certificates, reason="keyCompromise", **changes):
    issuer = registry.load({"adcs": {**adcs.build_settings(), **changes}})
    return issuer.revoke(certificates, reason, build_context())["results"]


def check(**changes):
    issuer = issuers.validate_issuer({"adcs": {**SETTINGS, **changes}}, "/a.key")
    registry.load(issuer).check(CheckContext("authentication", None, "/"))


@pytest.mark.parametrize("keeps_logins", [True, False])
def test_a_certificate_comes_with_its_chain(adcs, csr, keeps_logins):
    adcs.keeps_logins = keeps_logins

    row = issue_one(adcs, csr)

    assert "stdin: OK" in verify_with_openssl(adcs.root, row["issued"], "-verify_hostname", "www.example.com")
    _leaf, intermediate = x509.load_pem_x509_certificates(row["issued"].encode())
    assert x509.load_pem_x509_certificate(row["issued_by"].encode()) == intermediate
    assert [request.attributes for request in adcs.requests] == [f"CertificateTemplate:{ISSUES_AT_ONCE}"]


@pytest.mark.parametrize("language", adcs_pages.LANGUAGES)
def test_requests_wait_for_their_approval_or_denial_in_any_language(adcs, csr, language):
    adcs.language = language
    rows = issue(adcs, csr, csr, template=NEEDS_APPROVAL)["results"]
    assert rows == [{"issued": None, "pending": "1"}, {"issued": None, "pending": "2"}]
    assert issue_one(adcs, csr, reference="1") == {"issued": None, "pending": "1"}

    adcs.approve(1)
    adcs.deny(2, "Refusée par <René>")

    assert issue_one(adcs, csr, reference="1")["issued"].startswith(adcs.requests[0].certificate)
    denied = issue_one(adcs, csr, reference="2", template=NEEDS_APPROVAL)
    assert denied["is_denied"]
    assert denied["error"].startswith("Refusée par <René> (") and denied["error"].endswith(
        f"template {NEEDS_APPROVAL})"
    )
    assert len(adcs.requests) == 2


@pytest.mark.parametrize("language", adcs_pages.LANGUAGES)
def test_an_immediate_denial_names_the_template_and_the_reason(adcs, csr, language):
    adcs.language = language
    row = issue_one(adcs, csr, template="Unknown")
    assert row["is_denied"] and "template Unknown" in row["error"] and "0x80094800" in row["error"]
    assert "correct issuer.adcs.template" in row["error"]


@pytest.mark.parametrize("page", ["certnew.cer", "certnew.p7b"])
@pytest.mark.parametrize("fault", [HANG_UP, Reply("Busy", 503), Reply("<P>Maintenance")])
def test_a_failed_download_keeps_the_number(adcs, csr, page, fault, reported):
    adcs.faults[page] = fault
    result = issue(adcs, csr)
    assert result["results"] == [{"issued": None, "pending": "1"}]
    assert "request 1 is issued" in reported[0].cause

    adcs.faults.clear()
    assert issue_one(adcs, csr, reference="1")["issued"]
    assert len(adcs.requests) == 1


def test_a_failed_download_is_a_problem_until_a_run_repeats_it(adcs, csr):
    adcs.faults["certnew.cer"] = HANG_UP
    rows = []
    run = problem_ends.call(lambda: rows.append(issue_one(adcs, csr, reference="" if adcs.faults else "1")))
    problem_ends.check("certificate-not-downloaded", run, "Run this again", lambda _problem: adcs.faults.clear())
    assert rows[-1]["issued"]


def test_a_submission_without_a_reply_is_not_repeated_and_stops_the_others(adcs, csr):
    adcs.faults["certfnsh.asp"] = HANG_UP

    result = issue(adcs, csr, csr)

    first, second = (row["error"] for row in result["results"])
    assert "may have received" in first and "may have received" not in second
    assert result["error_class"] == "IssuerUnavailable"
    assert len(adcs.requests) == 1


@pytest.mark.parametrize(
    ("reference", "message"), [("7", "CERTSRV_E_NO_REQUEST"), ("CACert&Renewal=0", "not a request number")]
)
def test_a_wrong_reference_is_an_error_and_submits_nothing(adcs, csr, reference, message):
    row = issue_one(adcs, csr, reference=reference)
    assert message in row["error"] and not row.get("is_denied")
    assert not adcs.requests


def test_parallel_workers_try_a_refused_password_once(adcs, csr):
    def fail_to_issue():
        with pytest.raises(IssuerRefused, match=r"template WebServer: .* not tried again") as refusal:
            issue(adcs, csr, csr, password=f"not {adcs.password}")
        assert adcs.password not in str(refusal.value)

    workers = [multiprocessing.get_context("fork").Process(target=fail_to_issue) for _worker in range(4)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join(60)

    assert [worker.exitcode for worker in workers] == [0] * 4
    assert adcs.refused_logins == 1
    assert issue_one(adcs, csr)["issued"]


def test_a_revocation_does_not_try_the_refused_password_again(adcs, csr):
    certificate = issue_one(adcs, csr)["issued"]
    for _attempt in range(2):
        (row,) = revoke(adcs, certificate, password=f"not {adcs.password}")
        assert row["state"] == "failed" and "could not be asked" in row["problem"]
    assert adcs.refused_logins == 1


def test_a_server_without_windows_authentication_gets_no_password(adcs, csr):
    adcs.faults["401"] = Reply("Denied", 401, headers={"WWW-Authenticate": 'Basic realm="certsrv"'})
    with pytest.raises(IssuerRefused, match="enable Windows authentication"):
        issue(adcs, csr)


def test_a_server_without_an_ntlm_challenge_is_a_clear_error(adcs, csr):
    adcs.faults["401"] = Reply("Denied", 401, headers={"WWW-Authenticate": "NTLM"})
    with pytest.raises(IssuerUnavailable, match="allows NTLM"):
        issue(adcs, csr)


@pytest.mark.parametrize("has_ca_cert", [True, False])
def test_an_untrusted_server_gets_no_login(adcs, csr, tmp_path, has_ca_cert):
    ca_cert = str(authority(tmp_path / "other").certificate) if has_ca_cert else None
    with pytest.raises(IssuerUnavailable, match=r"certificate verify failed.*issuer\.adcs\.ca_cert"):
        issue(adcs, csr, ca_cert=ca_cert, password="wrong")
    assert adcs.refused_logins == 0


def test_a_redirect_is_not_followed(adcs, csr):
    adcs.faults[""] = Reply(status=307, headers={"Location": f"{adcs.url}/certcarc.asp"})
    with pytest.raises(IssuerRefused, match="redirects"):
        issue(adcs, csr)


@pytest.mark.parametrize("page", ["", "401"])
def test_an_oversized_reply_is_refused(adcs, csr, page):
    adcs.faults[page] = Reply("x" * 2_000_000, int(page or 200), headers={"WWW-Authenticate": "NTLM"})
    with pytest.raises(IssuerUnavailable, match="exceeds"):
        issue(adcs, csr)


def test_the_cas_reason_is_only_short_text():
    reason = '<a href="certnew.cer?ReqID=9&amp;Enc=b64">a</a>\n\x1b[2J<![odd]>' + "x" * 5000
    disposition = certsrv_pages.read_submission(f"<P ID=locDenied></P><P ID=locInfoReqIDandReason>{reason}</P>")
    assert disposition.state is certsrv_pages.State.DENIED
    assert disposition.reason.startswith("a \\u001b[2Jxx") and len(disposition.reason) < 500


def test_words_and_comments_decide_nothing():
    page = 'Certificate Pending. Your Request Id is 4. <!-- <a href="certnew.cer?ReqID=4&"> <P ID=locInfoReqID>4 -->'
    assert certsrv_pages.read_submission(page).state is certsrv_pages.State.FAILED


@pytest.mark.parametrize(("reason", "code"), [("keyCompromise", 1), ("cessationOfOperation", 5)])
def test_only_its_own_certificates_get_the_command_that_revokes(adcs, csr, tmp_path, reason, code):
    former = issue_one(adcs, csr)["issued"]
    adcs.renew_ca()
    current = issue_one(adcs, csr)["issued"]
    foreign = signed_by_openssl(authority(tmp_path / "adcs-issuing"), csr)

    *own_rows, foreign_row = revoke(adcs, former, current, foreign, reason=reason)

    assert (foreign_row["state"], foreign_row["problem"]) == ("unknown", None)
    for row, certificate in zip(own_rows, (former, current)):
        serial = x509.load_pem_x509_certificate(certificate.encode()).serial_number
        assert row["state"] == "failed" and "'certutil -revoke " in row["problem"]
        assert f"{serial:x} {code}'" in row["problem"]


@pytest.mark.parametrize(
    ("changes", "option"),
    [
        ({"url": "http://localhost/certsrv"}, "url"),
        ({"url": "https://enrol:hunter2@localhost/certsrv"}, "url"),
        ({"url": "https://localhost"}, "url"),
        ({"template": "User\nSAN:upn=administrator@example.com"}, "template"),
        ({"template": "User\\nSAN:dns=example.com"}, "template"),
        ({"template": "User\n"}, "template"),
        ({"template": None}, "template"),
        ({"password": ""}, "password"),
        ({"username": None}, "username"),
        ({"ca_cert": "/missing.pem"}, "ca_cert"),
    ],
)
def test_a_mistake_is_named_without_the_password(changes, option):
    check()
    with pytest.raises(OptionError, match=rf"issuer\.adcs\.{option}") as refusal:
        check(**changes)
    assert "hunter2" not in str(refusal.value)


@pytest.mark.parametrize(("library", "login"), [("ntlm", {}), ("gssapi", {"username": None, "password": None})])
def test_a_missing_library_is_named(monkeypatch, library, login):
    monkeypatch.setitem(sys.modules, f"requests_{library}", None)
    with pytest.raises(MissingLibrary, match=f"requests-{library}"):
        check(**login)


def test_the_identifier_omits_the_login():
    issuer = registry.load({"adcs": {**SETTINGS, "url": "https://LocalHost/CertSrv/"}})
    assert issuer.identify() == "adcs https://localhost/certsrv WebServer"


@pytest.mark.parametrize("language", adcs_pages.LANGUAGES)
def test_denial_of_a_small_key_has_the_status_code_and_a_remedy(adcs, csr, language):
    adcs.language = language
    adcs.minimum_key_size = 2048
    row = issue_one(adcs, csr)
    assert row["is_denied"] and "CERTSRV_E_KEY_LENGTH" in row["error"] and "rsa-3072" in row["error"]


@pytest.mark.parametrize("fault", [HANG_UP, Reply("<P>Maintenance")])
def test_denial_is_final_without_its_status_code(adcs, csr, fault):
    adcs.minimum_key_size = 2048
    adcs.faults["certnew.cer"] = fault
    row = issue_one(adcs, csr)
    assert row["is_denied"] and "Denied by Policy Module" in row["error"]


def test_revoked_request_is_final(adcs, csr):
    issue_one(adcs, csr, template=NEEDS_APPROVAL)
    adcs.requests[0].is_revoked = True
    row = issue_one(adcs, csr, reference="1")
    assert row["is_denied"] and "then revoked" in row["error"]
