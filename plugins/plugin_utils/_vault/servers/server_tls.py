# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Share one TLS context among a client's connections to a vault server.

By itself, ``requests`` builds a context and parses all trusted certificates again for each connection. It still decides
which files to trust and to present, and urllib3 still chooses the TLS settings and verifies the host name.
"""

from __future__ import annotations

import ssl
import threading
from typing import Any

try:
    from requests.adapters import HTTPAdapter
    from requests.exceptions import SSLError
    from urllib3.util.ssl_ import create_urllib3_context
except ImportError:  # server.py reports that hvac, which depends on requests, is missing.
    HTTPAdapter = object  # type: ignore[misc,assignment]


class SharedContext:
    """The TLS context of connections that have the same options. The first connection builds it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._context: ssl.SSLContext | None = None

    def install(self, pool: Any) -> None:
        """Replace the certificate files of a urllib3 connection pool with the context that has loaded them."""
        with self._lock:
            if self._context is None:
                self._context = _build_context(pool)
        pool.conn_kw["ssl_context"] = self._context
        pool.ca_certs = pool.ca_cert_dir = pool.cert_file = pool.key_file = None


class SharedContextAdapter(HTTPAdapter):
    """A transport for HTTPS whose verified, direct connections use a shared context."""

    def __init__(self, context: SharedContext) -> None:
        super().__init__()
        self._context = context

    def cert_verify(self, conn: Any, url: str, verify: Any, cert: Any) -> None:
        """Configure TLS for the connection pool ``conn``."""
        super().cert_verify(conn, url, verify, cert)
        if verify and conn.proxy is None:  # urllib3 needs the files to verify an HTTPS proxy
            self._context.install(conn)


def _build_context(pool: Any) -> ssl.SSLContext:
    """Return a verifying context with the certificate files of a connection pool."""
    context = create_urllib3_context(cert_reqs=ssl.CERT_REQUIRED)
    try:
        context.load_verify_locations(pool.ca_certs, pool.ca_cert_dir)
        if pool.cert_file:
            # Without a password, OpenSSL would prompt for that of an encrypted key.
            context.load_cert_chain(pool.cert_file, pool.key_file, password="")
    except OSError as error:
        raise SSLError(error) from error
    return context
