# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The records and the CRL of a CA, judged by openssl and certtool."""

from __future__ import annotations

import datetime
import hashlib
import json
import multiprocessing
import os
import shutil
import ssl
import subprocess
from pathlib import Path

import pytest
from cryptography import x509
from faults import outside
from harness import other_openssl
from issuers import authorities
from issuers.authorities import CaFiles, authority, verify_with_openssl
from plays.host_side import openssl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    IssuerRefused,
    OptionError,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_directories
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.authority import get_utc_time
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.crl import Crl
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import revoked_certificates, signed_certificates


@pytest.fixture(name="ca")
def _ca(tmp_path: Path) -> CaFiles:
    return authority(tmp_path / "ca", days=90)


def options_of(ca: CaFiles) -> dict:
    unset = dict.fromkeys(("key_passphrase", "key_pin", "records", "crl_url"))
    return {**unset, "key": str(ca.key), "certificate": str(ca.certificate), "crl_days": 30}


def request(ca: CaFiles, name: str = "web") -> str:
    return authorities.create_csr(ca.folder.parent, name, "keyUsage=critical,digitalSignature")


def sign(ca: CaFiles, csr: str, **options: object) -> FlowResult:
    params = {**options_of(ca), "requests": [csr], "days": 7, "on_refusal": "fail", **options}
    return signed_certificates.run(HostTask(params))


def issue(ca: CaFiles, csr: str, **options: object) -> str:
    return str(sign(ca, csr, **options).results[0]["issued"])


def revoke(ca: CaFiles, *certificates: str, check_mode: bool = False, **options: object) -> FlowResult:
    params = {**options_of(ca), "certificates": certificates, "reason": "keyCompromise", **options}
    return revoked_certificates.run(HostTask(params, check_mode))


def states(done: FlowResult) -> list[tuple[str, bool]]:
    return [(row["state"], row["changed"]) for row in done.results]


def find_crl(ca: CaFiles) -> Path:
    (path,) = ca.folder.glob("ca-records/*/crl.pem")
    return path


def is_revoked(ca: CaFiles, certificate: str) -> bool:
    said = verify_with_openssl(ca.certificate, certificate, "-crl_check", "-CRLfile", str(find_crl(ca)))
    assert "OK" in said or "certificate revoked" in said, said
    return "OK" not in said


def show_crl(ca: CaFiles, *options: str) -> str:
    return openssl("crl", "-in", find_crl(ca), "-noout", *options).decode()


def test_only_the_revoked_certificate_is_rejected(ca: CaFiles) -> None:
    web, mail = issue(ca, request(ca)), issue(ca, request(ca, "mail"))
    assert {path.read_text() for path in ca.folder.glob("ca-records/*/issued/*")} == {web, mail}
    assert states(revoke(ca, web, check_mode=True)) == [("revoked", True)] and not is_revoked(ca, web)
    digest = hashlib.sha256(ssl.PEM_cert_to_DER_cert(web)).hexdigest()
    assert revoke(ca, web).results == [{"digest": digest, "state": "revoked", "changed": True, "problem": None}]
    assert is_revoked(ca, web) and not is_revoked(ca, mail)
    command = ["certtool", "--verify-crl", "--load-ca-certificate", str(ca.certificate), "--infile", str(find_crl(ca))]
    subprocess.run(command, capture_output=True, check=True)
    assert openssl("crl", "-inform", "DER", "-in", find_crl(ca).with_suffix(".der")) == find_crl(ca).read_bytes()
    again = revoke(ca, web)
    assert states(again) == [("revoked", False)] and not again.changed


@pytest.mark.needs("openssl-3.6")
def test_a_certificate_is_revoked_even_if_the_library_does_not_know_its_key_type(ca: CaFiles, tmp_path: Path) -> None:
    openssl = str(other_openssl.find("3.6"))
    public_key = tmp_path / "public.pem"
    subprocess.check_output([openssl, "genpkey", "-algorithm", "ML-KEM-512", "-outpubkey", str(public_key)])
    command = [openssl, "x509", "-new", "-subj", "/CN=mail", "-force_pubkey", str(public_key)]
    certificate = subprocess.check_output([*command, "-CA", str(ca.certificate), "-CAkey", str(ca.key)], text=True)
    assert states(revoke(ca, certificate, issue(ca, request(ca)))) == [("revoked", True)] * 2
    assert show_crl(ca, "-text").count("Serial Number") == 2


def test_the_signature_decides_whose_certificate_it_is(ca: CaFiles, tmp_path: Path) -> None:
    (tmp_path / "other").mkdir()
    foreign = authorities.signed_by_openssl(authority(tmp_path / "other" / "ca"), request(ca))
    assert states(revoke(ca, foreign)) == [("unknown", False)] and not (ca.folder / "ca-records").exists()
    unrecorded = authorities.signed_by_openssl(ca, request(ca))
    done = revoke(ca, foreign, unrecorded, ca.certificate.read_text())
    assert states(done) == [("unknown", False), ("revoked", True), ("failed", False)]
    assert show_crl(ca, "-text").count("Serial Number") == 1
    with pytest.raises(OptionError):
        revoke(ca, request(ca))


