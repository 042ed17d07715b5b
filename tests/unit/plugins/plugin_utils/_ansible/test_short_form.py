# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""``purpose`` and ``names`` expand to the long form, which every reader of keyops_keys sees."""

from __future__ import annotations

import pytest
from rotation.successors import list_successors

from ansible_collections.keyops.lifecycle.plugins.filter.card_certificates import card_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import csr_profiles
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import validation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import key_locations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.owners import declared_owners
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import short_form
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import (
    declared_keys,
    derived_items,
)

ISSUER = {"tasks": "/issue.yml"}
TOKEN_KEY = "pkcs11:token=hsm;object=www?module-path=/lib/token.so"
SHORT = {"key": "/tls/www.key", "purpose": "tls_server", "names": ["www.example.com", "192.0.2.7"], "reload": "nginx"}
LONG = {
    "key": "/tls/www.key",
    "usage": "authentication",
    "certificate": "/tls/www.pem",
    "request": {
        "path": "/tls/www.csr",
        "subject": {"CN": "www.example.com"},
        "subject_alt_name": ["DNS:www.example.com", "IP:192.0.2.7"],
        "extended_key_usage": ["serverAuth"],
    },
    "reload": "nginx",
}
MAIL = {"key": "/mail/anna.key", "purpose": "smime_encryption", "names": ["anna@example.com"]}
LABEL = "a" * 60


def select(item, module):
    return declared_keys.select([Declaration(item)], module, ISSUER, False)


def describe_csr(item, algorithm="ec-p256"):
    """Return the content of the CSR that a host would write for an item."""
    params, warnings = validation.read(option_specs.CSR_KEYS, {"keys": select(item, "csr")})
    assert warnings == []
    (options,) = params["keys"]
    return csr_profiles.build_desired_content(options, options["usage"], "0" * 64, algorithm).describe()


@pytest.mark.parametrize("module", declared_keys.MODULES)
def test_each_module_gets_the_same_from_both_forms(module):
    only_with_purpose = {"replace_placeholder": True} if module == "key_certificate" else {}
    assert select(SHORT, module) == [{**item, **only_with_purpose} for item in select(LONG, module)]


def test_expanding_again_changes_nothing_and_keeps_the_purpose():
    expanded = short_form.expand(SHORT)
    assert expanded["purpose"] == ["tls_server"]
    assert short_form.expand(expanded) == expanded
    assert short_form.expand(LONG) == LONG


@pytest.mark.parametrize(
    ("purpose", "algorithm", "key_usage", "extended"),
    [
        ("tls_server", "rsa-2048", ["digitalSignature"], ["serverAuth"]),
        (["TLS client", "tls_server"], "ec-p256", ["digitalSignature"], ["serverAuth", "clientAuth"]),
        ("smime_encryption", "rsa-3072", ["keyEncipherment", "dataEncipherment"], ["emailProtection"]),
        ("smime_encryption", "ml-kem-768", ["keyEncipherment"], ["emailProtection"]),
        ("smime_encryption", "ec-p256", ["keyAgreement"], ["emailProtection"]),
        ("smime_encryption", "x25519", ["keyAgreement"], ["emailProtection"]),
        ("smime_signing", "ed25519", ["digitalSignature", "nonRepudiation"], ["emailProtection"]),
        ("code_signing", "ec-p384", ["digitalSignature", "nonRepudiation"], ["codeSigning"]),
        ("ca", "ec-p384", ["keyCertSign", "cRLSign"], []),
    ],
)
def test_purpose_and_algorithm_give_the_usages(purpose, algorithm, key_usage, extended):
    item = {**SHORT, "purpose": purpose, "algorithm": algorithm, "names": ["a.example.com", "a@example.com"]}
    csr = describe_csr(item, algorithm)
    assert csr["key_usage"] == key_usage
    assert sorted(csr["extended_key_usage"]) == sorted(extended)
    assert csr["certificate_authority"] == (purpose == "ca")
    assert short_form.expand(item).get("reuse_key", False) == (purpose == "ca")


@pytest.mark.parametrize(
    ("purpose", "names", "subject", "alt_names"),
    [
        ("tls_server", "B\u00fccher.Example.", "CN=xn--bcher-kva.example", ["DNS:xn--bcher-kva.example"]),
        ("tls_server", ["*.fa\u00df.example"], "CN=*.xn--fa-hia.example", ["DNS:*.xn--fa-hia.example"]),
        ("tls_server", ["web1", "[2001:DB8:0::1]", "WEB1"], "CN=web1", ["DNS:web1", "IP:2001:db8::1"]),
        ("tls_server", ["dns:a_b.example"], "CN=a_b.example", ["DNS:a_b.example"]),
        ("tls_server", [f"{LABEL}.example", "b.example"], "CN=b.example", [f"DNS:{LABEL}.example", "DNS:b.example"]),
        ("tls_server", [f"*.{LABEL}.example"], f"DC={LABEL},DC=example", [f"DNS:*.{LABEL}.example"]),
        ("tls_client", ["backup", "spiffe://example/backup"], "CN=backup", ["URI:spiffe://example/backup"]),
        ("tls_client", ["db.example.com"], "CN=db.example.com", ["DNS:db.example.com"]),
        ("smime_signing", ["Anna M", "Anna@B\u00fccher.example"], "CN=Anna M", ["email:Anna@xn--bcher-kva.example"]),
        ("smime_signing", [f"{LABEL}@a.org"], f"1.2.840.113549.1.9.1={LABEL}@a.org", [f"email:{LABEL}@a.org"]),
        ("code_signing", "Example, Inc.", "CN=Example\\, Inc.", []),
        ("ca", ["ca.example.com"], "CN=ca.example.com", []),
    ],
)
def test_names_give_the_subject_and_the_alternative_names(purpose, names, subject, alt_names):
    csr = describe_csr({**SHORT, "purpose": purpose, "names": names})
    assert (csr["subject"], csr["subject_alt_name"]) == (subject, alt_names)


