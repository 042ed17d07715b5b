# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""key_certificate: what an issuer gave is put beside its key, or refused; openssl plays every issuer, good and bad."""

from __future__ import annotations

import contextlib
import datetime
import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest
from faults.outside import inspect_vault
from issuers import authorities
from issuers.authorities import CaFiles, authority, signed_by_openssl
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    CertificateRefused,
    FileError,
    FileMissing,
    KeyopsError,
    OptionError,
    PolicyRefused,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import (
    certificate_files,
    certificate_restore,
    uninstalled_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import csr_profiles
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens.signing import TokenKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.authority_issuer import (
    AuthorityIssuer,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    bans,
    key_notes,
    reported_revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

KEYS = {
    "mail": ("key_transport", "rsa-2048", ["emailProtection"]),
    "tls": ("authentication", "ec-p256", ["serverAuth"]),
}


@dataclass(frozen=True)
class Certified:
    """A host with an archived key and one that signs, their requests, and an authority that openssl is."""

    host: story.Machine
    made: CaFiles

    def item(self, name: str, **more: object) -> dict:
        """Of the option ``keys``."""
        path = self.host.folder / name
        names = {"subject": f"CN={name}", "subject_alt_name": [f"DNS:{name}.example.com"]}
        purposes = {"extended_key_usage": KEYS[name][2]}
        return {"path": f"{path}.csr", "certificate": f"{path}.pem", **names, **purposes, **more}

    def run(self, *items: dict, **options: object) -> dict:
        return self.host.run("key_certificate", keys=list(items), **options)

    def request(self, *names: str, **more: object) -> None:
        """Make the requests."""
        kept = ("path", "subject", "subject_alt_name", "extended_key_usage", "tls_feature", "extensions")
        items = [{name: value for name, value in self.item(key, **more).items() if name in kept} for key in names]
        keys = [{"key": str(self.host.folder / f"{name}.key"), **item} for name, item in zip(names, items)]
        self.host.run("csr", keys=keys)

    def issue(self, name: str, *extensions: str, **more: object) -> str:
        """As requested, or with these extensions only."""
        asked = (self.host.folder / f"{name}.csr").read_text()
        if not extensions:
            return signed_by_openssl(self.made, asked)
        file = self.host.folder.parent / "extensions"
        file.write_text("\n".join(extensions))
        return signed_by_openssl(self.made, asked, "-copy_extensions", "none", "-extfile", file, **more)

    def read_pem(self, name: str) -> str | None:
        path = self.host.folder / f"{name}.pem"
        return path.read_text() if path.exists() else None


@pytest.fixture(name="make", scope="module")
def _make(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Certified]:
    scene = story.create_scene(tmp_path_factory.mktemp("certifying"), agents=2)
    made = authority(scene.folder / "authority")

    def make(name: str) -> Certified:
        host = scene.machine(name)
        paths = {name: str(host.folder / f"{name}.key") for name in KEYS}
        keys = [{"key": paths[name], "usage": usage, "algorithm": kind} for name, (usage, kind, dummy) in KEYS.items()]
        host.run("private_key", keys=keys)
        groups = scene.groups()
        host.run("key_archive", keys=[{"key": paths["mail"]}], key_owner=host.name, recovery_groups=groups)
        case = Certified(host, made)
        case.request(*KEYS)
        return case

    return make


@pytest.fixture(name="case")
def _case(make: Callable[[str], Certified], request: pytest.FixtureRequest) -> Certified:
    return make(re.sub("[^a-z0-9]+", "-", request.node.name.lower())[5:60])


def body(pem: str) -> str:
    return "".join(pem.split())


def test_what_is_as_requested_is_put_there_once(case: Certified) -> None:
    missing = case.run(case.item("mail"), case.item("tls"), check_mode=True)
    assert missing["changed"] and [row["changed"] for row in missing["results"]] == [True, True]
    assert [body(row["request"]) for row in missing["results"]] == [
        body((case.host.folder / f"{name}.csr").read_text()) for name in KEYS
    ]
    assert [row["usage"] for row in missing["results"]] == ["key_transport", "authentication"]
    issued = {name: case.issue(name) for name in KEYS}
    by = case.made.certificate.read_text()
    items = [case.item(name, issued=issued[name], issued_by=by) for name in KEYS]
    assert case.run(*items, check_mode=True)["changed"] and case.read_pem("mail") is None
    done = case.run(*items)
    assert done["changed"] and done["warnings"] == [] and done["results"][0]["subject"] == "CN=mail"
    assert {name: body(case.read_pem(name) or "") for name in KEYS} == {
        name: body(text) for name, text in issued.items()
    }
    assert (case.host.folder / "mail.pem").stat().st_mode & 0o777 == 0o644
    again = case.run(*[case.item(name, issued=case.issue(name)) for name in KEYS])
    assert not again["changed"] and body(case.read_pem("mail") or "") == body(issued["mail"])


def list_changes(result: dict) -> dict:
    """Return the fields that differ in a certificate's diff, without those that every renewal changes."""
    (diff,) = result["diff"]
    before, after = diff["before"], diff["after"]
    assert before.keys() == after.keys() and before["serial"] != after["serial"]
    fields = before.keys() - {"serial", "not_before", "not_after"}
    return {name: (before[name], after[name]) for name in fields if before[name] != after[name]}


@pytest.mark.parametrize(
    ("edit", "changes"),
    [
        ({"renew": True}, {}),
        ({"subject": "CN=new"}, {"subject": ("CN=tls", "CN=new")}),
        ({"subject_alt_name": ["DNS:new.test"]}, {"subject_alt_name": (["DNS:tls.example.com"], ["DNS:new.test"])}),
        ({"extended_key_usage": ["clientAuth"]}, {"extended_key_usage": (["serverAuth"], ["clientAuth"])}),
        ({"tls_feature": ["status_request"]}, {"extensions": ({}, {"1.3.6.1.5.5.7.1.24": "3003020105"})}),
    ],
)
def test_diff_has_only_changes(case: Certified, edit: dict, changes: dict) -> None:
    case.run(case.item("tls", issued=case.issue("tls")))
    case.request("tls", **edit)

    assert list_changes(case.run(case.item("tls", **edit), check_mode=True)) == changes
    assert list_changes(case.run(case.item("tls", issued=case.issue("tls"), **edit))) == changes


def test_diff_keeps_a_purpose_that_the_issuer_adds(case: Certified) -> None:
    added = ("extendedKeyUsage=serverAuth,clientAuth", "subjectAltName=DNS:tls.example.com")
    case.run(case.item("tls", issued=case.issue("tls", "keyUsage=critical,digitalSignature", *added)))
    edit = {"subject_alt_name": ["DNS:new.test"]}
    case.request("tls", **edit)

    assert list(list_changes(case.run(case.item("tls", **edit), check_mode=True))) == ["subject_alt_name"]


GOOD = {
    "mail": ("keyUsage=critical,keyEncipherment", "extendedKeyUsage=emailProtection"),
    "tls": ("keyUsage=critical,digitalSignature", "extendedKeyUsage=serverAuth"),
}


@pytest.mark.parametrize(
    "extensions",
    [
        (GOOD["mail"][0], f"{GOOD['mail'][1]},clientAuth"),
        (f"{GOOD['mail'][0]},dataEncipherment", f"{GOOD['mail'][1]},clientAuth"),
    ],
)
def test_other_forms_for_encryption_only_are_taken(case: Certified, extensions: tuple[str, ...]) -> None:
    issued = case.issue("mail", *extensions)
    assert case.run(case.item("mail", issued=issued))["changed"] and body(case.read_pem("mail") or "") == body(issued)


def test_a_certificate_for_efs_needs_no_key_usage(case: Certified) -> None:
    efs = {"extended_key_usage": ["msEFS"]}
    case.request("mail", **efs)
    assert case.run(case.item("mail", issued=case.issue("mail", "extendedKeyUsage=msEFS"), **efs))["changed"]


FREEIPA_BITS = "nonRepudiation,keyEncipherment,dataEncipherment"
TOO_MUCH = {
    "mail": [
        ("keyUsage=critical,keyEncipherment,digitalSignature", GOOD["mail"][1]),
        ("keyUsage=critical,keyEncipherment,nonRepudiation", GOOD["mail"][1]),
        ("keyUsage=critical,keyAgreement", GOOD["mail"][1]),
        (f"keyUsage=critical,digitalSignature,{FREEIPA_BITS}", "extendedKeyUsage=serverAuth,emailProtection"),
        (GOOD["mail"][1],),
        (GOOD["mail"][0],),
        (GOOD["mail"][0], "extendedKeyUsage=emailProtection,serverAuth"),
        (GOOD["mail"][0], "extendedKeyUsage=anyExtendedKeyUsage"),
    ],
    "tls": [
        ("keyUsage=critical,digitalSignature,dataEncipherment,cRLSign", GOOD["tls"][1]),
        ("keyUsage=critical,nonRepudiation,dataEncipherment", GOOD["tls"][1]),
        ("keyUsage=critical,digitalSignature,keyEncipherment", "extendedKeyUsage=serverAuth,ipsecIKE"),
        ("keyUsage=critical,digitalSignature,keyCertSign", GOOD["tls"][1]),
        (GOOD["tls"][0], "extendedKeyUsage=serverAuth,codeSigning"),
        (*GOOD["tls"], "basicConstraints=critical,CA:TRUE"),
    ],
}


@pytest.mark.parametrize("bit", ["keyEncipherment", "keyAgreement", "dataEncipherment,keyAgreement", FREEIPA_BITS])
def test_an_ordinary_tls_certificate_is_installed(case: Certified, bit: str) -> None:
    issued = case.issue("tls", f"keyUsage=critical,digitalSignature,{bit}", GOOD["tls"][1])
    assert case.run(case.item("tls", issued=issued))["changed"]


@pytest.mark.parametrize("name", TOO_MUCH)
def test_more_than_the_usage_is_refused(case: Certified, name: str) -> None:
    """The old state stays, the other key gets its certificate, and the vault's log tells it."""
    other = "tls" if name == "mail" else "mail"
    good = case.issue(other, *GOOD[other])
    for extensions in TOO_MUCH[name]:
        bad = case.issue(name, *extensions)
        with pytest.raises(CertificateRefused, match=f"{name}.pem"):
            case.run(case.item(name, issued=bad), case.item(other, issued=good))
        assert case.read_pem(name) is None and body(case.read_pem(other) or "") == body(good), extensions
        event = inspect_vault(case.host.vault_path).events()[-1]
        assert (event["action"], event["outcome"], event["host"]) == ("certify", "refused", case.host.name)
        assert len(event["keys"]) == 1
        (case.host.folder / f"{other}.pem").unlink()


def test_what_belongs_to_another_key_or_issuer_is_refused(case: Certified) -> None:
    by = case.made.certificate.read_text()
    other = authority(case.host.folder.parent / f"other-{case.host.name}")
    namesake = authority(other.folder / case.made.folder.name)
    for issued, issuer in (
        (case.issue("tls"), by),
        (case.issue("mail"), other.certificate.read_text()),
        (case.issue("mail") + namesake.certificate.read_text(), None),
        ("no certificate", None),
        (case.issue("mail")[:200], None),
    ):
        with pytest.raises(CertificateRefused):
            case.run(case.item("mail", issued=issued, issued_by=issuer))
    assert case.read_pem("mail") is None


@pytest.mark.parametrize(
    ("requested", "subject", "is_reported"),
    [("CN=TLS.example.com", "/", False), ("CN=tls", "/", True), ("CN=tls.example.com", "/CN=other", True)],
)
def test_a_ca_may_omit_a_common_name_that_is_an_alternative_name(
    case: Certified, requested: str, subject: str, is_reported: bool
) -> None:
    case.request("tls", subject=requested)
    issued = signed_by_openssl(case.made, (case.host.folder / "tls.csr").read_text(), "-subj", subject)
    done = case.run(case.item("tls", subject=requested, issued=issued))
    assert done["changed"] and ("the subject is" in str(done.get("warnings"))) == is_reported


def test_names_that_the_issuer_changed_are_told_and_not_asked_for_again(case: Certified) -> None:
    issued = case.issue("tls", *GOOD["tls"], "subjectAltName=DNS:other.example.com")
    done = case.run(case.item("tls", issued=issued))
    (warning,) = done["warnings"]
    assert "left out DNS:tls.example.com" in warning and "added DNS:other.example.com" in warning
    assert not case.run(case.item("tls"))["changed"]


def test_purposes_and_extensions_of_somebody_s_own(case: Certified, reported: list) -> None:
    """They must be those of the task, and what the issuer leaves out is told."""
    own = {
        "extended_key_usage": ["serverAuth", "1.2.3.4.5"],
        "tls_feature": ["status_request"],
        "extensions": [{"oid": "1.2.3.4", "value": "05:00"}],
    }
    case.request("tls", **own)
    with pytest.raises(OptionError, match="extensions"):
        case.run(case.item("tls", **{**own, "extensions": []}), check_mode=True)
    other = case.issue("tls", GOOD["tls"][0], "extendedKeyUsage=serverAuth,1.2.3.4.6")
    with pytest.raises(CertificateRefused, match=r"1\.2\.3\.4\.6"):
        case.run(case.item("tls", issued=other, **own))
    without = case.issue("tls", GOOD["tls"][0], "extendedKeyUsage=serverAuth,1.2.3.4.5", "1.2.3.4=DER:05:00")
    case.run(case.item("tls", issued=without, **own))
    (problem,) = [message for message in reported if message.id == "certificate-lacks-requested-content"]
    assert problem.cause.endswith("the CA has left out the extension 1.3.6.1.5.5.7.1.24")


def test_who_asks_for_other_names_gets_another_certificate(case: Certified) -> None:
    case.run(case.item("tls", issued=case.issue("tls")))
    wanted = {"subject_alt_name": ["DNS:new.example.com"]}
    with pytest.raises(OptionError, match="subject_alt_name"):
        case.run(case.item("tls", **wanted))
    case.request("tls", **wanted)
    os.utime(case.host.folder / "tls.csr", (2e9, 2e9))
    assert case.run(case.item("tls", **wanted), check_mode=True)["changed"]
    assert case.run(case.item("tls", issued=case.issue("tls"), **wanted))["changed"]
    assert "new.example.com" in host_side.openssl("x509", "-text", "-in", case.host.folder / "tls.pem").decode()


def test_a_certificate_that_ends_soon_is_renewed_where_that_is_asked_for(
    case: Certified, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It is valid for seven days: the second half begins after 3 days and 12 hours, however early one asks."""
    case.run(case.item("tls", issued=case.issue("tls")))
    now = times.now()
    for days, renewed in ((3, False), (4, True)):
        monkeypatch.setattr(times, "now", lambda days=days: now + datetime.timedelta(days=days))
        assert case.run(case.item("tls", renew_days=30), check_mode=True)["changed"] is renewed
        assert not case.run(case.item("tls"), check_mode=True)["changed"]


def test_a_file_that_is_handed_over_is_used_up(case: Certified) -> None:
    handed = case.host.folder / "mail.pem.issued"
    with pytest.raises(OptionError, match=r"mail\.pem\.issued"):
        case.run(case.item("mail"))
    handed.write_text(case.issue("mail", "keyUsage=digitalSignature"))
    with pytest.raises(CertificateRefused):
        case.run(case.item("mail"))
    assert not handed.exists() and case.read_pem("mail") is None
    handed.write_text(case.issue("mail"))
    assert case.run(case.item("mail"))["changed"]
    assert not handed.exists() and case.read_pem("mail")


def test_an_error_page_fails_only_its_own_key(case: Certified) -> None:
    handed = case.host.folder / "mail.pem.issued"
    handed.write_text("<html>pending</html>")
    with pytest.raises(CertificateRefused, match=r"mail\.pem: it is not a readable certificate"):
        case.run(case.item("mail"), case.item("tls", issued=case.issue("tls")))
    assert not handed.exists() and case.read_pem("tls")


def test_what_is_no_certificate_is_neither_touched_nor_told(case: Certified) -> None:
    """Whatever the paths name, a private key does not leave the host."""
    key = case.host.folder / "tls.key"
    before = key.read_bytes()
    pair = case.host.folder / "pair.pem"
    pair.write_bytes(before + case.issue("tls").encode())
    cases = (("certificate", key), ("certificate", pair), ("path", key), ("certificate", case.host.folder / "mail.csr"))
    for option, path in cases:
        with pytest.raises(FileError) as raised:
            case.run({**case.item("tls", issued=case.issue("tls")), option: str(path)})
        assert "PRIVATE" not in str(raised.value)
    assert key.read_bytes() == before
    with pytest.raises(FileMissing):
        case.run({**case.item("tls"), "path": str(case.host.folder / "none.csr")})


def test_a_policy_judges_what_was_issued(case: Certified) -> None:
    policy = {"usages": {"authentication": {"certificate_max_validity": {"value": "2d", "source": "a test"}}}}
    with pytest.raises(PolicyRefused, match="valid for"):
        case.run(case.item("tls", issued=case.issue("tls")), policy=policy)
    assert case.read_pem("tls") is None


def test_a_certificate_that_has_ended_or_is_cut_off_is_replaced(case: Certified, tmp_path: Path) -> None:
    place = case.host.folder / "tls.pem"
    place.write_text(case.issue("tls")[:300])
    assert case.run(case.item("tls", issued=case.issue("tls")))["changed"]
    place.write_text(signed_by_openssl(case.made, (case.host.folder / "tls.csr").read_text(), "-days", "-1"))
    with pytest.raises(CertificateRefused, match="not currently valid"):
        case.run(case.item("tls", issued=place.read_text()))
    assert case.run(case.item("tls", issued=case.issue("tls")))["changed"]


def test_a_refused_certificate_is_kept_and_not_ordered_again(case: Certified) -> None:
    """It is for clients, and the CSR for a server."""
    refused = case.issue("tls", GOOD["tls"][0], "extendedKeyUsage=clientAuth")
    printed = host_side.openssl("x509", "-noout", "-serial", stdin=refused.encode()).decode()
    serial = f"{int(printed[7:], 16):x}"
    with pytest.raises(CertificateRefused):
        case.run(case.item("tls", issued=refused, issuer_id="one"))
    (kept,) = case.host.folder.glob(f"**/refused/{serial}-*.pem")
    assert kept.read_text() == refused
    events = len(inspect_vault(case.host.vault_path).events())
    for check_mode in (True, False):
        with pytest.raises(CertificateRefused, match=serial):
            case.run(case.item("tls", issuer_id="one"), check_mode=check_mode)
    assert len(inspect_vault(case.host.vault_path).events()) == events
    assert case.run(case.item("tls", issuer_id="two"), check_mode=True)["changed"]
    case.request("tls", subject="CN=other")
    assert case.run(case.item("tls", issuer_id="one", subject="CN=other"), check_mode=True)["changed"]
    case.run(case.item("tls", issued=case.issue("tls"), subject="CN=other"))
    assert list(kept.parent.iterdir()) == [kept]


def test_a_shortened_lifetime_is_a_warning_but_no_bit_that_mail_does_not_need(case: Certified) -> None:
    names = "subjectAltName=DNS:mail.example.com"
    assert not case.run(case.item("mail", issued=case.issue("mail", *GOOD["mail"], names)))["warnings"]
    for days, count in ((7, 0), (8, 1)):
        done = case.run(case.item("tls", issued=case.issue("tls"), days=days), check_mode=True)
        assert len(done["warnings"]) == count


def test_the_path_is_picked_from_a_reply_in_pkcs7(case: Certified, tmp_path: Path) -> None:
    leaf, by = case.issue("tls"), case.made.certificate.read_text()
    (tmp_path / "all").write_text(by + authority(tmp_path / "extra").certificate.read_text() + leaf)
    reply = host_side.openssl("crl2pkcs7", "-nocrl", "-certfile", tmp_path / "all", "-outform", "DER")
    (case.host.folder / "tls.pem.issued").write_bytes(reply)
    (warning,) = case.run(case.item("tls", issued_by=by))["warnings"]
    assert case.read_pem("tls") == leaf + by and "CN=extra" in warning
    (case.host.folder / "tls.pem.next").write_bytes(reply)
    assert not case.run(case.item("tls", certificate=str(case.host.folder / "tls.pem.next")))["changed"]


def test_only_a_csr_that_was_wrong_replaces_its_certificate(case: Certified) -> None:
    """timeStamping was not critical in earlier releases."""
    stamps = {"subject": None, "subject_alt_name": []}
    usages = ("keyUsage=critical,digitalSignature,nonRepudiation", "extendedKeyUsage=timeStamping")
    (case.host.folder / "tsa.csr").write_text(authorities.create_csr(case.host.folder, "tsa", *usages))
    item = case.item("tls", path=str(case.host.folder / "tsa.csr"), **stamps)
    case.run({**item, "issued": case.issue("tsa")})
    key = {"key": str(case.host.folder / "tsa.key"), "usage": "signature", "subject": "CN=tsa"}
    case.host.run("csr", keys=[{**key, "path": item["path"], "extended_key_usage": ["timeStamping"]}])
    assert case.run(item, check_mode=True)["changed"]


def test_a_token_s_csr_of_an_earlier_release_lacks_the_derived_address(case: Certified) -> None:
    """The token cannot sign another one."""
    usage, subject = "keyUsage=critical,keyAgreement", "/emailAddress=a@example.com"
    text = authorities.create_csr(case.host.folder, "mail", usage, subject=subject)
    (case.host.folder / "mail.csr").write_text(text)
    item = case.item("mail", subject=subject, subject_alt_name=[], extended_key_usage=[], certificate_authority=False)
    assert case.run(item, check_mode=True)["changed"]
    kept = csr_profiles.extract_content(csr_profiles.load(text.encode()))
    facts = key_file.read_facts((case.host.folder / "mail.key").read_bytes(), None)
    key = TokenKey(facts, private=None, pin="", stored_csrs=None, stored_csr=(b"", kept))
    assert key.build_csr_content(item, "key_agreement") == kept


def file_issuer(ca: CaFiles) -> dict:
    return {"authority": {"key": str(ca.key), "certificate": str(ca.certificate), "days": 7}}


def run_to_failure(case: Certified, *items: dict, **options: object) -> dict:
    """Return the result of a task that fails for some of its items."""
    with pytest.raises(KeyopsError) as raised:
        case.run(*items, **options)
    return raised.value.result


def list_error_classes(result: dict) -> list[str | None]:
    return [row["error"] and row["error"]["class"] for row in result["results"]]


def open_case_vault(case: Certified) -> object:
    return open_vault({"backend": "sqlite", "path": str(case.host.vault_path)}, False)


@pytest.fixture(name="orders")
def _orders(monkeypatch: pytest.MonkeyPatch) -> list:
    """The CSRs that were submitted to an issuer."""
    submitted = []
    submit = issuing.submit

    def record(issuer: dict, items: list, context: object) -> list:
        submitted.extend(items)
        return submit(issuer, items, context)

    monkeypatch.setattr(issuing, "submit", record)
    return submitted


def test_a_problem_of_one_item_costs_no_order_and_stops_no_other(case: Certified, orders: list) -> None:
    folder, issuer = case.host.folder, file_issuer(case.made)
    (folder / "foreign.pem").write_text(case.issue("tls"))
    (folder / "link.pem").symlink_to(folder / "elsewhere.pem")
    problems = [
        ("OptionError", {"subject": "CN=other"}),
        ("FileMissing", {"certificate": str(folder / "no/such/mail.pem")}),
        ("FileError", {"certificate": str(folder / "link.pem")}),
        ("FileError", {"certificate": str(folder / "mail.key")}),
        ("KeyExists", {"certificate": str(folder / "foreign.pem"), "key": str(folder / "other.key")}),
        ("OptionError", {"issuer": {"tasks": str(folder / "missing.yml")}}),
    ]
    for error_class, change in problems:
        items = (case.item("mail", **{"issuer": issuer, **change}), case.item("tls", issuer=issuer, renew=True))
        for check_mode in (True, False):
            orders.clear()
            result = run_to_failure(case, *items, check_mode=check_mode)
            assert list_error_classes(result) == [error_class, None] and result["error_class"] == error_class, change
            assert [row["changed"] for row in result["results"]] == [False, True] and "waiting" not in result
            assert len(orders) == (0 if check_mode else 1)
            assert result["results"][0]["error"]["message"] in result["msg"]


def test_a_banned_key_and_a_refused_certificate_are_both_named(case: Certified) -> None:
    (row,) = case.run(case.item("mail"), check_mode=True)["results"]
    with contextlib.closing(open_case_vault(case)) as vault:
        bans.add(vault, {row["key_id"]: ""}, "stolen")
    refused = case.issue("tls", GOOD["tls"][0], "extendedKeyUsage=clientAuth")
    result = run_to_failure(case, case.item("mail", issued=case.issue("mail")), case.item("tls", issued=refused))
    assert list_error_classes(result) == ["BannedRefused", "CertificateRefused"] and case.read_pem("mail") is None
    assert "mail.pem" in result["msg"] and "tls.pem" in result["msg"]


def test_a_malformed_issuer_stops_the_task_before_any_change(case: Certified) -> None:
    with pytest.raises(OptionError, match="exactly one of"):
        case.run(case.item("tls", issuer=file_issuer(case.made)), case.item("mail", issuer={"other": {}}))
    assert case.read_pem("tls") is None


def test_a_key_that_needs_no_certificate_passes_no_check(case: Certified) -> None:
    (case.host.folder / "live.pem").write_text(case.issue("tls"))
    (case.host.folder / "tls.pem").symlink_to("live.pem")
    (row,) = case.run(case.item("tls", issuer={"tasks": "/no/such.yml"}))["results"]
    assert row["error"] is None and not row["changed"]


def test_an_issuer_is_checked_once_per_usage(case: Certified, monkeypatch: pytest.MonkeyPatch) -> None:
    checked = []
    monkeypatch.setattr(AuthorityIssuer, "check", lambda _issuer, context: checked.append(context.usage))
    issuer, folder = file_issuer(case.made), case.host.folder
    (folder / "copy.csr").write_text((folder / "tls.csr").read_text())
    copy = case.item("tls", issuer=issuer, path=str(folder / "copy.csr"), certificate=str(folder / "copy.pem"))
    case.run(case.item("tls", issuer=issuer), copy, case.item("mail", issuer=issuer), check_mode=True)
    assert checked == ["authentication", "key_transport"]


@pytest.mark.parametrize("failing", ["mail", "tls"])
def test_a_failed_installation_is_not_ordered_again(
    case: Certified, orders: list, monkeypatch: pytest.MonkeyPatch, failing: str
) -> None:
    items = [case.item(name, issuer=file_issuer(case.made)) for name in KEYS]
    replace_all = safe_files.replace_all

    def fill_disk(files: list, observed: list = ()) -> None:
        for number, file in enumerate(files):
            if file.path.endswith(f"/{failing}.pem"):
                raise FileError(f"{file.path}: the disk is full")
            replace_all([file], observed[number : number + 1])

    with monkeypatch.context() as patch:
        patch.setattr(safe_files, "replace_all", fill_disk)
        result = run_to_failure(case, *items)
    assert list_error_classes(result) == ["FileError" if name == failing else None for name in KEYS]
    assert [row["changed"] for row in result["results"]] == [name != failing for name in KEYS]
    assert case.run(*items)["changed"] and case.read_pem(failing) and len(orders) == 2
    assert not list((case.host.folder / "state/uninstalled").iterdir())


def test_the_old_chain_stays_if_it_verifies_a_lone_leaf(case: Certified, tmp_path: Path) -> None:
    chain = case.made.certificate.read_text()
    case.run(case.item("tls", issued=case.issue("tls") + chain))
    leaf = case.issue("tls")
    case.run(case.item("tls", issued=leaf, renew=True))
    assert case.read_pem("tls") == leaf + chain
    other = signed_by_openssl(authority(tmp_path / "other"), (case.host.folder / "tls.csr").read_text())
    with pytest.raises(CertificateRefused, match="came without a chain"):
        case.run(case.item("tls", issued=other, renew=True))
    assert case.read_pem("tls") == leaf + chain


@pytest.mark.parametrize(
    ("certificate", "expected"),
    [("certs/tls.pem", "certs_tls.pem.issued"), ("work/certs_tls.pem.next", "certs_tls.pem.next.issued")],
)
def test_replies_go_to_rotation_dir(case: Certified, certificate: str, expected: str) -> None:
    folder = case.host.folder
    (folder / "ca.yml").write_text("[]")
    item = case.item("tls", certificate=str(folder / certificate), rotation_dir=str(folder / "work"))
    (row,) = case.run({**item, "issuer": {"tasks": str(folder / "ca.yml")}})["waiting"]
    assert row["issued_path"] == str(folder / "work" / expected)
    Path(row["issued_path"]).write_text(case.issue("tls"))
    assert case.run(item)["changed"] and not list(folder.rglob("*.issued"))


def test_an_unusable_rotation_dir_fails_only_the_keys_that_wait_for_tasks(case: Certified) -> None:
    folder = case.host.folder
    (folder / "ca.yml").write_text("[]")
    tasks, missing = {"tasks": str(folder / "ca.yml")}, str(folder / "no/such/work")
    mail = case.item("mail", issuer=file_issuer(case.made), rotation_dir=missing)
    result = run_to_failure(case, mail, case.item("tls", issuer=tasks, rotation_dir=missing))
    assert list_error_classes(result) == [None, "FileMissing"]

    namesakes = []
    for name in KEYS:
        (folder / name).mkdir()
        path = str(folder / name / "certs/site.pem")
        namesakes.append(case.item(name, issuer=tasks, certificate=path, rotation_dir=str(folder / "work")))
    assert list_error_classes(run_to_failure(case, *namesakes)) == ["OptionError", "OptionError"]


def renew_in_place(case: Certified, layout: str = "pem") -> tuple[dict, Path]:
    """Install three generations of the TLS key's certificate in a file of this layout; return the item and the file."""
    folder = case.host.folder
    key, passphrase = folder / "tls.key", None
    path = key if layout == "combined" else folder / f"tls.{layout}"
    if layout == "der":
        path.write_bytes(host_side.openssl("x509", "-outform", "DER", stdin=case.issue("tls").encode()))
    elif layout == "p12":
        passphrase = "a-password-of-the-keystore"
        (folder / "first.pem").write_text(case.issue("tls"))
        files = ("-inkey", key, "-in", folder / "first.pem", "-out", path)
        host_side.openssl("pkcs12", "-export", *files, "-passout", f"pass:{passphrase}")
        key = path
    item = case.item("tls", key=str(key), certificate=str(path), passphrase=passphrase, issuer_id="one", renew=True)
    for _generation in range(3):
        case.run({**item, "issued": case.issue("tls") + case.made.certificate.read_text()})
    return {**item, "issuer": file_issuer(case.made)}, path


def read_chain(item: dict) -> tuple[bytes, ...]:
    return tuple(part.der for part in certificate_files.read(item["certificate"], item["passphrase"]).certificates)


@pytest.mark.parametrize("layout", ["pem", "der", "combined", "p12"])
def test_a_rollback_is_followed_by_no_order(case: Certified, orders: list, layout: str) -> None:
    item, path = renew_in_place(case, layout)
    state_dir = str(case.host.folder / "state")
    path.chmod(0o640)
    previous = read_chain(item)
    case.run(item)
    rejected = read_chain(item)
    assert certificate_restore.find_previous(item, state_dir) == previous != rejected

    for _repetition in range(2):
        certificate_restore.restore(item, state_dir)
        assert read_chain(item) == previous and certificate_restore.find_previous(item, state_dir) == ()
    assert path.stat().st_mode & 0o777 == 0o640
    assert path.read_bytes().startswith(b"-----") == (layout in ("pem", "combined"))
    assert not case.run({**item, "renew": False})["changed"]

    (case.host.folder / "ca.yml").write_text("[]")
    result = case.run({**item, "issuer": {"tasks": str(case.host.folder / "ca.yml")}})
    assert read_chain(item) == rejected and len(orders) == 1 and "waiting" not in result
    assert any("/uninstalled/" in warning for warning in result["warnings"])
    assert certificate_restore.find_previous(item, state_dir) == previous


@pytest.mark.parametrize("cause", ["reported", "csr", "issuer", "due", "revoked", "discarded"])
def test_a_rejected_certificate_is_replaced(
    case: Certified, orders: list, monkeypatch: pytest.MonkeyPatch, cause: str
) -> None:
    item, _path = renew_in_place(case)
    state_dir = str(case.host.folder / "state")
    rejected = read_chain(item)
    certificate_restore.restore(item, state_dir)
    if cause == "csr":
        case.request("tls", subject="CN=other")
        item["subject"] = "CN=other"
    elif cause == "issuer":
        item["issuer_id"] = "two"
    elif cause == "due":
        later = times.now() + datetime.timedelta(days=4)
        monkeypatch.setattr(times, "now", lambda: later)
    elif cause == "revoked":
        with contextlib.closing(open_case_vault(case)) as vault:
            key_notes.add_revocations(vault, {canonical.hash_bytes(rejected[0]): "operator"})
    elif cause == "reported":
        with contextlib.closing(open_case_vault(case)) as vault:
            reported_revocations.record(vault, [canonical.hash_bytes(rejected[0])])
    else:
        os.remove(certificate_restore.describe_rejected(item, state_dir).rpartition(" ")[2])
    case.run(item)
    assert len(orders) == 1 and read_chain(item)[0] != rejected[0]


def test_a_rejected_certificate_is_validated_again_and_then_dropped(case: Certified) -> None:
    item, _path = renew_in_place(case)
    state_dir = str(case.host.folder / "state")
    certificate_restore.restore(item, state_dir)
    policy = {"usages": {"authentication": {"certificate_max_validity": {"value": "2d", "source": "a test"}}}}
    with pytest.raises(PolicyRefused):
        case.run(item, policy=policy)
    assert not uninstalled_certificates.read(state_dir, item["certificate"])["content"]


def test_a_restore_that_was_killed_can_be_repeated(case: Certified) -> None:
    item, path = renew_in_place(case)
    state_dir = str(case.host.folder / "state")
    previous, content = certificate_restore.find_previous(item, state_dir), path.read_bytes()
    certificate_restore.restore(item, state_dir)
    path.write_bytes(content)  # as if only the rejected certificate had been saved
    certificate_restore.restore(item, state_dir)
    assert read_chain(item) == previous


def test_a_service_s_copy_of_the_leaf_does_not_shorten_the_backup(case: Certified) -> None:
    item, _path = renew_in_place(case)
    served = {"key": item["key"], "certificate": item["certificate"], "leaf": str(case.host.folder / "leaf.pem")}
    state_dir = str(case.host.folder / "state")
    host_side.run_flow("key_services", keys=[served], state_dir=state_dir)
    previous = read_chain(item)
    case.run(item)
    host_side.run_flow("key_services", keys=[served], state_dir=state_dir)
    assert certificate_restore.find_previous(item, state_dir) == previous and len(previous) == 2


def test_another_key_s_certificate_is_never_restored(case: Certified) -> None:
    (case.host.folder / "tls.pem").write_text(case.issue("mail"))
    case.run(case.item("tls", issued=case.issue("tls")))
    item, state_dir = case.item("tls", key=None, passphrase=None), str(case.host.folder / "state")
    assert certificate_restore.find_previous(item, state_dir) == ()
    with pytest.raises(StateError, match="no previous certificate"):
        certificate_restore.restore(item, state_dir)
