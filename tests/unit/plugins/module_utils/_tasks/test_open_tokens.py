# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tokens of a task: which are the same, whose PIN it is, and what is said when they cannot be opened."""

from __future__ import annotations

import sys
from dataclasses import replace
from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations import uri
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import open_tokens
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.open_tokens import (
    OpenToken,
    OpenTokens,
    RequestedKey,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import library
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens.library import TokenFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens.objects import TokenObject

OPS = TokenFacts(0, "", "ops", "maker", "model", "0001", ("TOKEN_INITIALIZED",), "1.0", "2.0")


def asked(text, pin="1234"):
    whole = f"pkcs11:{text}?module-path=/usr/lib/hsm.so"
    return RequestedKey(whole, uri.parse(whole), pin)


@pytest.fixture
def logins(monkeypatch):
    """The PINs of all logins; the library has one token, ``ops`` with the serial number 0001."""
    made = []

    class Session:
        def __init__(self, token, pin, writable):
            made.append(pin)

        def __enter__(self):
            return self

        def __exit__(self, *raised):
            made.append("out")

    monkeypatch.setattr(open_tokens.session, "opened", Session)
    monkeypatch.setattr(library, "load", lambda path: path)
    monkeypatch.setattr(library, "list_tokens", lambda loaded: [(OPS, SimpleNamespace())])
    return made


def test_a_token_by_two_names_is_logged_in_to_once(logins):
    keys = [asked("token=ops;object=a"), asked("serial=0001;object=b"), asked("token=ops;object=c")]
    with OpenTokens(keys, None) as tokens:
        assert logins == ["1234"]
        assert {id(tokens.get_token(key.key)) for key in keys} == {id(tokens.all[0])}
        assert [key.uri.label for key in tokens.all[0].requested_keys] == ["a", "b", "c"]
    assert logins == ["1234", "out"]


@pytest.mark.parametrize(
    ("flags", "missing_ok", "is_opened"),
    [
        (("LOGIN_REQUIRED",), True, False),
        (("LOGIN_REQUIRED",), False, True),
        (("LOGIN_REQUIRED", "USER_PIN_INITIALIZED"), True, True),
        ((), True, True),
    ],
)
def test_check_mode_treats_a_token_without_user_pin_as_missing(logins, monkeypatch, flags, missing_ok, is_opened):
    facts = replace(OPS, flags=(*OPS.flags, *flags))
    monkeypatch.setattr(library, "list_tokens", lambda loaded: [(facts, SimpleNamespace())])
    keys = [asked("token=ops;object=a"), asked("token=ops;object=b"), asked("serial=0001;object=c")]

    with OpenTokens(keys, None, missing_ok) as tokens:
        assert [tokens.get_token(key.key) is not None for key in keys] == [is_opened] * 3
        assert logins == (["1234"] if is_opened else [])


def test_two_pins_for_one_token_are_refused_before_any_login(logins):
    with (
        pytest.raises(errors.OptionError, match="a different PIN") as caught,
        OpenTokens([asked("token=ops;object=a"), asked("serial=0001;object=b", "5678")], None),
    ):
        pass
    assert "5678" not in str(caught.value)
    assert logins == []


def test_a_missing_token(logins):
    missing = [asked("token=ops;object=a"), asked("token=none;object=b")]
    with pytest.raises(errors.TokenMissing, match="object=b"), OpenTokens(missing, None):
        pass
    assert logins == []
    with OpenTokens(missing, None, missing_ok=True) as tokens:
        assert tokens.get_token(missing[0].key) is tokens.all[0]
        assert tokens.get_token(missing[1].key) is None


def test_a_missing_python_library_is_reported_as_such(monkeypatch):
    monkeypatch.setattr(library, "pkcs11", None)
    with (
        pytest.raises(errors.MissingLibrary, match="Install python-pkcs11 "),
        OpenTokens([asked("token=ops;object=a")], None),
    ):
        pass


def test_a_python_library_whose_compiled_part_does_not_load_is_reported_as_such(monkeypatch, tmp_path):
    monkeypatch.delattr(library.pkcs11, "_pkcs11", raising=False)
    monkeypatch.setitem(sys.modules, "pkcs11._pkcs11", None)
    (tmp_path / "hsm.so").touch()
    with pytest.raises(errors.MissingLibrary, match="built for another Python") as raised:
        library.load(str(tmp_path / "hsm.so"))
    assert "pip install --force-reinstall python-pkcs11" in raised.value.remedy.text


def half(kind, label, object_id):
    return TokenObject(kind, label, object_id, "EC", {}, None, None)


def test_the_key_that_a_uri_names():
    token = OpenToken("/usr/lib/hsm.so", OPS, None, "1234")
    token.objects = [
        half("private_key", "one", "01"),
        half("public_key", "one", "01"),
        half("private_key", "two", "02"),
        half("private_key", "two", "03"),
        half("public_key", "alone", "04"),
    ]

    def key(text):
        return token.find_key(asked(f"token=ops;{text}").uri)

    pair = key("object=one")
    assert (pair.private, pair.public) == (token.objects[0], token.objects[1])
    assert key("object=two;id=%03").private is token.objects[3]
    assert key("object=two;id=%03").public is None
    assert key("object=alone") is None
    with pytest.raises(errors.TokenAmbiguous, match=r"%02.*%03"):
        key("object=two")
    with pytest.raises(errors.KeyExists, match="01"):
        key("object=one;id=%09")
