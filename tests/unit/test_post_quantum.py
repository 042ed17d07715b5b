# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""ML-DSA and ML-KEM key files, compared with OpenSSL. Unlike other tests of host code, these need a new library."""

from __future__ import annotations

import hmac
import subprocess
from base64 import b64decode
from dataclasses import replace

import pytest
from harness import other_openssl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    HalvesDiffer,
    KeyUnreadable,
    PossessionNotProven,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der, pkcs8, possession
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.generate import generate

NAMES = ["ml-dsa-44", "ml-dsa-65", "ml-dsa-87", "ml-kem-768", "ml-kem-1024"]
PASSPHRASE = "a test passphrase"


def openssl(*arguments, data=b""):
    return subprocess.run([other_openssl.find("3.6"), *arguments], input=data, capture_output=True, check=True).stdout


def generate_in_form(name, form):
    return openssl("genpkey", "-algorithm", name, "-provparam", f"{name[:6]}.output_formats={form}")


def read_public_key(data):
    return openssl("pkey", "-passin", f"pass:{PASSPHRASE}", "-pubout", "-outform", "DER", data=data)


@pytest.mark.needs("openssl-3.6")
@pytest.mark.parametrize("name", NAMES)
def test_openssl_reads_a_generated_key(name):
    usage = "signature" if "dsa" in name else "key_transport"
    (key,) = generate([(name, usage)])
    content = key_file.serialize(key)
    assert read_public_key(content) == key.facts.public_key
    assert name.upper().encode() in openssl("pkey", "-noout", "-text_pub", data=content)
    assert key_file.read_facts(content).bound_usage == usage


@pytest.mark.full(except_first=5)
@pytest.mark.needs("openssl-3.6")
@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("options", [[], ["-outform", "DER"], ["-aes256", "-pass", f"pass:{PASSPHRASE}"]])
def test_the_default_form_of_openssl_is_reduced_to_the_seed(name, options):
    content = openssl("genpkey", "-algorithm", name, *options)
    key = key_file.load(content, PASSPHRASE)
    key_file.validate_and_load(key)
    assert key.facts.algorithm == name
    assert key.facts.public_key == read_public_key(content) == read_public_key(key.pkcs8)
    assert len(key.pkcs8) < 100


@pytest.mark.needs("openssl-3.6")
@pytest.mark.parametrize("name", NAMES)
def test_a_key_without_a_seed_is_named(name):
    with pytest.raises(KeyUnreadable, match=f"{name} key is in the expanded form without a seed"):
        key_file.read_facts(generate_in_form(name, "priv-only"))


@pytest.mark.full(except_first=4)
@pytest.mark.needs("openssl-3.6")
@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("position", [0, -1])
def test_a_seed_that_differs_from_the_expanded_key_is_refused(name, position):
    info = key_file.read_pkcs8_fields(generate_in_form(name, "seed-priv"))
    seed, expanded = der.read_sequence(info.key)
    other_seed = bytearray(seed.body)
    other_seed[position] ^= 1
    mixed = der.write(der.SEQUENCE, der.write(der.OCTET_STRING, bytes(other_seed)), expanded.whole)
    with pytest.raises(HalvesDiffer):
        key_file.read_facts(pkcs8.encode(replace(info, key=mixed)))


@pytest.mark.full(except_first=4)
@pytest.mark.needs("openssl-3.6")
@pytest.mark.parametrize("name", ["ml-dsa-44", "ml-kem-768"])
@pytest.mark.parametrize("octets", ["", "8000", "800100", "3000", "3006020100020100", "0500"])
def test_malformed_keys_are_unreadable(name, octets):
    info = key_file.read_pkcs8_fields(generate_in_form(name, "seed-only"))
    with pytest.raises(KeyUnreadable):
        key_file.load(pkcs8.encode(replace(info, key=bytes.fromhex(octets))))


@pytest.mark.needs("openssl-3.6")
def test_openssl_answers_the_challenge_as_the_format_says(tmp_path):
    (key,) = generate([("ml-kem-768", "key_transport")])
    path = tmp_path / "key.pem"
    path.write_bytes(key_file.serialize(key))
    challenge, expected = possession.generate_challenge(key.facts.public_key, key.facts.key_id)
    secret = openssl("pkeyutl", "-decap", "-inkey", path, data=b64decode(challenge["ciphertext"]))
    context = f"keyops-possession/1\n{key.facts.key_id}\n{challenge['nonce']}"
    assert hmac.new(secret, context.encode(), "sha256").hexdigest() == expected


@pytest.mark.parametrize("other_name", ["ml-kem-768", "ml-kem-1024"])
def test_another_key_does_not_prove_possession(other_name):
    key, other = generate([("ml-kem-768", "key_transport"), (other_name, "key_transport")])
    challenge, expected = possession.generate_challenge(key.facts.public_key, key.facts.key_id)
    other_key = key_file.to_cryptography(other)
    with pytest.raises(PossessionNotProven):
        possession.check_answer(expected, possession.answer_challenge(other_key, other.facts.key_id, challenge))
