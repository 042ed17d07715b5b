# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A match that recovery would write in another format causes a warning with the option to set."""

from __future__ import annotations

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving import (
    examined_keys,
    matched_formats,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving.matched_formats import MatchedFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import pkcs12_write
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12.export_profiles import PROFILES
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12.pkcs12_mac import Mac
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.key_evidence import Evidence


def generate(encoding=Encoding.PEM, private_format=PrivateFormat.PKCS8, is_rsa=False) -> bytes:
    key = rsa.generate_private_key(65537, 2048) if is_rsa else ec.generate_private_key(ec.SECP256R1())
    return key.private_bytes(encoding, private_format, NoEncryption())


def inspect(path, content, **options) -> MatchedFile:
    path.touch(0o600)
    path.write_bytes(content)
    return matched_formats.inspect({"key": str(path), "format": None, "passphrase": None, **options})


def warn(files, **options) -> list[str]:
    differences = matched_formats.list_differences("/keys/enc-*", {"format": None, **options}, files)
    return [message.format() for message in differences]


@pytest.mark.parametrize("is_rsa", [True, False])
def test_pkcs1_and_sec1_cause_no_warning_whatever_their_name(tmp_path, is_rsa):
    content = generate(private_format=PrivateFormat.TraditionalOpenSSL, is_rsa=is_rsa)
    assert warn([inspect(tmp_path / "enc-1.der", content)]) == []


def test_der_is_recognized_by_its_content(tmp_path):
    file = inspect(tmp_path / "enc-1.pem", generate(Encoding.DER))
    (warning,) = warn([file])
    assert warning.endswith("Set format: der in the item")
    assert warn([file], format="der") == []


def test_a_keystore_with_two_keys_is_refused_if_its_format_is_declared(tmp_path):
    entries = [pkcs12_write.Entry(key_file.load(generate()), None, name) for name in ("one", "two")]
    content = pkcs12_write.write(entries, [], "changeit", PROFILES["windows"], Mac("hmac", "sha256", 1000))
    with pytest.raises(OptionError, match="several private keys"):
        inspect(tmp_path / "enc-1.p12", content, format="pkcs12", passphrase="changeit")


def test_a_format_that_the_file_lacks_causes_a_warning():
    (warning,) = warn([MatchedFile("/keys/enc-1", None)], format="combined")
    assert warning.endswith("Leave out the option format")


def test_matches_in_different_formats_need_different_items():
    (warning,) = warn([MatchedFile("/keys/enc-1", None), MatchedFile("/keys/enc-2", "combined")])
    assert "narrower pattern" in warning
    assert "enc-1" not in warning


@pytest.mark.parametrize(
    ("aliases", "declared", "advice"),
    [
        (["enc-0", "ENC-1"], None, None),
        (["enc", "enc"], "Enc", None),
        (["enc", "enc"], None, "Set alias: 'enc' in the item"),
        (["enc-0", "enc-1"], "enc", "Remove the option alias"),
        (["one", "two"], "one", "different aliases"),
        (["{{ 1 + 1 }}"], None, "the one that keytool -list shows"),
    ],
)
def test_an_alias_that_recovery_would_change_causes_a_warning(aliases, declared, advice):
    files = [MatchedFile(f"/keys/enc-{index}.p12", "pkcs12", alias) for index, alias in enumerate(aliases)]
    warnings = warn(files, format="pkcs12", alias=declared)
    assert [advice in warning for warning in warnings] == ([True] if advice else [])


def test_trusted_certificates_in_a_keystore_cause_a_warning():
    (warning,) = warn([MatchedFile("/keys/enc.p12", "pkcs12", "enc", has_other_certificates=True)], format="pkcs12")
    assert "trusted certificates in /keys/enc.p12" in warning


def test_only_the_first_declared_keystore_of_a_key_is_its_home():
    def build_key(key_id, **options):
        facts = KeyFacts(key_id, "ec-p256", b"", None, "pkcs12")
        return examined_keys.ExaminedKey({"key": "/a.p12", **options}, Evidence(facts))

    keys = [
        build_key("a"),
        build_key("a", certificate="/a.p12"),
        build_key("a", format="pkcs12"),
        build_key("b", format="pkcs12"),
        build_key("elsewhere", format="pkcs12"),
    ]
    assert [key.is_home for key in examined_keys.mark_homes(keys, ["elsewhere"])] == [False, True, False, True, False]
