# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key reference is an absolute path with one spelling, or a whole PKCS#11 URI; no message repeats a PIN."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyReferenceError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations import uri
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import reference


@pytest.mark.parametrize(
    ("text", "path"),
    [
        ("/etc/keyops/mail.key", "/etc/keyops/mail.key"),
        ("//etc/./keyops//mail.key", "/etc/keyops/mail.key"),
        ("/with space/and:colon?x=y", "/with space/and:colon?x=y"),
        ("/a/..b/c..", "/a/..b/c.."),
    ],
)
def test_paths(text, path):
    parsed = reference.parse_path(text)
    assert (parsed.text, parsed.path) == (text, path)


@pytest.mark.parametrize(
    "text",
    [
        "",
        "mail.key",
        "./mail.key",
        "~/mail.key",
        "/",
        "/etc/",
        "/etc/.",
        "/etc/..",
        "/a/../b",
        "/a\0b",
        "/a\nb",
        "C:\\key",
        "/srv/anna.p12#2019",
    ],
)
def test_others_are_refused(text):
    with pytest.raises(KeyReferenceError):
        reference.parse_path(text)


URI = "pkcs11:token=ops;object=mail;type=private?module-path=/usr/lib/hsm.so"


def test_a_uri_names_library_token_and_object():
    parsed = uri.parse_key(URI)
    assert (parsed.token, parsed.label, parsed.module_path) == ("ops", "mail", "/usr/lib/hsm.so")


@pytest.mark.parametrize(
    "text",
    [
        "pkcs11:",
        "pkcs11:token=ops;object=mail",
        "pkcs11:token=ops?module-path=/usr/lib/hsm.so",
        "pkcs11:object=mail?module-path=/usr/lib/hsm.so",
        "pkcs11:manufacturer=maker;object=mail?module-path=/usr/lib/hsm.so",
    ],
)
def test_a_uri_that_leaves_something_open_is_refused(text):
    with pytest.raises(KeyReferenceError):
        uri.parse_key(text)


def test_where_only_files_are_taken_a_uri_is_refused():
    with pytest.raises(KeyReferenceError, match=r"a key on a token \(pkcs11: URI\) cannot be used here"):
        reference.parse_path(URI)


@pytest.mark.parametrize("read", [uri.parse_key, reference.parse_path])
@pytest.mark.parametrize("scheme", ["pkcs11:", "PKCS11:"])
def test_pins_are_not_repeated(read, scheme):
    with pytest.raises(KeyReferenceError) as caught:
        read(f"{scheme}token=ops;object=mail?module-path=/usr/lib/hsm.so&pin-value=8d10")
    assert "8d10" not in str(caught.value)


def test_a_key_in_place_of_a_path_is_not_repeated():
    with pytest.raises(KeyReferenceError) as caught:
        reference.parse_path("-----BEGIN PRIVATE KEY----- MIIEvQ")
    assert "MIIEvQ" not in str(caught.value)
