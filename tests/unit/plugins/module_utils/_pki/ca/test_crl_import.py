# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CA's earlier CRLs are imported before its first one. openssl writes them, and judges the result."""

from __future__ import annotations

import json
import os
import re
import shutil
from pathlib import Path

import pytest
from issuers import authorities
from issuers.authorities import CaFiles, authority, verify_with_openssl
from plays import host_side
from plays.host_side import openssl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import IssuerRefused, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca import crl_search

USAGE = "keyUsage=critical,digitalSignature"
REVOKED_AT = "240102030405Z"
KEY_OPTIONS = {"ed25519": ["-algorithm", "ed25519"], "rsa": authorities.RSA, "pss": authorities.RSA}
SIGNATURE_OPTIONS = {"sha1": ["-md", "sha1"], "rsa": ["-md", "sha1"], "pss": ["-sigopt", "rsa_padding_mode:pss"]}


@pytest.fixture(name="ca")
def _ca(tmp_path: Path) -> CaFiles:
    return authority(tmp_path / "ca", days=90)


def write_crl(ca: CaFiles, entries: dict[str, str], *options: str, number: str = "") -> bytes:
    """Return a PEM CRL by ``openssl ca``. ``entries`` has the date and reason by serial number."""
    index = ca.folder.parent / "index.txt"
    lines = [f"R\t490101000000Z\t{entry}\t{serial}\tunknown\t/CN={serial}\n" for serial, entry in entries.items()]
    index.write_text("".join(lines))
    settings = f"[ca]\ndefault_ca=c\n[c]\ndatabase={index}\ndefault_md=default\ndefault_crl_days=30\n"
    if number:
        index.with_name("number").write_text(number)
        settings += f"crlnumber={index.with_name('number')}\n"
    config = index.with_name("ca.cnf")
    config.write_text(settings)
    return openssl("ca", "-config", config, "-cert", ca.certificate, "-keyfile", ca.key, "-gencrl", *options)


def run(module: str, ca: CaFiles, **options: object) -> FlowResult:
    return host_side.run_flow(module, key=str(ca.key), certificate=str(ca.certificate), **options)


def find_crl(ca: CaFiles) -> Path:
    (path,) = ca.folder.glob("ca-records/*/crl.pem")
    return path


def show_entries(crl: bytes) -> list[str]:
    text = openssl("crl", "-noout", "-text", stdin=crl).decode()
    entries = text.rpartition("Signature Algorithm")[0].split("Serial Number: ")[1:]
    return sorted(" ".join(entry.split()) for entry in entries)


@pytest.mark.parametrize("form", ["pem", "der", "text", "bundle", "link", "sha1", "ed25519", "rsa", "pss"])
def test_a_revoked_certificate_stays_revoked(ca: CaFiles, tmp_path: Path, form: str) -> None:
    if form in KEY_OPTIONS:
        openssl("genpkey", *KEY_OPTIONS[form], "-out", ca.key)
        openssl("req", "-x509", "-key", ca.key, "-subj", "/CN=ca", "-out", ca.certificate)
    csr = authorities.create_csr(tmp_path, "laptop", USAGE)
    stolen = authorities.signed_by_openssl(ca, csr, "-set_serial", "0x1A")
    crl = write_crl(ca, {"1A": REVOKED_AT}, *SIGNATURE_OPTIONS.get(form, []))
    if form == "der":
        crl = openssl("crl", "-outform", "DER", stdin=crl)
    elif form == "text":
        crl = openssl("crl", "-text", stdin=crl)
    elif form == "bundle":
        crl = ca.certificate.read_bytes() + crl.replace(b"\n", b"\r\n")
    elif form == "link":
        (ca.folder / "list").symlink_to(tmp_path / "target")
    (ca.folder / "list").write_bytes(crl)
    os.mkfifo(ca.folder / "fifo.crl")

    with messages.hold() as advice:
        done = run("signed_certificates", ca, requests=[csr])

    assert [message.cause for message in advice] == [f"1 revocation(s) imported from the CA's CRL {ca.folder}/list"]
    check = ("-crl_check", "-CRLfile", str(find_crl(ca)))
    assert "certificate revoked" in verify_with_openssl(ca.certificate, stolen, *check)
    assert "certificate revoked" not in verify_with_openssl(ca.certificate, done.results[0]["issued"], *check)


@pytest.mark.controller
def test_a_serial_number_that_no_crl_can_list_fails_the_import(ca: CaFiles, tmp_path: Path) -> None:
    from plays import problem_ends

    earlier = ca.folder / "earlier.crl"
    earlier.write_bytes(write_crl(ca, {"7F" * 21: REVOKED_AT}))

    def sign_first_crl() -> None:
        shutil.rmtree(ca.folder / "ca-records", ignore_errors=True)
        run("revoked_certificates", ca)

    sign = problem_ends.call(sign_first_crl)
    problem_ends.check("unlistable-serial-number", sign, "move that CRL", lambda _: earlier.rename(tmp_path / "moved"))


