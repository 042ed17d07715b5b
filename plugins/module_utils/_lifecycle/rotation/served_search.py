# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search a TLS server's own sockets for the certificate that it had before its reload.

An *old* certificate is one for the key that the services last loaded, other than the installed one. Any other answer
proves nothing: a socket may speak another protocol, or serve another key.
"""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from ..._base.errors import FormatError
from ..._pki.keys.identity import key_id_of_certificate
from ..._protocol.key_services import Unit
from ..certification import served_certificates, tls_probe
from . import service_sockets
from .service_sockets import Endpoint

#: In seconds. A reload is asynchronous, so the search is repeated for this long while it finds an old certificate.
_TIMEOUT = 10
_MAX_THREADS = 32
_MAX_ENDPOINTS = 128
_STARTTLS_BY_PROGRAM = {"postgres": "postgres", "postmaster": "postgres"}
_STARTTLS_BY_PORT = {25: "smtp", 587: "smtp", 143: "imap"}


@dataclass(frozen=True)
class Sighting:
    """A DER certificate, and where it was served."""

    certificate: bytes
    endpoint: Endpoint


def search(units: Sequence[Unit], leaf: bytes, old_key_id: str) -> Sighting | None:
    """Return an old certificate that is still served; otherwise the installed one, ``leaf``, if that is served."""
    old = None
    for _seconds in served_certificates.schedule_attempts(_TIMEOUT):
        sightings = _fetch_all(units, leaf)
        installed = [found for found in sightings if found.certificate == leaf]
        outdated = [found for found in sightings if found not in installed and _has_key(found, old_key_id)]
        if outdated:
            old = outdated[0]
        elif installed:
            return installed[0]
        elif old is None:
            break
    return old


def _fetch_all(units: Sequence[Unit], leaf: bytes) -> list[Sighting]:
    """Return what the units' present sockets serve to a client that asks for the name in ``leaf``."""
    server_name = served_certificates.choose_server_name(tls_probe.list_dns_names(leaf))

    def fetch(endpoint: Endpoint) -> list[Sighting]:
        protocol = _STARTTLS_BY_PROGRAM.get(endpoint.program) or _STARTTLS_BY_PORT.get(endpoint.port)
        served = tls_probe.list_served(endpoint.address, endpoint.port, server_name, leaf, protocol)
        return [Sighting(certificate, endpoint) for certificate in served]

    sightings = []
    with ThreadPoolExecutor(_MAX_THREADS) as pool:
        for found in pool.map(fetch, service_sockets.list_endpoints(units)[:_MAX_ENDPOINTS]):
            sightings += found
    return sightings


def _has_key(sighting: Sighting, key_id: str) -> bool:
    try:
        return key_id_of_certificate(sighting.certificate) == key_id
    except FormatError:  # no certificate that this collection has installed is malformed
        return False
