# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A client for the pages of AD CS's web enrolment (certsrv).

It verifies the server's TLS certificate, follows no redirect, repeats no request, and limits the size of every reply.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterator, Mapping
from typing import Any
from urllib.parse import urlsplit
from urllib.request import getproxies_environment

from ....module_utils._base.errors import IssuerRefused, IssuerUnavailable, MissingLibrary, record_missing_library
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import offer
from ....module_utils._pki.ca import ca_replies
from ....module_utils._pki.usage.key_evidence import CertificateFacts
from ..._state.vault.servers.server_options import is_loopback
from . import certsrv_pages
from .adcs_settings import AdcsSettings
from .certsrv_pages import Disposition
from .password_login import PasswordLogin

try:
    import requests
except ImportError as error:
    record_missing_library(error)

#: The pages send other content types to a client that does not claim to be a browser.
_USER_AGENT = "Mozilla/5.0 (compatible; keyops.lifecycle)"
_CERTIFICATE_TYPE = "application/pkix-cert"
_MAX_REPLY_SIZE = 1_000_000
#: Seconds to wait for a connection, and for data.
_TIMEOUTS = (15, 60)


class CertsrvClient:
    """A session with one server. Its methods raise IssuerRefused, IssuerUnavailable or FormatError."""

    def __init__(self, settings: AdcsSettings) -> None:
        self._url = settings.url
        self._verify = settings.ca_cert or os.environ.get("REQUESTS_CA_BUNDLE") or True
        login = PasswordLogin(settings) if settings.username else _build_kerberos_login()
        self._session = requests.Session()
        self._session.auth = login
        self._session.headers["User-Agent"] = _USER_AGENT
        self._session.mount("https://", _build_bounded_adapter())
        # Without proxy variables, urllib on macOS queries the system configuration, which crashes a forked process.
        is_local = is_loopback(urlsplit(settings.url).hostname or "")
        self._session.trust_env = bool(getproxies_environment()) and not is_local

    def close(self) -> None:
        """Close the connection."""
        self._session.close()

    def log_in(self) -> None:
        """Load the start page, so that a mistake in the URL or the login shows before anything is submitted."""
        self._send("GET", "")

    def submit(self, csr: str, template: str) -> Disposition:
        """Submit a PEM CSR. The template's name must have been validated."""
        form = {
            "Mode": "newreq",
            "CertRequest": csr,
            "CertAttrib": f"CertificateTemplate:{template}",
            "TargetStoreFlags": "0",
            "SaveCert": "yes",
        }
        return certsrv_pages.read_submission(_decode(self._send("POST", "certfnsh.asp", form)))

    def fetch_certificate(self, number: str) -> CertificateFacts | Disposition:
        """Return the certificate of a request, or why there is none."""
        response = self._send("GET", f"certnew.cer?ReqID={number}&Enc=b64")
        if _get_content_type(response) != _CERTIFICATE_TYPE:
            return certsrv_pages.read_error_page(_decode(response))
        return ca_replies.parse(response.content, "certnew.cer")[0]

    def fetch_chain(self, number: str) -> tuple[CertificateFacts, ...]:
        """Return the certificate of an issued request and those of its CAs, in any order."""
        response = self._send("GET", f"certnew.p7b?ReqID={number}&Enc=b64")
        return ca_replies.parse(response.content, "certnew.p7b")

    def fetch_ca_certificates(self) -> list[CertificateFacts]:
        """Return the CA's own certificates: the current one, and all that it has replaced."""
        renewals = certsrv_pages.read_renewal_count(_decode(self._send("GET", "certcarc.asp")))
        if renewals is None:
            raise IssuerRefused("certcarc.asp does not list the CA's certificates; check issuer.adcs.url")
        certificates = []
        for renewal in range(renewals + 1):
            response = self._send("GET", f"certnew.cer?ReqID=CACert&Renewal={renewal}&Enc=b64")
            certificates.append(ca_replies.parse(response.content, "certnew.cer")[0])
        return certificates

    def _send(self, method: str, page: str, form: Mapping[str, str] | None = None) -> requests.Response:
        url = f"{self._url}/{page}"
        try:
            response = self._session.request(
                method, url, data=form, verify=self._verify, timeout=_TIMEOUTS, allow_redirects=False
            )
        except requests.exceptions.SSLError as error:
            remedy = offer("set issuer.adcs.ca_cert to the web server's root CA, and check the host name", "correct")
            raise IssuerUnavailable(f"TLS has failed ({_describe(error)})", remedy) from error
        except (OSError, ValueError) as error:
            remedy = offer("check issuer.adcs.url and the server, and run again", "repeat")
            raise IssuerUnavailable(f"there is no reply ({_describe(error)})", remedy) from error
        _check_status(response.status_code)
        return response


def _check_status(status: int) -> None:
    if status == 200:
        return
    if status == 401:  # PasswordLogin has reported its own refusals
        remedy = offer("get a ticket with kinit, and use the host name of the server's HTTP principal", "repeat")
        raise IssuerRefused("the Kerberos login has failed", remedy + ", or set issuer.adcs.username and password")
    if status >= 500:
        raise IssuerUnavailable(f"the server has failed (HTTP {status})", offer("run again later", "repeat"))
    remedy = offer("set issuer.adcs.url to the final address of the certsrv pages", "correct")
    if 300 <= status < 400:
        raise IssuerRefused(f"the server redirects (HTTP {status}), and a login must not follow that", remedy)
    raise IssuerRefused(f"the server answers HTTP {status}", remedy + ", and check that the account may use them")


def _build_kerberos_login() -> Any:
    """Return a handler that uses the ticket of the controller's user, bound to the server's TLS certificate."""
    try:
        import requests_gssapi  # an optional library
    except ImportError as error:
        raise MissingLibrary(
            f"Kerberos requires the Python library requests-gssapi on the controller ({error}); install it"
        ) from error
    return requests_gssapi.HTTPSPNEGOAuth(channel_bindings="tls-server-end-point")


def _build_bounded_adapter() -> requests.adapters.HTTPAdapter:
    """Return a transport that limits each reply, including those that the login libraries read themselves."""

    class BoundedAdapter(requests.adapters.HTTPAdapter):
        def build_response(self, req: Any, resp: Any) -> requests.Response:
            resp.stream = functools.partial(_stream_bounded, resp.stream)
            return super().build_response(req, resp)

    return BoundedAdapter()


def _stream_bounded(stream: Callable[..., Iterator[bytes]], *args: Any, **options: Any) -> Iterator[bytes]:
    size = 0
    for chunk in stream(*args, **options):
        size += len(chunk)
        if size > _MAX_REPLY_SIZE:
            raise IssuerUnavailable(f"a reply exceeds {_MAX_REPLY_SIZE} bytes; check issuer.adcs.url")
        yield chunk


def _get_content_type(response: requests.Response) -> str:
    return response.headers.get("Content-Type", "").partition(";")[0].strip().lower()


def _decode(response: requests.Response) -> str:
    """Return a page's text. Without a character set in the header, it is UTF-8, and not HTTP's default."""
    if "charset" not in response.headers.get("Content-Type", "").lower():
        response.encoding = "utf-8"
    return response.text


def _describe(error: BaseException) -> str:
    """Return the innermost cause of a connection error in one short line."""
    while error.__context__ is not None:
        error = error.__context__
    return escape_controls(str(error)[:200]) or type(error).__name__
