# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The kinds of key locations, and the names that a rotation derives."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.batches import map_by_kind
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import (
    AGE,
    FILE,
    TOKEN,
    KeyLocation,
)

KEY_ID = "0123456789abcdef" * 4
QUERY = "?module-path=/lib/object=x.next"


@pytest.mark.parametrize(
    ("text", "kind", "normal_form", "file"),
    [
        ("//etc/./tls//www.key", FILE, "/etc/tls/www.key", "//etc/./tls//www.key"),
        ("/etc//age.txt#age", AGE, "/etc/age.txt#age", "/etc//age.txt"),
        ("/etc/age.txt#age-0123456789abcdef", AGE, "/etc/age.txt#age-0123456789abcdef", "/etc/age.txt"),
        (f"pkcs11:object=a{QUERY}", TOKEN, f"pkcs11:object=a{QUERY}", None),
        ("PKCS11:object=a#age", TOKEN, "PKCS11:object=a#age", None),
    ],
)
def test_a_location_has_one_kind(text, kind, normal_form, file):
    location = KeyLocation.parse(text)
    assert (location.kind, location.normal_form, location.file) == (kind, normal_form, file)


@pytest.mark.parametrize(
    ("item", "rotation_dir", "successor", "predecessor"),
    [
        ({"key": "/tls/www.key"}, None, "/tls/www.key.next", "/tls/www.key.0123456789abcdef"),
        ({"key": "/tls/www.key"}, "/old/", "/old/tls_www.key.next", "/old/tls_www.key.0123456789abcdef"),
        ({"key": "/age.txt", "format": "age"}, None, "/age.txt.next", "/age.txt#age-0123456789abcdef"),
        (
            {"key": f"pkcs11:token=t;object=a%20b;type=private{QUERY}"},
            "/old",
            f"pkcs11:token=t;object=a%20b.next;type=private{QUERY}",
            f"pkcs11:token=t;object=a%20b.0123456789abcdef;type=private{QUERY}",
        ),
    ],
)
def test_names_of_successor_and_predecessor(item, rotation_dir, successor, predecessor):
    location = KeyLocation.of_item(item)
    assert location.locate_successor(rotation_dir) == successor
    assert location.locate_predecessor(KEY_ID, rotation_dir) == predecessor
    assert KeyLocation.parse(successor).is_successor
    assert not location.is_successor


@pytest.mark.parametrize("text", ["/www.next/key", f"pkcs11:token=t.next;object=a{QUERY}"])
def test_only_the_name_has_a_rotation_suffix(text):
    location = KeyLocation.parse(text)
    for derived in (text, location.locate_successor(), location.locate_predecessor(KEY_ID)):
        assert KeyLocation.parse(derived).without_rotation_suffix == text


def test_tokens_come_first_and_results_keep_the_order_of_the_items():
    batches = []

    def work(_kind, batch):
        batches.append(batch)
        return [text.upper() for text in batch]

    results = map_by_kind(["/a", "pkcs11:b", "/c"], lambda text: KeyLocation.parse(text).kind, work)
    assert batches == [["pkcs11:b"], ["/a", "/c"]]
    assert results == ["/A", "PKCS11:B", "/C"]


@pytest.mark.parametrize(
    ("text", "declared_key", "needs_pin"),
    [
        ("/etc/a.key", "/etc/a.key", False),
        ("/etc/keys.txt#age-0123456789abcdef", "/etc/keys.txt", False),
        ("PKCS11:object=a", "PKCS11:object=a", True),
        ("pkcs11:object=a?pin-source=/etc/pin", "pkcs11:object=a?pin-source=/etc/pin", False),
    ],
)
def test_a_location_determines_its_item_and_whether_a_pin_is_needed(text, declared_key, needs_pin):
    parsed = KeyLocation.parse(text)
    assert (parsed.declared_key, parsed.needs_pin) == (declared_key, needs_pin)


def test_only_a_scheme_is_written_in_lower_case() -> None:
    assert KeyLocation.parse("PKCS11:token=Ops;object=A:B").with_lower_case_scheme == "pkcs11:token=Ops;object=A:B"
    assert KeyLocation.parse("/Keys/A:B.key").with_lower_case_scheme == "/Keys/A:B.key"


def test_each_key_of_a_file_has_its_own_location() -> None:
    assert KeyLocation.parse("/keys.txt#age").locate_key("ab" * 32) == "/keys.txt#age-" + "ab" * 8
    assert KeyLocation.parse("/mail.key").locate_key("ab" * 32) == "/mail.key"


