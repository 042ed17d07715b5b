# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which issuer certifies each key of a list, and where its certificate is stored."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations

AUTHORITY = {"authority": {"key": "/ca.key", "certificate": "/ca.pem", "key_passphrase": "made for this test"}}
PKI = {"pki": {"role": "tls"}}


def item(name: str, **more: object) -> dict:
    return {"key": f"/{name}.key", "usage": "authentication", "request": {"path": f"/{name}.csr"}, **more}


def by_issuer(keys: list[dict], default: object) -> list[issuers.IssuerGroup]:
    return issuers.group_by_issuer(declarations.read(keys), default)


def test_the_host_s_issuer_is_for_all_that_have_a_request_and_name_no_other() -> None:
    keys = [
        *(item("a"), item("b", issuer=PKI), item("c", issuer=False), item("d", state="absent")),
        *({"key": "/e.key", "usage": "signature"}, item("f", certificate="/certs/f.pem", passphrase="secret")),
    ]
    first, second = by_issuer(keys, AUTHORITY)
    assert (first["kind"], first["settings"], second["kind"]) == ("authority", AUTHORITY["authority"], "pki")
    assert [wanted["certificate"] for wanted in first["certificates"]] == ["/a.pem", "/certs/f.pem"]
    assert first["certificates"][0] == {
        "key": "/a.key",
        "path": "/a.csr",
        "certificate": "/a.pem",
        "usage": "authentication",
        "issuer_id": "",
        "keep_ca": True,
        "terms": {"days": "365", "crl_url": "", "ca_issuers_url": "", "ocsp_url": ""},
    }
    assert "keep_ca" not in second["certificates"][0]
    assert first["certificates"][1]["passphrase"] == "secret"
    assert [wanted["certificate"] for wanted in second["certificates"]] == ["/b.pem"]
    assert by_issuer(keys[:1], {}) == [] and by_issuer([], AUTHORITY) == []


def test_only_keys_on_tokens_have_certificates_renewed() -> None:
    keys = [item("a"), item("b", key="pkcs11:token=ops;object=b")]
    (group,) = by_issuer(keys, PKI)
    assert ["renew_days" in wanted for wanted in group["certificates"]] == [False, True]


def test_a_rotation_knows_the_same_certificate() -> None:
    keys = [item("a"), item("b", issuer=False), item("c", issuer=PKI)]
    assert [options.get("certificate") for options in key_options(keys, "key_rotation", AUTHORITY)] == [
        "/a.pem",
        None,
        "/c.pem",
    ]
    assert [options.get("certificate") for options in key_options(keys, "key_rotation")] == [None, None, "/c.pem"]


@pytest.mark.parametrize(
    "wrong",
    [
        *(item("a", issuer={**PKI, **AUTHORITY}), item("a", issuer={"acme": {}}), item("a", issuer="pki")),
        *(item("a", issuer={"pki": {}}), item("a", issuer={"pki": {"role": "a", "url": "b"}})),
        *(item("a", issuer={"tasks": "certify.yml"}), item("a", issuer={"authority": {"key": "/ca.key"}})),
        *(item("a", issuer=PKI, key="/a.pem"), {"key": "/a.key", "issuer": PKI}),
    ],
)
def test_what_is_no_issuer_is_said_without_its_secrets(wrong: dict) -> None:
    with pytest.raises(OptionError) as raised:
        by_issuer([wrong], None)
    assert "made for this test" not in str(raised.value)
