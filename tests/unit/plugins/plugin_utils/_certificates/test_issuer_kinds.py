# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A new kind of issuer is one class and one registration, and mistakes in the option ``issuer`` are named."""

from __future__ import annotations

from pathlib import Path
from typing import ClassVar

import pytest
from faults.outside import key_id
from issuers.authorities import CaFiles, authority, signed_by_openssl, verify_with_openssl
from issuers.scripted_acme import run_module
from plays import story
from rotation.renewing import Roles

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    IssuerRefused,
    KeyopsError,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers, revocation_outcomes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import Issuer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.revocation_outcomes import Outcome


class ToyIssuer(Issuer):
    """Signs with openssl, and notes each revocation in a file."""

    kind = "toy"
    options: ClassVar = {"directory": {"type": "path", "required": True}}

    @property
    def ca(self):
        return CaFiles(Path(self.settings["directory"]))

    def identify(self):
        return f"toy {self.ca.folder.name}"

    def check(self, context):
        if not self.ca.key.exists():
            raise IssuerRefused("the toy has no key")

    def issue(self, orders, context):
        return {"results": [{"issued": signed_by_openssl(self.ca, order["request"])} for order in orders]}

    def revoke(self, certificates, reason, context):
        def revoke_one(certificate):
            (self.ca.folder / "revoked").write_text(f"{certificate.subject.rfc4514_string()} {reason}")
            return Outcome("revoked", changed=True)

        return revocation_outcomes.revoke_each(certificates, revoke_one)


def test_a_new_kind_provisions_rotates_and_revokes(tmp_path, monkeypatch):
    monkeypatch.setitem(registry.KINDS, ToyIssuer.kind, ToyIssuer)
    ca = authority(tmp_path / "ca")
    issuer = {"toy": {"directory": str(ca.folder)}}
    host = story.create_scene(tmp_path / "scene").machine("web1")
    key = host.folder / "www.key"
    certificate = host.folder / "www.pem"
    request = {
        "path": str(host.folder / "www.csr"),
        "subject": "CN=www.example.com",
        "extended_key_usage": ["serverAuth"],
    }
    keys = [{"key": str(key), "usage": "authentication", "algorithm": "ec-p256", "request": request}]

    with pytest.raises(KeyopsError, match="the toy has no key"):
        host.run("provision", keys=keys, key_owner="web1", issuer={"toy": {"directory": str(tmp_path)}})
    assert not key.exists()

    host.run("provision", keys=keys, key_owner="web1", issuer=issuer)
    first = certificate.read_text()
    assert "OK" in verify_with_openssl(ca.certificate, first)

    Roles(host).rotate(keys, key_owner="web1", issuer=issuer, key_ids=[key_id(key)])
    assert certificate.read_text() != first
    assert "OK" in verify_with_openssl(ca.certificate, certificate.read_text())

    result = run_module("issuer_revocation", issuer=issuer, certificates=[first], reason="keyCompromise")
    assert [row["state"] for row in result["results"]] == ["revoked"]
    assert (ca.folder / "revoked").read_text() == "CN=www.example.com keyCompromise"


@pytest.mark.parametrize(
    ("issuer", "message"),
    [
        ({"autority": {}}, r"the kind autority is unknown \(did you mean authority\?\); it must have exactly one of"),
        ({"step": {}}, "the kind step is unknown; it must have exactly one of acme, pki, authority, tasks"),
        ({"tasks": "/a.yml", "pki": {"role": "web"}}, "it must have exactly one of"),
        (
            {"pki": {"role": "web", "mont": "pki"}},
            r"issuer.pki: for /a.key: the option mont is unknown \(did you mean mount",
        ),
        ({"authority": {"key": "/ca.key"}}, "certificate is missing; it needs certificate, key, and may have"),
        ({"acme": "https://acme.example.com"}, "it must be a dictionary; it needs account_key, directory"),
    ],
)
def test_a_mistake_is_named(issuer, message):
    with pytest.raises(OptionError, match=message):
        issuers.validate_issuer(issuer, "/a.key")


@pytest.mark.parametrize("name", ["key_passphrase:hunter2", "hunter2"])
def test_a_part_of_a_passphrase_is_not_named_as_an_option(name):
    with pytest.raises(OptionError, match="it has an unknown option") as refusal:
        issuers.validate_issuer({"authority": {"key": "/ca.key", "certificate": "/ca.pem", name: None}}, "/a.key")
    assert "hunter2" not in str(refusal.value)


def test_an_unknown_kind_is_named_in_a_revocation():
    with pytest.raises(OptionError, match="the kind acmee is unknown"):
        run_module("issuer_revocation", issuer={"acmee": {}}, certificates=[], reason="keyCompromise")


@pytest.mark.parametrize(
    ("issuer", "module"),
    [
        ({"authority": {"key": "/ca.key", "certificate": "/ca.pem", "host": "ca1"}}, "revoked_certificates"),
        ({"pki": {"role": "web"}}, "vault_revocation"),
    ],
)
def test_a_revocation_that_needs_another_module_fails_and_names_it(issuer, module):
    result = run_module("issuer_revocation", issuer=issuer, certificates=[], reason="keyCompromise")
    assert result["failed"]
    assert result["waiting"] in issuer
    assert module in result["msg"]