def test_a_compromised_key_loses_all_certificates_and_gets_no_other(ca: CaFiles) -> None:
    csr = request(ca)
    first = issue(ca, csr)
    revoke(ca, first, reason="cessationOfOperation")
    second = issue(ca, csr)
    assert not is_revoked(ca, second)
    assert states(revoke(ca, first)) == [("revoked", True)] and is_revoked(ca, second)
    assert not revoke(ca, first, reason="cessationOfOperation").changed
    assert show_crl(ca, "-text").count("Key Compromise") == 2
    with pytest.raises(IssuerRefused):
        issue(ca, csr)


def test_the_crl_is_refreshed_long_before_it_expires(ca: CaFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    start, numbers = times.now(), []
    for days, due in ((0, True), (9, False), (11, True), (12, False)):
        monkeypatch.setattr(times, "now", lambda days=days: start + datetime.timedelta(days=days))
        assert revoke(ca).changed is due
        numbers.append(int(show_crl(ca, "-crlnumber").partition("=")[2], 16))
    assert numbers[0] == numbers[1] < numbers[2] == numbers[3]
    assert revoke(ca, crl_days=7).extra["next_update"] == times.format_time(start + datetime.timedelta(days=19))


def test_a_run_that_stopped_before_the_crl_is_completed(ca: CaFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_arguments: object) -> None:
        raise FileError("the disk is full")

    web = issue(ca, request(ca))
    with monkeypatch.context() as patch:
        patch.setattr(Crl, "write", fail)
        assert states(revoke(ca, web)) == [("failed", False)]
    assert states(revoke(ca, web)) == [("revoked", True)] and is_revoked(ca, web)


def test_lost_records_make_no_certificate_valid_again(ca: CaFiles) -> None:
    csr = request(ca)
    web = issue(ca, csr)
    revoke(ca, web)
    shutil.rmtree(find_crl(ca).parent / "revoked")
    for attempt in (lambda: revoke(ca), lambda: issue(ca, csr)):
        with pytest.raises(StateError):
            attempt()
    assert is_revoked(ca, web)


def test_concurrent_runs_lose_no_revocation(ca: CaFiles) -> None:
    certificates = [issue(ca, request(ca, f"web{number}")) for number in range(6)]
    runs = [multiprocessing.get_context("fork").Process(target=revoke, args=(ca, one)) for one in certificates]
    for run in runs:
        run.start()
    for run in runs:
        run.join()
    assert all(is_revoked(ca, certificate) for certificate in certificates)


def test_a_new_crl_keeps_the_extended_attributes(ca: CaFiles) -> None:
    revoke(ca)
    files = list(find_crl(ca).parent.glob("crl.*"))
    for file in files:
        os.setxattr(file, "user.label", b"cert_t")
    certificate = issue(ca, request(ca))
    revoke(ca, certificate)

    assert is_revoked(ca, certificate)
    assert [os.getxattr(file, "user.label") for file in files] == [b"cert_t"] * 2


def test_a_read_only_directory(
    ca: CaFiles, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reported: list[Message]
) -> None:
    """Simulated, because root may write anywhere."""

    def check_writable(path: str) -> None:
        if path.startswith(str(ca.folder)):
            raise safe_directories.explain_denied(path)

    monkeypatch.setattr(safe_directories, "check_writable", check_writable)
    csr = request(ca)
    with pytest.raises(IssuerRefused, match="id: unwritable-ca-records"):
        sign(ca, csr, renewals=[])
    assert sign(ca, csr, records=str(tmp_path / "records")).results[0]["issued"] and not reported

    web = sign(ca, csr, renewals=[csr]).results[0]["issued"]
    assert [message.id for message in reported] == ["unwritable-ca-records"]
    assert "OK" in verify_with_openssl(ca.certificate, web) and not (ca.folder / "ca-records").exists()
    assert states(revoke(ca, web)) == [("failed", False)]
    assert states(revoke(ca, web, records=str(tmp_path / "records"))) == [("revoked", True)]
    with pytest.raises(FileError):
        sign(ca, request(ca), records=str(ca.folder / "records"))


def test_a_ca_without_crl_sign_issues_and_cannot_revoke(tmp_path: Path) -> None:
    ca = authority(tmp_path / "ca", keyUsage="critical,keyCertSign")
    assert states(revoke(ca, issue(ca, request(ca)))) == [("failed", False)]
    with pytest.raises(OptionError):
        issue(ca, request(ca), crl_url="http://pki.example.com/ca.crl")


def test_certificates_name_the_urls(ca: CaFiles) -> None:
    urls = {name: f"http://pki.example.com/{name}" for name in ("crl_url", "ca_issuers_url", "ocsp_url")}
    shown = openssl("x509", "-noout", "-text", stdin=issue(ca, request(ca), **urls).encode()).decode()
    assert f"CA Issuers - URI:{urls['ca_issuers_url']}" in shown and f"OCSP - URI:{urls['ocsp_url']}" in shown
    assert urls["crl_url"] in shown.partition("CRL Distribution Points")[2]
    with pytest.raises(OptionError):
        issue(ca, request(ca), crl_url="pki.example.com/ca.crl")


def test_a_new_entry_is_backdated_with_its_crl(ca: CaFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    now = times.now()
    monkeypatch.setattr(times, "now", lambda: now)
    revoke(ca, issue(ca, request(ca)))
    crl = x509.load_pem_x509_crl(find_crl(ca).read_bytes())
    assert get_utc_time(crl[0], "revocation_date") == get_utc_time(crl, "last_update")
    assert get_utc_time(crl, "last_update") <= now - datetime.timedelta(hours=1)
    (record,) = ca.folder.glob("ca-records/*/revoked/*.json")
    assert json.loads(record.read_text())["revoked_at"] == times.format_time(now)


def certify_root(ca: CaFiles, name: str) -> None:
    """Replace the CA's certificate as another tool would."""
    usage = ("-addext", "keyUsage=critical,keyCertSign,cRLSign")
    openssl("req", "-x509", "-key", ca.key, "-subj", f"/CN={name}", *usage, "-days", 90, "-out", ca.certificate)


def replace_key(ca: CaFiles, name: str = "ca") -> str:
    """Give the CA a new key as a rotation does, and return the first digits of the old one's ID."""
    short_id = outside.key_id(ca.key)[:16]
    for path in (ca.key, ca.certificate):
        path.rename(f"{path}.{short_id}")
    openssl("genpkey", "-algorithm", "ed25519", "-out", ca.key)
    certify_root(ca, name)
    return short_id


def count_listings(ca: CaFiles, certificate: str) -> int:
    """Return how many of the CA's CRLs list a certificate."""
    serial = x509.load_pem_x509_certificate(certificate.encode()).serial_number
    crls = [x509.load_pem_x509_crl(path.read_bytes()) for path in ca.folder.rglob("crl.pem")]
    return sum(crl.get_revoked_certificate_by_serial_number(serial) is not None for crl in crls)


def test_each_key_lists_the_revocations_of_the_others(ca: CaFiles) -> None:
    early, late = (issue(ca, request(ca, name)) for name in ("early", "late"))
    revoke(ca, early)
    replace_key(ca)
    new = issue(ca, request(ca, "new"))
    assert count_listings(ca, early) == 2
    for certificate in (late, new):
        assert revoke(ca, certificate, check_mode=True).changed and count_listings(ca, certificate) == 0
        assert states(revoke(ca, certificate)) == [("revoked", True)] and count_listings(ca, certificate) == 2
    assert not revoke(ca).changed


@pytest.mark.parametrize("is_banned", [False, True])
def test_the_current_key_lists_the_revocations_of_one_that_cannot_sign(ca: CaFiles, is_banned: bool) -> None:
    web = issue(ca, request(ca))
    banned = [outside.key_id(ca.key)] if is_banned else []
    short_id = replace_key(ca)
    revoke(ca)
    if not is_banned:
        os.remove(f"{ca.key}.{short_id}")
    params = {**options_of(ca), "certificates": [web], "reason": "keyCompromise"}
    done = revoked_certificates.run(HostTask(params, relay={"certificates": [], "digest": "", "banned": banned}))
    assert done.changed and states(done) == [("unknown", False)] and count_listings(ca, web) == 1


def test_the_revocations_of_a_key_whose_files_are_lost_stay_listed(ca: CaFiles) -> None:
    web = issue(ca, request(ca))
    revoke(ca, web)
    for path in list(ca.folder.glob(f"*.{replace_key(ca)}")):
        path.unlink()
    revoke(ca)
    assert count_listings(ca, web) == 2


def test_a_key_with_another_subject_lists_the_revocations_too(ca: CaFiles) -> None:
    web = issue(ca, request(ca))
    replace_key(ca, "second")
    revoke(ca)
    revoke(ca, web)
    assert count_listings(ca, web) == 2


def test_a_former_name_has_a_crl_until_its_certificates_expire(
    ca: CaFiles, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    web, mail = (issue(ca, request(ca, name)) for name in ("web", "mail"))
    former = Path(shutil.copy(ca.certificate, tmp_path))
    certify_root(ca, "corrected")
    done = revoke(ca, web)
    (path,) = done.extra["former_crls"]
    assert states(done) == [("revoked", True)] and done.results[0]["crl"] == path
    assert "certificate revoked" in verify_with_openssl(former, web, "-crl_check", "-CRLfile", path)
    assert "OK" in verify_with_openssl(former, mail, "-crl_check", "-CRLfile", path)
    assert not revoke(ca).changed

    later = times.now() + datetime.timedelta(days=11)
    monkeypatch.setattr(times, "now", lambda: later)
    assert revoke(ca).extra["former_crls"] == [] and not os.path.exists(path)
