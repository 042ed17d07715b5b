# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which CRL may replace a published one, which answer counts, and which settings name a file."""

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from simulation import pki
from simulation.clock import Clock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca import crl_publication
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.published_crls import (
    crl_checks,
    publications,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import unexpired_certificates


@pytest.fixture(name="clock")
def _clock():
    clock = Clock()
    with clock.install():
        yield clock


@pytest.fixture(name="ca")
def _ca(tmp_path, clock):
    return pki.Authority(tmp_path / "ca", clock)


@pytest.fixture(name="other")
def _other(tmp_path, clock):
    """Another key with the same name."""
    return pki.Authority(tmp_path / "other", clock)


def _sign(ca, *serials):
    return ca.write_root_crl(serials).read_text()


def _encode(text):
    return x509.load_pem_x509_crl(text.encode()).public_bytes(Encoding.DER)


def _publish(directory, ca, text, expired=()):
    request = {
        "directory": str(directory),
        "crls": {"ca.crl": text},
        "signers": [ca.root.public_bytes(pki.PEM).decode()],
        "expired_serials": list(expired),
    }
    [row] = crl_publication.publish(request, check_mode=False).results
    return row


def test_only_an_expired_revocation_may_vanish(tmp_path, ca):
    first, second = _sign(ca, 0x11, 0x12), _sign(ca, 0x12)
    _publish(tmp_path, ca, first)

    assert _publish(tmp_path, ca, second)["lost_serials"] == ["11"]
    assert (tmp_path / "ca.crl").read_bytes() == _encode(first)
    assert _publish(tmp_path, ca, second, expired=["11"])["changed"]


def test_the_serial_numbers_of_expired_certificates_are_listed(ca, clock):
    certificates = [certificate.public_bytes(Encoding.DER) for certificate in (ca.root, ca.certificate)]
    clock.advance(days=731)
    assert unexpired_certificates.list_expired_serials(certificates) == [ca.certificate.serial_number]


def test_a_later_crl_stays(tmp_path, ca, clock):
    earlier = _sign(ca)
    clock.advance(days=1)
    _publish(tmp_path, ca, _sign(ca, 0x11))

    row = _publish(tmp_path, ca, earlier)

    assert not row["changed"] and not row["error"]


def test_the_crl_of_another_ca_stays_until_it_expires(tmp_path, ca, other, clock):
    _publish(tmp_path, other, _sign(other))
    assert _publish(tmp_path, ca, _sign(ca))["error"]["class"] == "StateError"
    clock.advance(days=366)
    assert _publish(tmp_path, ca, _sign(ca))["changed"]


def test_a_link_is_not_followed(tmp_path, ca):
    (tmp_path / "target").write_text("other")
    (tmp_path / "ca.crl").symlink_to(tmp_path / "target")

    assert _publish(tmp_path, ca, _sign(ca))["error"]["class"] == "FileError"
    assert (tmp_path / "target").read_text() == "other"


def test_another_file_stays_and_a_private_crl_is_corrected(tmp_path, ca):
    text, path = _sign(ca), tmp_path / "ca.crl"
    path.write_text("no CRL")
    assert "is not a CRL" in _publish(tmp_path, ca, text)["error"]["message"]
    assert path.read_text() == "no CRL"

    path.unlink()
    assert _publish(tmp_path, ca, text)["changed"]
    path.chmod(0o600)
    assert _publish(tmp_path, ca, text)["changed"]

    assert not _publish(tmp_path, ca, text)["changed"]
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (_encode(text), 0o644)


def _expect(ca, text):
    return publications.ExpectedCrl("http://pki.example.com/ca.crl", ca.root.public_bytes(pki.PEM).decode(), text)


def test_only_an_answer_that_the_ca_has_signed_counts(ca, other):
    expected = _expect(ca, _sign(ca))

    assert crl_checks.authenticate(_encode(expected.crl), expected) is not None
    for content in (b"", b"<html>", _encode(expected.crl)[:-1], _encode(_sign(other))):
        assert crl_checks.authenticate(content, expected) is None


def test_an_overdue_crl_is_a_problem_only_if_the_ca_has_a_later_one(ca, clock):
    old = _sign(ca)
    clock.advance(days=360)

    def evaluate(own):
        expected = _expect(ca, own)
        publication = publications.Publication("", {}, expected.url)
        served = x509.load_pem_x509_crl(old.encode())
        return crl_checks.evaluate(crl_checks.Facts(publication=publication, expected=expected, served=served))

    assert evaluate(old) is None
    assert evaluate(_sign(ca)).id == "stale-published-crl"


@pytest.mark.parametrize(
    ("url", "directory"),
    [
        (False, {"path": "/srv"}),
        ("http://pki.example.com/", {"path": "/srv"}),
        ("http://pki.example.com/{key_id}/ca.crl", {"path": "/srv"}),
        ("http://pki.example.com/crl?ca=1", {"path": "/srv"}),
        ("http://pki.example.com/a%2Fb.crl", {"path": "/srv"}),
        ("http://pki.example.com/ca.crl", {"path": "srv"}),
        ("http://pki.example.com/ca.crl", {"host": "www1"}),
        ("http://pki.example.com/ca.crl", {"path": "/srv", "mode": "0644"}),
    ],
)
def test_settings_that_name_no_file_are_refused(url, directory):
    with pytest.raises(OptionError, match="crl_directory"):
        publications.read({"key": "/ca.key", "certificate": "/ca.pem", "crl_url": url, "crl_directory": directory})


def test_a_publication_has_no_secret():
    settings = {"key": "pkcs11:object=ca?pin-value=1234", "key_pin": "1234", "certificate": "/ca.pem"}
    publication = publications.read({**settings, "crl_url": "http://pki.example.com/ca.crl"})
    assert publication.ca == {"key": "pkcs11:object=ca", "certificate": "/ca.pem"}
