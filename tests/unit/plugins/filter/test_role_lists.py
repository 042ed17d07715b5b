# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lists that the roles make of a host's keys and of what modules say about them."""

from __future__ import annotations

import pytest
from rotation.successors import list_successors

from ansible_collections.keyops.lifecycle.plugins.filter.delivered_keys import delivered_keys
from ansible_collections.keyops.lifecycle.plugins.filter.exported_keys import exported_keys
from ansible_collections.keyops.lifecycle.plugins.filter.recovery_places import recovery_places
from ansible_collections.keyops.lifecycle.plugins.filter.retired_keys import retired_keys
from ansible_collections.keyops.lifecycle.plugins.filter.sources_below import sources_below


def test_a_successor_has_the_options_of_its_key_and_places_of_its_own() -> None:
    mail = {"key": "/mail.key", "usage": "key_agreement", "regenerate": "never", "mode": "0640"}
    keys = [
        {**mail, "request": {"path": "/mail.csr", "subject": "CN=mail"}, "certificate": "/old.pem"},
        {"key": "/plain.key", "algorithm": "x25519"},
        {"key": "/other.key"},
    ]
    rows = [
        {"key": "/mail.key", "next": "/mail.key.next", "state": "due", "algorithm": "ec-p256"},
        {"key": "/plain.key", "next": "/plain.key.next", "state": "ready", "algorithm": "ec-p256"},
        {"key": "/other.key", "next": "/other.key.next", "state": "current", "algorithm": "ec-p256"},
    ]
    rotated = [{"key": "/mail.key", "certificate": "/mail.pem"}, {"key": "/plain.key"}]
    assert list_successors(keys, rows, rotated) == [
        {
            "key": "/mail.key.next",
            "place": "/mail.key",
            "usage": "key_agreement",
            "algorithm": "ec-p256",
            "mode": "0640",
            "request": {"path": "/mail.csr.next", "subject": "CN=mail"},
            "certificate": "/mail.pem.next",
        },
        {"key": "/plain.key.next", "place": "/plain.key", "algorithm": "x25519"},
    ]


def test_old_keys_whose_time_is_over_go_with_the_passphrase_of_their_successor() -> None:
    old = [{"key": "/a.key.1", "retire": True}, {"key": "/a.key.2", "retire": False}]
    rows = [{"key": "/a.key", "old": old}, {"key": "/b.key", "old": [{"key": "/b.key.1", "retire": True}]}]
    keys = [{"key": "/a.key", "passphrase": "of this test"}, {"key": "/b.key"}]
    assert retired_keys(rows, keys) == [
        {"key": "/a.key.1", "state": "absent", "passphrase": "of this test"},
        {"key": "/b.key.1", "state": "absent"},
    ]


def test_a_key_in_two_exports_is_one_key() -> None:
    exports = [{"dest": "/a.p12", "keys": [{"key": "/a"}, {"key": "/b"}]}, {"dest": "/b.p12", "keys": [{"key": "/b"}]}]
    assert exported_keys(exports) == [
        {"key": "/a", "exported_to": ["/a.p12"]},
        {"key": "/b", "exported_to": ["/a.p12", "/b.p12"]},
    ]
    rows = [{"format": "pkcs12", "keys": [{"key": "/a", "usage": "signature"}, {"key": "/b", "usage": "signature"}]}]
    assert delivered_keys(exports, rows) == [{"key": "/a", "state": "absent"}, {"key": "/b", "state": "absent"}]