def test_explicit_options_win():
    request = {"path": "/csr/a.csr", "subject": "O=Example", "extended_key_usage": ["serverAuth", "ipsecIKE"]}
    expanded = short_form.expand({**SHORT, "request": request, "subject_alt_name": ["DNS:other.example"]})
    assert expanded["request"] == {**request, "subject_alt_name": ["DNS:other.example"]}
    assert expanded["certificate"] == "/csr/a.pem"
    assert short_form.expand({**SHORT, "purpose": "ca", "reuse_key": False})["reuse_key"] is False


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"purpose": "tls"}, "purpose: .* is not one of tls_server"),
        ({"purpose": []}, "purpose: it must be one of"),
        ({"purpose": ["smime_signing", "smime_encryption"]}, "purpose: one key cannot serve"),
        ({"usage": "key_transport"}, "usage: key_transport contradicts"),
        ({**MAIL, "usage": "signature"}, "usage: signature contradicts"),
        ({**MAIL, "algorithm": "ed25519"}, "algorithm: ed25519 contradicts"),
        ({"algorithm": "x25519"}, "algorithm: x25519 contradicts"),
        ({"request": {"extended_key_usage": ["codeSigning"]}}, "extended_key_usage: without serverAuth"),
        ({"request": {"certificate_authority": "yes"}}, "certificate_authority: true contradicts"),
        ({"purpose": "ca", "certificate_authority": False}, "certificate_authority: false contradicts"),
        ({"format": "age"}, "purpose: an age key"),
        ({"key": TOKEN_KEY}, "certificate: it is missing"),
        ({"key": "/tls/www.pem"}, "certificate: /tls/www.pem is the key itself"),
        ({"names": []}, "names: it is missing or empty"),
        ({"names": [None]}, "names: it must be a list of strings"),
        ({"names": ["a@example.com"]}, "names: tls_server needs"),
        ({**MAIL, "names": ["Anna"]}, "names: smime_encryption needs an email address"),
        ({"purpose": "ca", "names": ["\u00e4" * 33]}, "names: .* does not fit into a common name"),
        ({"names": ["IP:www"]}, "names: 'IP:www' is not of the form"),
        *[
            ({"names": [name]}, "names: .* is not a host name")
            for name in ("192.0.2.300", "*.com", "w*.example.com", "a_b.example", "a b", "\u00e4@example.com", "a:443")
        ],
    ],
)
def test_a_mistake_or_contradiction_is_an_error(options, message):
    item = {**SHORT, **options}
    with pytest.raises(OptionError, match=message) as raised:
        select(item, "csr")
    assert item["key"] in str(raised.value)


def test_names_need_a_purpose_but_only_a_csr_needs_names():
    with pytest.raises(OptionError, match="names: it needs a purpose"):
        select({**LONG, "names": ["www.example.com"]}, "private_key")
    assert select({"key": "/tls/www.key", "purpose": "tls_server"}, "key_rotation") == select(LONG, "key_rotation")


@pytest.mark.parametrize(
    ("options", "path"),
    [
        ({"key": "/tls/www.key"}, "/tls/www.csr"),
        ({"key": "/tls/www.example.com"}, "/tls/www.example.com.csr"),
        ({"key": "/private/www.key", "certificate": "/certs/www.crt"}, "/private/www.csr"),
        ({"key": TOKEN_KEY, "certificate": "/certs/www.crt"}, "/certs/www.csr"),
    ],
)
def test_the_csr_is_next_to_the_key_file_or_the_certificate(options, path):
    (selected,) = select({**options, "usage": "signature", "request": {"subject": "CN=www"}}, "csr")
    assert selected["path"] == path


def test_the_owner_of_a_short_item_is_known_from_the_options_read_for_other_hosts():
    read_options = {name: value for name, value in MAIL.items() if name in declared_owners.OPTIONS}
    (owned,) = declared_owners.read("mail1", [Declaration(read_options)], None)
    assert owned.is_certified
    assert owned.people == {"anna@example.com"}


def test_derived_items_have_the_long_form():
    row = {"key": SHORT["key"], "state": "due", "next": "/tls/www.key.next", "algorithm": "ec-p256"}
    (successor,) = list_successors([SHORT], [row], select(SHORT, "key_rotation"))
    (order,) = select(successor, "key_certificate")
    assert (order["path"], order["certificate"]) == ("/tls/www.csr.next", "/tls/www.pem.next")

    row = {"key": SHORT["key"], "path": "/tls/www.csr", "certificate": "/tls/www.pem"}
    waiting = derived_items.build_waiting_item(Declaration(SHORT), row)
    assert waiting["request"] == LONG["request"]
    assert key_locations.list_locations([Declaration(MAIL)]) == []

    export = {"format": "token", "dest": TOKEN_KEY, "keys": [{"key": MAIL["key"]}]}
    on_card = {"key": TOKEN_KEY, "purpose": "smime_signing", "request": {"path": "/mail/card.csr"}}
    assert card_certificates([export], [on_card]) == [{"key": TOKEN_KEY, "certificate": "/mail/card.pem"}]