def test_dates_reasons_and_the_number_are_kept(ca: CaFiles) -> None:
    reasons = ["", ",keyCompromise", ",cessationOfOperation", ",superseded", ",CACompromise", ",certificateHold"]
    earlier = write_crl(ca, {f"1{n}": REVOKED_AT + reason for n, reason in enumerate(reasons)}, number="7F" * 10)
    (ca.folder / "crl.pem").write_bytes(earlier)
    run("revoked_certificates", ca)
    assert show_entries(find_crl(ca).read_bytes()) == show_entries(earlier) and len(show_entries(earlier)) == 6
    assert b"7F" * 9 + b"80" in openssl("crl", "-in", find_crl(ca), "-noout", "-crlnumber")
    formats = [json.loads(path.read_text())["format"] for path in ca.folder.glob("ca-records/*/revoked/*")]
    assert formats == ["keyops-revoked/2"] * 6

    (ca.folder / "crl.pem").unlink()
    assert not run("revoked_certificates", ca).changed
    assert run("revoked_certificates", ca, crl_days=7).changed
    assert show_entries(find_crl(ca).read_bytes()) == show_entries(earlier)


def test_entries_that_no_crl_may_have(ca: CaFiles, reported: list[messages.Message]) -> None:
    entries = {"00": REVOKED_AT, "11": "480101000000Z", "12": f"{REVOKED_AT},removeFromCRL"}
    (ca.folder / "crl.pem").write_bytes(write_crl(ca, entries))
    run("revoked_certificates", ca)

    assert "serial number(s) 0," in str(reported)
    (entry,) = show_entries(find_crl(ca).read_bytes())
    assert entry.startswith("11 ") and "2048" not in entry


def test_a_key_is_refused_once_its_imported_revocation_is_repeated(ca: CaFiles, tmp_path: Path) -> None:
    csr = authorities.create_csr(tmp_path, "laptop", USAGE)
    stolen = authorities.signed_by_openssl(ca, csr, "-set_serial", "0x1A")
    earlier = write_crl(ca, {"1A": f"{REVOKED_AT},keyCompromise"})
    (ca.folder / "crl.pem").write_bytes(earlier)
    run("revoked_certificates", ca)
    run("revoked_certificates", ca, certificates=[stolen])
    assert show_entries(find_crl(ca).read_bytes()) == show_entries(earlier)
    with pytest.raises(IssuerRefused):
        run("signed_certificates", ca, requests=[csr])


def test_only_a_crl_that_claims_to_be_the_cas_withholds_the_first(ca: CaFiles, tmp_path: Path) -> None:
    (tmp_path / "other").mkdir()
    entries = {"1A": REVOKED_AT}
    (ca.folder / "forged.crl").write_bytes(write_crl(authority(tmp_path / "other" / "ca"), entries))
    (ca.folder / "root.crl").write_bytes(write_crl(authority(tmp_path / "root"), entries))
    (ca.folder / "cut.crl").write_bytes(openssl("crl", "-outform", "DER", stdin=write_crl(ca, entries))[:-9])
    (ca.folder / "ca.der").write_bytes(openssl("x509", "-in", ca.certificate, "-outform", "DER"))
    (tmp_path / "former").mkdir()
    former = authority(tmp_path / "former" / "ca")
    shutil.copy(run("revoked_certificates", former).extra["crl"], ca.folder / "former.crl")
    with pytest.raises(StateError) as refusal:
        run("revoked_certificates", ca)
    assert re.findall(r"(\w+\.crl) names this CA", str(refusal.value)) == ["cut.crl", "forged.crl"]
    assert not list(ca.folder.glob("ca-records/*/crl.*"))

    (ca.folder / "cut.crl").unlink()
    with messages.collect([{"id": "unread-earlier-crl", "place": str(ca.folder / "forged.crl"), "key_id": ""}]):
        run("revoked_certificates", ca)
    assert not show_entries(find_crl(ca).read_bytes())


@pytest.mark.controller
def test_a_damaged_crl_stops_neither_issuance_nor_the_record_of_a_revocation(
    ca: CaFiles, tmp_path: Path, reported: list[messages.Message]
) -> None:
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry

    earlier = openssl("crl", "-outform", "DER", stdin=write_crl(ca, {"1A": REVOKED_AT}))
    (ca.folder / "earlier.crl").write_bytes(earlier[:-9])
    issuer = registry.load({"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}})
    issuer.predict_messages("/", None)
    (row,) = run("signed_certificates", ca, requests=[authorities.create_csr(tmp_path, "laptop", USAGE)]).results
    predicted, new_records, real = reported
    assert new_records.id == "new-ca-records"
    assert predicted == real and (real.id, real.place) == ("unread-earlier-crl", str(ca.folder / "earlier.crl"))
    assert run("revoked_certificates", ca, certificates=[row["issued"]]).results[0]["recorded"]
    assert not list(ca.folder.glob("ca-records/*/crl.*"))

    (ca.folder / "earlier.crl").write_bytes(earlier)
    run("revoked_certificates", ca)
    assert len(show_entries(find_crl(ca).read_bytes())) == 2


@pytest.mark.parametrize("limit", ["_MAX_FILES", "_MAX_TOTAL_SIZE"])
def test_an_incomplete_search_withholds_the_first_crl(ca: CaFiles, monkeypatch: pytest.MonkeyPatch, limit: str) -> None:
    monkeypatch.setattr(crl_search, limit, 1)
    with pytest.raises(StateError, match="too large to search"):
        run("revoked_certificates", ca)
