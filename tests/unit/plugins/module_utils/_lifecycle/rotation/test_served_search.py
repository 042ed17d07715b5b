# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The search finds a certificate under whichever of its names the server knows."""

import datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import tls_probe
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import served_search, service_sockets
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import key_id_of_certificate

NAMES = ["example.com", "www.example.com"]


def create_certificate() -> bytes:
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(x509.OID_COMMON_NAME, "www")])
    now = datetime.datetime.now(datetime.timezone.utc)
    builder = x509.CertificateBuilder(subject, subject, key.public_key(), 1, now, now + datetime.timedelta(days=1))
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name) for name in NAMES]), False)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.DER)


@pytest.mark.parametrize(("known_name", "handshakes"), [("example.com", 1), ("www.example.com", 3), (None, 3)])
@pytest.mark.parametrize("is_reloaded", [False, True])
def test_a_server_may_know_only_one_name(monkeypatch, known_name, handshakes, is_reloaded) -> None:
    old, new, of_default_site = (create_certificate() for _count in range(3))
    served = new if is_reloaded else old
    asked = []

    def list_served(_address, _port, server_name, *_options):
        asked.append(server_name)
        return [served if server_name == known_name else of_default_site]

    monkeypatch.setattr(tls_probe, "list_served", list_served)
    monkeypatch.setattr(service_sockets, "list_endpoints", lambda _units: [service_sockets.Endpoint("::1", 443, "")])
    monkeypatch.setattr(served_search.served_certificates, "schedule_attempts", lambda seconds: [seconds])

    assert served_search.search([], new, key_id_of_certificate(old)).certificate == served
    assert len(asked) == handshakes
