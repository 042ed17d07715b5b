# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A file that recovery would write differently is reported with the option to set."""

from __future__ import annotations

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import key_file_formats
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving import (
    examined_keys,
    file_forms,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving.file_forms import KeyFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import pkcs12_write
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12.export_profiles import PROFILES
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12.pkcs12_mac import Mac
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.key_evidence import Evidence


def generate(encoding=Encoding.PEM, private_format=PrivateFormat.PKCS8, is_rsa=False) -> bytes:
    key = rsa.generate_private_key(65537, 2048) if is_rsa else ec.generate_private_key(ec.SECP256R1())
    return key.private_bytes(encoding, private_format, NoEncryption())


def build_item(**options):
    return {"key": "/keys", "match": "enc-*", "format": None, "passphrase": None, "certificate": None, **options}


def inspect(path, content, **options) -> KeyFile:
    path.touch(0o600)
    path.write_bytes(content)
    item = build_item(key=str(path), **options)
    is_keystore = item["format"] == "pkcs12"
    facts = KeyFacts("a", "ec-p256", b"", None, "pkcs12") if is_keystore else key_file.read_facts(content)
    return file_forms.inspect(item, facts)


def compare(files, **options) -> dict[str, str]:
    differences = file_forms.list_differences("/keys/enc-*", build_item(**options), files)
    return {message.id: message.format() for message in differences}


@pytest.mark.parametrize("is_rsa", [True, False])
def test_pkcs1_and_sec1_in_pem_are_recognized_whatever_their_name(tmp_path, is_rsa):
    file = inspect(tmp_path / "enc-1.der", generate(private_format=PrivateFormat.TraditionalOpenSSL, is_rsa=is_rsa))
    assert file_forms.describe_forms([file])[file.key_id]["encoding"] == "traditional-pem"
    assert not compare([file])


def test_pkcs8_in_pem_is_described_unless_it_has_a_usage_mark(tmp_path):
    content = generate()
    foreign = inspect(tmp_path / "enc-1.pem", content)
    marked = key_file.serialize(key_file.bind_usage(key_file.load(content), "key_agreement"))

    assert file_forms.describe_forms([foreign])[foreign.key_id]["encoding"] == "pem"
    assert not file_forms.describe_forms([inspect(tmp_path / "enc-2.pem", marked)])


@pytest.mark.parametrize(
    ("private_format", "encoding"),
    [(PrivateFormat.PKCS8, "der"), (PrivateFormat.TraditionalOpenSSL, "traditional-der")],
)
def test_der_is_recognized_by_its_content(tmp_path, private_format, encoding):
    file = inspect(tmp_path / "enc-1.pem", generate(Encoding.DER, private_format))
    assert file_forms.describe_forms([file])[file.key_id]["encoding"] == encoding
    assert not compare([file]) and not compare([file], format="der")
    assert list(compare([file], passphrase="a passphrase")) == ["recovery-encrypts-file"]


def test_a_keystore_with_two_keys_is_refused_if_its_format_is_declared(tmp_path):
    entries = [pkcs12_write.Entry(key_file.load(generate()), None, name) for name in ("one", "two")]
    content = pkcs12_write.write(entries, [], "changeit", PROFILES["windows"], Mac("hmac", "sha256", 1000))
    with pytest.raises(OptionError, match="several private keys"):
        inspect(tmp_path / "enc-1.p12", content, format="pkcs12", passphrase="changeit")


def test_a_format_that_the_file_lacks_is_a_problem_unless_it_only_adds_a_certificate():
    files = [KeyFile("/keys/enc-1", None)]
    assert "Remove format" in compare(files, format="der")["recovery-changes-format"]
    assert not compare(files, format="combined")


def test_matches_in_different_formats_need_different_items():
    problem = compare([KeyFile("/keys/enc-1", None), KeyFile("/keys/enc-2", "combined")])["recovery-changes-format"]
    assert "narrower pattern" in problem
    assert "enc-1" not in problem


@pytest.mark.parametrize(
    ("aliases", "declared", "is_changed"),
    [(["one", "two"], None, False), (["enc", "ENC"], "Enc", False), (["one", "two"], "one", True)],
)
def test_only_a_declared_alias_can_differ(aliases, declared, is_changed):
    files = [KeyFile(f"/keys/enc-{index}.p12", "pkcs12", alias=alias) for index, alias in enumerate(aliases)]
    assert list(compare(files, format="pkcs12", alias=declared)) == (["recovery-changes-alias"] if is_changed else [])


def test_other_blocks_of_a_pem_file_are_named(tmp_path):
    parameters = b"-----BEGIN DH PARAMETERS-----\nMAA=\n-----END DH PARAMETERS-----\n"
    file = inspect(tmp_path / "enc-1.pem", generate() + parameters)
    assert f"DH PARAMETERS, in {file.path}" in compare([file])["file-content-not-archived"]


def test_a_note_never_chooses_weaker_ciphers():
    form = {"place": "/a.p12", "encoding": "pkcs12", "alias": "a\nb", "profile": "legacy"}
    assert key_file_formats.choose_profile(None, form) == "windows"
    assert key_file_formats.choose_profile(None, {**form, "profile": "modern"}) == "modern"
    assert key_file_formats.choose_alias("/a.p12", None, form) == "a"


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