@pytest.mark.parametrize(
    ("text", "found", "is_selected"),
    [
        ("/tls/ca.key", "/tls/ca.key", True),
        ("/tls/ca.key", "/tls/ca.key.next", False),
        ("pkcs11:token=t;object=ca", "pkcs11:token=t;serial=1;object=ca;id=%01;type=private?module-path=/lib.so", True),
        ("pkcs11:token=t;object=ca", "pkcs11:token=t;object=www", False),
        ("pkcs11:token=t;id=%02", "pkcs11:token=t;object=ca;id=%01", False),
        ("pkcs11:token=t", "/tls/ca.key", False),
        ("pkcs11:slot-id=1", "pkcs11:slot-id=1", False),
    ],
)
def test_a_location_selects_a_found_key(text, found, is_selected):
    assert KeyLocation.parse(text).selects(found) is is_selected


@pytest.mark.parametrize(
    ("text", "identity", "store_identity"),
    [
        ("//tls/./www.key", "/tls/www.key", "file:"),
        ("pkcs11:token=t;object=a?module-path=/a.so&pin-source=/pin", "pkcs11:token=t;object=a", "pkcs11:token=t"),
        ("PKCS11:type=private;object=%61;token=%74?module-path=/b.so", "pkcs11:token=t;object=a", "pkcs11:token=t"),
        ("pkcs11:model=m;serial=1;token=t;id=%01;object=a", "pkcs11:token=t;object=a", "pkcs11:token=t"),
        ("pkcs11:id=%0a;serial=1", "pkcs11:serial=1;id=%0A", "pkcs11:serial=1"),
        ("pkcs11:token=t%3bobject%3da?module-path=/a.so", "pkcs11:token=t%3Bobject%3Da", "pkcs11:token=t%3Bobject%3Da"),
        ("pkcs11:slot-id=1", "pkcs11:slot-id=1", "pkcs11:slot-id=1"),
    ],
)
def test_the_identity_has_neither_access_nor_spelling(text, identity, store_identity):
    location = KeyLocation.parse(text)
    assert (location.identity, location.store_identity) == (identity, store_identity)


@pytest.mark.parametrize(
    ("text", "is_named_after", "is_predecessor"),
    [
        ("/etc/www.key.0123456789abcdef", True, True),
        (f"pkcs11:object=www.0123456789abcdef;type=private{QUERY}", True, True),
        ("pkcs11:object=www%2E0123456789abcdef", True, True),
        ("/etc/age.txt#age-0123456789abcdef", True, False),
        ("/etc/age.txt#age-fedcba9876543210", False, False),
        ("/etc/age.txt#age", False, False),
        ("/etc/www.key", False, False),
        ("/etc/www.key.fedcba9876543210", False, False),
        ("/etc/www.key.0123456789abcdef.bak", False, False),
        ("/etc/0123456789abcdef.key", False, False),
        ("/etc/www-0123456789abcdef", False, False),
        (f"/etc/www.{KEY_ID}", False, False),
        ("/etc/keys.0123456789abcdef/www.key", False, False),
        ("/etc/mail.p12#0123456789abcdef", False, False),
        ("pkcs11:serial=0123456789abcdef;object=www", False, False),
        ("pkcs11:object=www?pin-source=/etc/pin.0123456789abcdef", False, False),
    ],
)
def test_only_the_name_that_a_rotation_gives_marks_a_predecessor(text, is_named_after, is_predecessor):
    location = KeyLocation.parse(text)
    assert (location.is_named_after(KEY_ID), location.is_predecessor(KEY_ID)) == (is_named_after, is_predecessor)


@pytest.mark.parametrize("rotation_dir", [None, "/var/old"])
@pytest.mark.parametrize("text", ["/etc/www.key", "/etc/age.txt#age", f"pkcs11:token=t;object=a%20b{QUERY}"])
def test_a_predecessor_is_recognized_where_a_rotation_keeps_it(text, rotation_dir):
    kept = KeyLocation.parse(text).locate_predecessor(KEY_ID, rotation_dir)
    assert KeyLocation.parse(kept).is_named_after(KEY_ID)


@pytest.mark.parametrize(
    ("text", "expected"), [("pkcs11:object=www", True), ("pkcs11:object=www.next", False), ("/etc/www.key", False)]
)
def test_only_an_activated_key_on_a_token_may_have_other_users(text, expected):
    assert KeyLocation.parse(text).may_have_other_users is expected
