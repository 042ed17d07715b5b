# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The entries of keyops_people_keys, their policy, and the help desk's certificate."""

from __future__ import annotations

import datetime

import pytest
from cryptography import x509
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    OptionError,
    PolicyError,
    PolicyRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import declared_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import help_desk, key_entries
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people.key_entries import KeyEntry, KeyPaths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people.staff_list import Row

PATHS = KeyPaths.from_stem("/work/entry")
MAIL = {"purpose": "smime_encryption"}
SIGNING = {"purpose": "smime_signing"}
EFS = {"usage": "key_transport", "request": {"extended_key_usage": ["msEFS"]}}
VPN = {"usage": "authentication", "extended_key_usage": ["ipsecIKE", "clientAuth"]}
ADDRESSES = ("anna@example.com", "b@example.com")


def read(*entries: object, policy: object = None) -> list[KeyEntry]:
    return key_entries.read(list(entries), "self_signed", policy)[0]


def test_the_default_is_the_encryption_key_alone() -> None:
    assert key_entries.read(None, "self_signed", None) == (read(MAIL), [])


@pytest.mark.parametrize(
    ("written", "algorithm"),
    [
        (SIGNING, "rsa-3072"),
        ({"usage": "signature", "extended_key_usage": "emailProtection"}, "rsa-3072"),
        ({**SIGNING, "algorithm": "ec-p256"}, "ec-p256"),
        (VPN, "ec-p256"),
    ],
)
def test_a_mail_signing_key_is_rsa_by_default(written: dict, algorithm: str) -> None:
    [entry] = read(written)
    assert entry.build_item(Row("007", "Anna", ADDRESSES), KeyPaths.from_stem("/work/key"))["algorithm"] == algorithm


def test_entries_are_named_after_what_they_are_for() -> None:
    assert [(entry.name, entry.usage, entry.position) for entry in read(MAIL, SIGNING, EFS, VPN)] == [
        ("smime_encryption", "key_transport", 0),
        ("smime_signing", "signature", 1),
        ("key_transport-msEFS", "key_transport", 2),
        ("authentication-clientAuth-ipsecIKE", "authentication", 3),
    ]


def test_the_fingerprint_depends_on_the_algorithm_but_not_on_the_spelling() -> None:
    [default] = read(MAIL)
    [elliptic] = read({**MAIL, "algorithm": "ec-p256"})
    assert elliptic.name == default.name
    assert elliptic.fingerprint != default.fingerprint
    assert read({"usage": "key_transport", "algorithm": "rsa-3072", "extended_key_usage": "emailProtection"}) == [
        default
    ]


@pytest.mark.parametrize(
    ("name", "common_name"),
    [
        *((name, name) for name in ("Doe, O=Evil+x", "#0c0141", "ceo@example.com", "DNS:a.example", "{{ 1 }}", "Зоя")),
        ("Я" * 33, ADDRESSES[0]),
    ],
)
def test_a_name_stays_text_in_the_csr(scene: story.Scene, name: str, common_name: str) -> None:
    host = scene.machine("station")
    [entry] = read({**SIGNING, "algorithm": "ec-p256", "request": {"subject": {"O": "Example"}}})
    item = entry.build_item(Row("007", name, ADDRESSES), KeyPaths.from_stem(f"{host.folder}/{entry.name}"))
    for module in ("private_key", "csr"):
        host.run(module, keys=declared_keys.select([Declaration(item)], module, None, False))

    csr = x509.load_pem_x509_csr((host.folder / "smime_signing.csr").read_bytes())
    assert [attribute.value for attribute in csr.subject] == ["Example", common_name]
    alt_names = csr.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert list(alt_names) == [x509.RFC822Name(address) for address in ADDRESSES]
    assert item["key_owner"] == "007"


def test_an_address_that_is_too_long_for_a_common_name_is_the_subject() -> None:
    address = "a" * 60 + "@example.com"
    item = read(MAIL)[0].build_item(Row("1", "a" * 65, (address,)), PATHS)
    assert item["request"]["subject"] == {"emailAddress": address}


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ("smime_signing", "must be a dictionary"),
        ({}, "purpose: it is missing"),
        (MAIL, "an earlier entry is also for smime_encryption"),
        ({**SIGNING, "passphrase": "the secret"}, "cannot have passphrase"),
        ({**SIGNING, "request": {"subject_alt_name": ["email:a@example.com"]}}, "cannot have subject_alt_name"),
        ({**EFS, "archive": False}, "cannot have archive"),
        ({**SIGNING, "subject": {"commonName": "All"}}, "remove CN"),
        ({**SIGNING, "subject": "O=Example"}, "dictionary"),
        ({**SIGNING, "issuer": False}, "no issuer"),
        ({**SIGNING, "issuer": {"autority": {}}}, "autority"),
        ({"purpose": "ca"}, "CA's key"),
        ({"purpose": "tls_server"}, "server's"),
        ({"usage": "key_agreement", "algorithm": "x25519"}, "PKCS#12"),
        ({"usage": "key_transport", "algorithm": "ec-p256"}, "cannot have the usage"),
        ({"usage": "key_transport", "extended_key_usage": ["codeSigning"]}, "not allowed"),
    ],
)
def test_the_mistakes_of_all_entries_are_reported(entry: object, message: str) -> None:
    with pytest.raises(OptionError, match=rf"keyops_people_keys\[1\]: .*{message}.*keyops_people_keys\[2\]") as raised:
        read(MAIL, entry, {"purpose": "mail"})
    assert "the secret" not in str(raised.value)
    assert "sample" not in str(raised.value)


