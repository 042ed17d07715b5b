# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The loader of certificates raises one error, whenever and however the library fails."""

from __future__ import annotations

import datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.serialization import Encoding

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import x509_loading


@pytest.fixture(scope="module")
def certificate():
    key = ed25519.Ed25519PrivateKey.generate()
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "name")])
    start = datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, start, start + datetime.timedelta(days=1))
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName("a.example")]), critical=False)
    builder = builder.add_extension(x509.IssuerAlternativeName([x509.DNSName("b.example")]), critical=False)
    return builder.sign(key, None)


def damage(certificate, old, new):
    der = certificate.public_bytes(Encoding.DER)
    assert old in der
    return der.replace(old, new)


def test_der_and_pem_are_loaded(certificate):
    assert x509_loading.load_certificate(certificate.public_bytes(Encoding.DER)) == certificate
    assert x509_loading.load_pem_certificate(certificate.public_bytes(Encoding.PEM).decode()) == certificate
    with pytest.raises(FormatError):
        x509_loading.load_certificate(b"\x30\x00")
    with pytest.raises(FormatError):
        x509_loading.load_pem_certificate("no certificate")


def test_an_extension_is_found_by_its_class(certificate):
    assert list(x509_loading.find_extension(certificate, x509.SubjectAlternativeName)) == [x509.DNSName("a.example")]
    assert x509_loading.find_extension(certificate, x509.KeyUsage) is None


@pytest.mark.parametrize(
    ("old", "new", "read"),
    [
        pytest.param(b"\xa0\x03\x02\x01\x02", b"\xa0\x03\x02\x01\x07", lambda loaded: loaded.version, id="version"),
        pytest.param(b"\x0c\x04name", b"\x0c\x04\xff\xff\xff\xff", lambda loaded: loaded.subject, id="encoding"),
        pytest.param(b"\x0c\x04name", b"\x07\x04name", lambda loaded: loaded.subject, id="string type"),
        pytest.param(b"\x2b\x65\x70\x03\x21", b"\x2b\x65\x7f\x03\x21", lambda loaded: loaded.public_key(), id="key"),
        pytest.param(b"\x55\x1d\x12", b"\x55\x1d\x11", lambda loaded: loaded.extensions, id="duplicate extension"),
        pytest.param(b"\x82\x09a.example", b"\xa3\x09\x04\x07example", lambda loaded: loaded.extensions, id="X.400"),
    ],
)
def test_an_unreadable_member_is_a_format_error(certificate, old, new, read):
    der = damage(certificate, old, new)
    with pytest.raises(FormatError), x509_loading.translate_errors():
        read(x509_loading.load_certificate(der))


def test_an_unreadable_extension_leaves_the_other_members_readable(certificate):
    loaded = x509_loading.load_certificate(damage(certificate, b"\x55\x1d\x12", b"\x55\x1d\x11"))
    assert loaded.subject == certificate.subject
    with pytest.raises(FormatError):
        x509_loading.find_extension(loaded, x509.KeyUsage)
