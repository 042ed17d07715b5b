# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Share one TLS context among a client's direct connections to a vault server.

It trusts and presents the same files as ``requests`` would, and urllib3 chooses its other settings.
"""

from __future__ import annotations

import os
import ssl
import threading
from contextlib import suppress

with suppress(ImportError):  # server.py reports that hvac, which depends on requests, is missing.
    from requests.utils import DEFAULT_CA_BUNDLE_PATH
    from urllib3.util.ssl_ import create_urllib3_context


class SharedContext:
    """The TLS context of connections that have the same options. The first connection builds it.

    Attributes:
        verify, certificate: As in ``ServerOptions``.
    """

    def __init__(self, verify: bool | str, certificate: tuple[str, str] | None) -> None:
        self.verify = verify
        self.certificate = certificate
        self._lock = threading.Lock()
        self._context: ssl.SSLContext | None = None

    def load(self) -> ssl.SSLContext:
        """Return the context, or raise OSError if one of its files is unusable."""
        with self._lock:
            if self._context is None:
                self._context = self._build()
            return self._context

    def _build(self) -> ssl.SSLContext:
        context = create_urllib3_context(cert_reqs=ssl.CERT_REQUIRED if self.verify else ssl.CERT_NONE)
        if self.verify:
            context.check_hostname = True  # urllib3 1.x turns this off, and compares the name itself
            trusted = self.verify if isinstance(self.verify, str) else DEFAULT_CA_BUNDLE_PATH
            if os.path.isdir(trusted):
                context.load_verify_locations(capath=trusted)
            else:
                context.load_verify_locations(_require_file(trusted))
        if self.certificate:
            certificate, key = map(_require_file, self.certificate)
            # Without a password, OpenSSL would prompt for that of an encrypted key.
            context.load_cert_chain(certificate, key, password="")
        return context


def _require_file(path: str) -> str:
    """Return the path, or raise an OSError that names it, which that of OpenSSL would not."""
    if not os.path.exists(path):
        raise FileNotFoundError(f"{path} does not exist")
    return path