def build_policy(usage: str, rule: object) -> dict:
    return {"usages": {usage: {"export": rule}}}


@pytest.mark.parametrize(
    ("entry", "policy", "message"),
    [
        (SIGNING, "default", "usages.signature.export: once"),
        (SIGNING, build_policy("signature", "token"), "usages.signature.export: once"),
        (VPN, build_policy("signature", "once"), "usages.authentication.export: once"),
        (MAIL, build_policy("key_transport", "token"), "usages.key_transport.export: allowed"),
        (MAIL, {"all_usages": {"export": "never"}}, "usages.key_transport.export: allowed"),
        (MAIL, {"all_usages": {"algorithms": ["ec-p256"]}}, "rsa-3072"),
        (MAIL, {"all_usages": {"protection": ["token"]}}, "protection"),
        (EFS, "cabf-smime", "lacks emailProtection"),
    ],
)
def test_a_policy_refuses_an_entry(entry: dict, policy: object, message: str) -> None:
    with pytest.raises(PolicyRefused, match=message):
        read(entry, policy=policy)


def test_export_once_allows_a_signing_entry_and_an_unenforced_rule_warns() -> None:
    policy = {"extends": "cabf-smime", **build_policy("signature", "Once")}
    assert key_entries.read([MAIL, SIGNING], "self_signed", policy)[1] == []
    policy = build_policy("signature", {"value": "never", "enforce": False})
    [warning] = key_entries.read([SIGNING], "self_signed", policy)[1]
    assert "export: once" in warning.format()


@pytest.mark.parametrize("policy", [build_policy("key_transport", "once"), {"all_usages": {"export": "once"}}])
def test_export_once_is_only_for_signing_usages(policy: dict) -> None:
    with pytest.raises(PolicyError, match="export"):
        read(MAIL, policy=policy)


def test_the_help_desk_is_a_path_or_pem_and_excludes_plaintext(scene: story.Scene) -> None:
    path = scene.agents[0].folder / "encryption.pem"
    expected = host_side.openssl("x509", "-in", path, "-outform", "DER")
    assert help_desk.read_recipient(str(path), False) == help_desk.read_recipient(path.read_text(), False) == expected
    assert help_desk.read_recipient(None, True) is None
    with pytest.raises(OptionError, match="contradicts"):
        help_desk.read_recipient(str(path), True)
    with pytest.raises(OptionError, match="keyops_people_plaintext_pages: true"):
        help_desk.read_recipient("", False)


@pytest.mark.parametrize(
    ("name", "message"), [("missing.pem", "does not exist"), ("encryption.key", "private key"), ("signing.pem", "")]
)
def test_the_help_desk_needs_an_encryption_certificate(scene: story.Scene, name: str, message: str) -> None:
    with pytest.raises(OptionError, match=f"keyops_people_passwords_to: .*{message}"):
        help_desk.read_recipient(str(scene.agents[0].folder / name), False)


def test_an_expired_help_desk_is_refused(scene: story.Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(times, "now", lambda: datetime.datetime(2200, 1, 1, tzinfo=datetime.UTC))
    with pytest.raises(OptionError, match="expired"):
        help_desk.read_recipient(str(scene.agents[0].folder / "encryption.pem"), False)


@pytest.mark.parametrize(
    ("purpose", "logins"), [("tls_client", ["UPN:aberg@corp"]), ("smime_signing", []), ("smime_encryption", [])]
)
def test_addresses_are_as_written_and_only_a_client_has_the_upn(purpose, logins):
    row = Row("1", "Anna", ("z@x.org", "a@x.org"), written_addresses=("Z@x.org", "a@x.org"), upn="aberg@corp")
    (entry,) = read({"purpose": purpose})
    assert entry.build_item(row, PATHS)["request"]["subject_alt_name"] == ["email:Z@x.org", "email:a@x.org", *logins]
