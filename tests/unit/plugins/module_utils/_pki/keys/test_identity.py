# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One key has one key ID, however its public half is encoded, and openssl computes the same."""

from __future__ import annotations

import hashlib

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der, file, identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.generate import generate

RSA_OF_NOTHING = identity.encode_subject_public_key_info(der.oid(identity.RSA), bytes.fromhex("3000"))
NEW = "openssl req -x509 -nodes -subj /CN=a -outform DER -keyout /dev/null -newkey "


@pytest.mark.parametrize("kind", ["rsa:2048", "ec -pkeyopt ec_paramgen_curve:P-384", "ed25519", "ed448"])
def test_certificates(shell, kind):
    certificate = shell(NEW + kind)
    public_key = shell("openssl x509 -inform DER -noout -pubkey | openssl pkey -pubin -outform DER", certificate)
    assert identity.key_id_of_certificate(certificate) == hashlib.sha256(public_key).hexdigest()


def test_an_rsassa_pss_certificate_is_the_same_key(shell, tmp_path):
    path = tmp_path / "key"
    shell(f"openssl genpkey -algorithm RSA-PSS -out {path}")
    certificate = shell(f"openssl req -x509 -key {path} -subj /CN=a -outform DER")
    assert identity.key_id_of_certificate(certificate) == file.read_facts(path.read_bytes()).key_id


@pytest.mark.parametrize("form", ["compressed", "uncompressed", "hybrid"])
def test_points_have_one_form(shell, form):
    (key,) = generate([("ec-p256", "key_agreement")])
    other = shell(f"openssl pkey -pubout -outform DER -ec_conv_form {form}", file.serialize(key))
    assert (other == key.facts.public_key) == (form == "uncompressed")
    assert identity.key_id(other) == key.facts.key_id


CURVES = (
    *("P-256", "P-384", "P-521", "prime192v1", "secp224r1", "secp256k1"),
    *("brainpoolP256r1", "brainpoolP384r1", "brainpoolP512r1"),
)


@pytest.mark.parametrize("curve", CURVES)
@pytest.mark.parametrize("form", ["compressed", "uncompressed", "hybrid"])
def test_a_curve_in_numbers_is_the_named_one(shell, curve, form):
    named = shell(f"openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:{curve}")
    public_key = shell("openssl pkey -pubout -outform DER", named)
    other = shell(f"openssl ec -param_enc explicit -conv_form {form} -pubout -outform DER", named)
    assert len(other) > len(public_key) + 100
    assert identity.key_id(other) == hashlib.sha256(public_key).hexdigest()
    assert identity.read_algorithm_name(other) == identity.read_algorithm_name(public_key)


def test_other_numbers_are_no_curve(shell):
    """A curve that is not known, and P-256 with another generator, for which anybody can make a private key."""
    in_numbers = "openssl ecparam -name {} -genkey -noout -param_enc explicit | openssl ec -pubout -outform DER"
    unknown, known = (shell(in_numbers.format(curve)) for curve in ("secp112r1", "P-256"))
    point = der.read_sequence(known)[1].bits()
    generator = der.read_sequence(known)[0].children()[1].children()[3].body
    for public_key in (unknown, known.replace(generator, point)):
        with pytest.raises(FormatError):
            identity.key_id(public_key)


def test_absent_rsa_parameters_are_null():
    (key,) = generate([("rsa-2048", "key_transport")])
    _algorithm, numbers = der.read_sequence(key.facts.public_key)
    other = identity.encode_subject_public_key_info(der.oid(identity.RSA), numbers.bits())
    assert other != key.facts.public_key
    assert identity.key_id(other) == key.facts.key_id


@pytest.mark.parametrize("data", [b"", b"\x30\x00", b"garbage", bytes.fromhex("30053003020100"), RSA_OF_NOTHING])
def test_others_are_refused(data):
    for function in (identity.key_id, identity.read_algorithm_name, identity.canonicalize):
        with pytest.raises(FormatError):
            function(data)


@pytest.mark.parametrize("data", [b"\x30\x00", b"\x30\x02\x30\x00", b"\x30\x02\x05\x00", b""])
def test_no_certificate(data):
    with pytest.raises(FormatError):
        identity.key_id_of_certificate(data)
