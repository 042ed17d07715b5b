# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Log in with NTLM, and try a password that is refused only once in a run, because accounts lock.

NTLM authenticates a connection, so any HTTP request may need a login. Each login holds a lock that all workers share,
and is noted before it starts, so that a killed worker counts as a refusal. The note is an HMAC under the run's secret.
It does not name the server, because all CAs of a domain count against the same account.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ....module_utils._base.errors import IssuerRefused, IssuerUnavailable
from ....module_utils._base.rejected_pins import compute_digest
from ....module_utils._base.remedies import offer
from ..._ansible import run_logins
from .adcs_settings import AdcsSettings

if TYPE_CHECKING:
    import requests

_BLOCKED = "blocked"
_ACCEPTED = "accepted"


class PasswordLogin:
    """An authentication handler for the library requests. It binds the login to the server's TLS certificate."""

    def __init__(self, settings: AdcsSettings) -> None:
        from requests_ntlm import HttpNtlmAuth  # an optional library

        self._ntlm = HttpNtlmAuth(settings.username, settings.password, send_cbt=True)
        self._memory = run_logins.get_memory()
        self._name = compute_digest(self._memory.secret, "adcs", settings.username.casefold(), settings.password)

    def __call__(self, request: requests.PreparedRequest) -> requests.PreparedRequest:
        request.register_hook("response", self._answer)
        return request

    def _answer(self, response: requests.Response, **options: Any) -> requests.Response:
        """Return the response, or the one after a login if the server demands that. Raise IssuerRefused."""
        if response.status_code != 401:
            return response
        schemes = response.headers.get("WWW-Authenticate", "").lower()
        if "ntlm" not in schemes and "negotiate" not in schemes:
            raise IssuerRefused("the server does not offer NTLM; enable Windows authentication for certsrv in IIS")

        with self._memory.locked(self._name):
            if _BLOCKED in self._memory.read(self._name):
                raise _build_refusal("a login with this password has failed earlier in this run")
            self._memory.change(self._name, _BLOCKED, True)
            response = self._log_in(response, options)
            if response.status_code == 401:
                raise _build_refusal("the server has refused the login")
            self._memory.change(self._name, _BLOCKED, False)
            self._memory.change(self._name, _ACCEPTED, True)
        return response

    def _log_in(self, response: requests.Response, options: dict[str, Any]) -> requests.Response:
        from spnego.exceptions import SpnegoError  # it comes with requests-ntlm

        try:
            return self._ntlm.response_hook(response, **options)
        except (OSError, KeyError, ValueError, SpnegoError) as error:
            # Without an answer, the attempt may have counted, unless the password is known to be right.
            if _ACCEPTED in self._memory.read(self._name):
                self._memory.change(self._name, _BLOCKED, False)
            remedy = offer("check that the server is up and allows NTLM, and run again", "repeat")
            raise IssuerUnavailable(f"the login was not completed ({type(error).__name__})", remedy) from error


def _build_refusal(cause: str) -> IssuerRefused:
    remedy = offer("correct issuer.adcs.username and password, or use Kerberos if the domain forbids NTLM", "correct")
    return IssuerRefused(f"{cause}. It is not tried again, because accounts lock", remedy)