@pytest.mark.parametrize(
    ("requested", "revisions", "place"),
    [
        ("/asked.key", [("mail1", "/a.key")], "/asked.key"),
        (None, [("mail1", "/a.key")], "/a.key"),
        (None, [("mail1", "/a.key"), ("mail2", "/b.key")], "/a.key"),
        (None, [("mail1", "/a.key"), ("mail1", "/unlisted.key")], None),
        (None, [("mail1", "/c.P12#1")], None),
        (None, [("mail2", "/a.key")], None),
    ],
)
def test_a_key_goes_where_the_request_says_or_back_to_its_last_place(
    requested: str | None, revisions: list[tuple[str, str]], place: str | None
) -> None:
    keys = [{"key": "/a.key", "mode": "0640"}, {"key": "/b.key"}, {"key": "/c.P12#1"}]
    archived = [{"host": host, "place": where} for host, where in revisions]
    places = recovery_places([{"key_id": "k", "requested_place": requested, "revisions": archived}], keys, "mail1")
    options = {"mode": "0640"} if place == "/a.key" else {}
    assert places == ([{"key_id": "k", "key": place, **options}] if place else [])


def test_what_is_decrypted_lies_below_the_folder() -> None:
    source = {"src": "/var/mail/zoe", "format": "mbox"}
    assert sources_below([{**source, "dest": "mail"}], "/case") == [{**source, "dest": "/case/mail"}]


@pytest.mark.parametrize(
    ("location", "files"),
    [
        ("/keys/mail.key.next", {"certificate": "/keys/mail.pem.next"}),
        ("/old/keys_mail.key.next", {"certificate": "/old/keys_mail.pem.next"}),
        ("/keys/mail.key.0123456789abcdef", {"certificate": "/keys/mail.pem.0123456789abcdef"}),
        ("/old/keys_mail.key.0123456789abcdef", {"certificate": "/old/keys_mail.pem.0123456789abcdef"}),
    ],
)
def test_a_recovered_successor_or_predecessor_is_protected_like_its_key(location: str, files: dict) -> None:
    protection = {"passphrase": "secret", "mode": "0640", "group": "mail"}
    keys = [{"key": "/keys/mail.key", "certificate": "/keys/mail.pem", **protection}]
    rows = [{"key_id": "a", "requested_place": location}, {"key_id": "b", "requested_place": "/keys/other.key.next"}]
    assert recovery_places(rows, keys, "host") == [
        {"key_id": "a", "key": location, **protection, **files},
        {"key_id": "b", "key": "/keys/other.key.next"},
    ]


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ([], None),  # key_recovery chooses the file
        ([{"key": "/a.key"}], None),
        ([{"key": "/a.key", "certificate": "/a.key"}], "/a.key.crt.0123456789abcdef"),
    ],
)
def test_a_predecessor_without_a_separate_certificate_path(keys: list, expected: str | None) -> None:
    row = {"key_id": "0123456789abcdef" * 4, "requested_place": "/a.key.0123456789abcdef"}
    (item,) = recovery_places([row], keys, "host")
    assert item.get("certificate") == expected


@pytest.mark.parametrize(("listed", "requested"), [("/keys//a.key", "/keys/a.key"), ("/keys/a.key", "/keys/./a.key")])
def test_a_recovered_key_is_protected_however_its_path_is_spelt(listed: str, requested: str) -> None:
    rows = [{"key_id": "a", "requested_place": requested}]
    places = recovery_places(rows, [{"key": listed, "passphrase": "secret"}], "host")
    assert places == [{"key_id": "a", "key": requested, "passphrase": "secret"}]


def test_an_absent_item_protects_a_requested_key_but_is_no_default_destination() -> None:
    absent = [{"key": "/a.key", "state": "absent", "usage": "key_agreement", "passphrase": "secret"}]
    rows = [
        {"key_id": "a", "requested_place": "/a.key"},
        {"key_id": "b", "revisions": [{"host": "host", "place": "/a.key"}]},
    ]
    assert recovery_places(rows, [], "host", absent) == [{"key_id": "a", "key": "/a.key", "passphrase": "secret"}]


def test_a_requested_token_gets_the_pin_of_its_item_in_upper_case() -> None:
    rows = [{"key_id": "a", "requested_place": "pkcs11:object=mail", "revisions": []}]
    (item,) = recovery_places(rows, [{"key": "PKCS11:object=mail", "pin": "1234"}], "host")
    assert item["pin"] == "1234"
