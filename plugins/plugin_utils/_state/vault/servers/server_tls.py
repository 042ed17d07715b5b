# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Share one TLS context among a client's connections to a vault server, so that its files are parsed only once."""

from __future__ import annotations

import os
import ssl
import threading
from contextlib import suppress
from pathlib import Path

from .....module_utils._base.errors import FormatError, OptionError
from .....module_utils._pki.keys import pem
from .server_options import ServerOptions

with suppress(ImportError):  # server.py reports that they are missing.
    import certifi
    import urllib3


def prepare(options: ServerOptions, is_remote: bool) -> SharedContext:
    """Return the TLS settings for all of a client's transports. Raise OptionError if ``ca_cert`` is malformed."""
    verify = options.verify
    if verify is True and is_remote:
        verify = os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE") or True
    if verify is False:  # the operator has asked for that, and urllib3 would warn with each request
        urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)
    context = SharedContext(verify, options.certificate)
    if isinstance(options.verify, str) and os.path.isfile(options.verify):
        context.load_ca_file(options.verify)
    return context


class SharedContext:
    """The TLS context of connections that have the same options. Each of its files is parsed once.

    Attributes:
        verify, certificate: As in ``ServerOptions``.
    """

    def __init__(self, verify: bool | str, certificate: tuple[str, str] | None) -> None:
        self.verify = verify
        self.certificate = certificate
        self._lock = threading.Lock()
        self._context: ssl.SSLContext | None = None
        self._has_certificate = False

    def load_ca_file(self, path: str) -> None:
        """Parse the file ``verify``, which is the option ``ca_cert``, now. Raise OptionError if it is malformed."""
        try:
            self._context = self._build()
        except ssl.SSLError as error:
            raise _explain_ca_file(path) from error
        except OSError:
            return  # An unreadable file is reported when the server is contacted.

    def load(self) -> ssl.SSLContext:
        """Return the context, or raise OSError if one of its files is unusable."""
        with self._lock:
            if self._context is None:
                self._context = self._build()
            if self.certificate and not self._has_certificate:
                certificate, key = map(_require_file, self.certificate)
                # Without a password, OpenSSL would prompt for that of an encrypted key.
                self._context.load_cert_chain(certificate, key, password="")
                self._has_certificate = True
            return self._context

    def _build(self) -> ssl.SSLContext:
        """Return a context that trusts the CAs, and has no client certificate yet."""
        context = urllib3.util.create_urllib3_context(cert_reqs=ssl.CERT_REQUIRED if self.verify else ssl.CERT_NONE)
        if self.verify:
            trusted = self.verify if isinstance(self.verify, str) else certifi.where()
            if os.path.isdir(trusted):
                context.load_verify_locations(capath=trusted)
            else:
                context.load_verify_locations(_require_file(trusted))
        return context


def _explain_ca_file(path: str) -> OptionError:
    """Return the error, with the cause, for a file of CA certificates that the TLS library cannot parse."""
    try:
        pem.read_contents(Path(path).read_bytes(), pem.CERTIFICATE)
    except FormatError as cause:
        return OptionError(f"vault.ca_cert: {path}: {cause}")
    return OptionError(
        f"vault.ca_cert: {path} has certificates in a form that the TLS library cannot read (UTF-16, CR line "
        "endings, or indented); save it as UTF-8 with LF line endings and no indentation"
    )


def _require_file(path: str) -> str:
    """Return the path, or raise an OSError that names it, which that of OpenSSL would not."""
    if not os.path.exists(path):
        raise FileNotFoundError(f"{path} does not exist")
    return path
