# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search a TLS server's own sockets for the certificate that it had before its reload.

An *old* certificate is one for the key that the services last loaded, other than the installed one. Any other answer
proves nothing: a socket may speak another protocol, or serve another key. A server may know only some of the names in
the certificate, as when it has kept its old configuration, so the other names are tried if the first shows nothing.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Sequence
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
_MAX_FURTHER_HANDSHAKES = 128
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
        sightings = _find_own_certificates(units, leaf, old_key_id)
        installed = [found for found in sightings if found.certificate == leaf]
        outdated = [found for found in sightings if found not in installed]
        if outdated:
            old = outdated[0]
        elif installed:
            return installed[0]
        elif old is None:
            break
    return old


def _find_own_certificates(units: Sequence[Unit], leaf: bytes, old_key_id: str) -> list[Sighting]:
    """Return where the units' present sockets serve the installed certificate or an old one."""
    endpoints = service_sockets.list_endpoints(units)[:_MAX_ENDPOINTS]
    first_name, *other_names = [*served_certificates.list_server_names(tls_probe.list_dns_names(leaf)), None]
    first = itertools.product([first_name], endpoints)
    further = itertools.islice(itertools.product(other_names, endpoints), _MAX_FURTHER_HANDSHAKES)
    for targets in (first, further):
        sightings = _fetch_all(targets, leaf)
        own = [found for found in sightings if found.certificate == leaf or _has_key(found, old_key_id)]
        if own:
            return own
    return []


def _fetch_all(targets: Iterable[tuple[str | None, Endpoint]], leaf: bytes) -> list[Sighting]:
    """Return what these endpoints serve to a client that asks for the name beside each."""

    def fetch(target: tuple[str | None, Endpoint]) -> list[Sighting]:
        server_name, endpoint = target
        protocol = _STARTTLS_BY_PROGRAM.get(endpoint.program) or _STARTTLS_BY_PORT.get(endpoint.port)
        served = tls_probe.list_served(endpoint.address, endpoint.port, server_name, leaf, protocol)
        return [Sighting(certificate, endpoint) for certificate in served]

    sightings = []
    with ThreadPoolExecutor(_MAX_THREADS) as pool:
        for found in pool.map(fetch, targets):
            sightings += found
    return sightings


def _has_key(sighting: Sighting, key_id: str) -> bool:
    try:
        return key_id_of_certificate(sighting.certificate) == key_id
    except FormatError:  # no certificate that this collection has installed is malformed
        return False
