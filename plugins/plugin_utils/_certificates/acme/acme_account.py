# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Register an ACME account and sign HTTP requests with its key (RFC 8555 sections 6 and 7.3).

No message quotes the HMAC key of the external account binding.
"""

from __future__ import annotations

import base64
import contextlib
import json
import re
from collections.abc import Callable, Iterator, Mapping
from typing import TypedDict

from ....module_utils._base.errors import FormatError, KeyopsError, OptionError
from ....module_utils._base.formats import links
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._protocol.issuer_types import AcmeSettings
from . import acme_account_key
from .acme_connection import LIBRARY_MISSING, AcmeConnection, AcmeResponse

try:
    import josepy
    from acme import jws, messages
except ImportError:
    josepy = None

MIN_POLL_DELAY = 0.25
_MAX_POLL_DELAY = 5.0
#: Seconds before each retry of HTTP 404.
_REPLICATION_DELAYS = (0.5, 1.0, 2.0, 4.0, 8.0)
_BASE64URL = re.compile(r"(?:[A-Za-z0-9_-]{4})*(?:[A-Za-z0-9_-]{2,4})")
#: A server behind a load balancer may reject several nonces in a row.
_NONCE_ATTEMPTS = 30


class _NewAccount(TypedDict, total=False):
    """The payload that creates an account (RFC 8555 section 7.3)."""

    contact: list[str]
    externalAccountBinding: Mapping[str, object]
    termsOfServiceAgreed: bool


def encode_base64url(data: bytes) -> str:
    """Return the data as base64url without padding."""
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


@contextlib.contextmanager
def open_account(settings: AcmeSettings) -> Iterator[Account]:
    """Validate the option ``acme``, read the account key, and yield the account without contacting the server.

    Raises:
        OptionError, HostError: The settings or the account key cannot be used.
    """
    if josepy is None:
        raise OptionError(LIBRARY_MISSING)
    if bool(settings["eab_key_id"]) != bool(settings["eab_hmac_key"]):
        raise OptionError("acme.eab_key_id, acme.eab_hmac_key: give both or neither")
    if settings["eab_hmac_key"] and not _BASE64URL.fullmatch(settings["eab_hmac_key"].rstrip("=")):
        raise OptionError("acme.eab_hmac_key: it must be base64url, as the CA provides it")
    with contextlib.closing(AcmeConnection(settings["directory"], settings["ca_cert"], settings["timeout"])) as server:
        yield Account(server, settings)


class Account:
    """An account at one ACME server, which signs the HTTP requests to it."""

    def __init__(self, server: AcmeConnection, settings: AcmeSettings) -> None:
        """Read the ACME account key that ``settings`` names, without contacting the server."""
        self.server = server
        self._settings = settings
        self._key, self._algorithm = acme_account_key.read(settings["account_key"], settings["account_key_passphrase"])
        self._url: str | None = None
        self._nonce = ""

    @property
    def thumbprint(self) -> str:
        """The base64url JWK thumbprint of the account key (RFC 7638)."""
        return encode_base64url(self._key.thumbprint())

    def find(self) -> bool:
        """Look up the ACME account of the key, and return whether it exists. Later HTTP requests use its URL.

        HARICA and ZeroSSL have refused a look-up without the binding or the contact. But step-ca refuses one with a
        contact, and a binding may be valid only once. So a refused look-up is repeated without them.
        """
        if self._url is not None:
            return True

        details = self._build_details()
        payloads: list[Mapping[str, object]] = [{"onlyReturnExisting": True, **details}]
        if details:
            payloads.append({"onlyReturnExisting": True})
        refusals = []
        for payload in payloads:
            response = self.post(self.server.directory.get("newAccount"), payload)
            if response.error_type == "accountDoesNotExist":
                return False
            if self._store_account_url(response):
                return True
            refusals.append(response)
        raise self._build_account_error(refusals)

    def register(self) -> None:
        """Create the ACME account unless it exists.

        The look-up comes first, because an external account binding may be valid only once.
        """
        if self.find():
            return

        metadata = self.server.metadata
        settings = self._settings
        if metadata.get("termsOfService") and not settings["terms_agreed"]:
            terms = escape_controls(links.shorten(str(metadata["termsOfService"]), 200))
            raise OptionError(f"acme.terms_agreed: read the CA's terms of service at {terms}, and set it to true")
        if metadata.get("externalAccountRequired") and not settings["eab_key_id"]:
            raise OptionError("acme.eab_key_id, acme.eab_hmac_key: this CA requires them; get them from its operator")

        payload = self._build_details()
        if settings["terms_agreed"]:
            payload["termsOfServiceAgreed"] = True
        response = self.post(self.server.directory.get("newAccount"), payload)
        if not self._store_account_url(response):
            raise self._build_account_error([response])

    def _build_details(self) -> _NewAccount:
        """Return the members of a newAccount message for the contact and the external account binding, if any."""
        settings = self._settings
        details: _NewAccount = {}
        if settings["contact"]:
            details["contact"] = settings["contact"]
        if settings["eab_key_id"] and settings["eab_hmac_key"]:
            directory = {"newAccount": self.server.directory.get("newAccount")}
            details["externalAccountBinding"] = messages.ExternalAccountBinding.from_data(
                self._key.public_key(), settings["eab_key_id"], settings["eab_hmac_key"].rstrip("="), directory
            )
        return details

    def _store_account_url(self, response: AcmeResponse) -> bool:
        """Store the account URL from a newAccount response, and return whether it has one."""
        if response.ok and response.headers.get("Location"):
            self._url = response.headers["Location"]
        return self._url is not None

    def _build_account_error(self, refusals: list[AcmeResponse]) -> KeyopsError:
        problems = dict.fromkeys(response.problem for response in refusals)
        return refusals[0].error_class(
            f"{self.server.url} refuses the account ({'; then '.join(problems)}); check acme.account_key, acme.contact "
            "and the external account binding"
        )

    def fetch(self, url: object, description: str) -> Mapping[str, object]:
        """Fetch the ACME order or authorization at ``url``. An error names it as ``description``."""
        response = self.post_to_resource(url)
        response.require_success(description)
        return response.body

    def poll(
        self, url: str, description: str, describe_wait: Callable[[Mapping[str, object]], str]
    ) -> Mapping[str, object]:
        """Fetch an ACME order or authorization until it needs no more waiting, and return it.

        Args:
            description: Its name in an error.
            describe_wait: Returns what is still awaited, for the message of a timeout, or "" if nothing is.
        """
        delay = MIN_POLL_DELAY
        while True:
            response = self.post_to_resource(url)
            response.require_success(description)
            awaited = describe_wait(response.body)
            if not awaited:
                return response.body
            self.server.wait_to_poll(response, delay, awaited)
            delay = min(2 * delay, _MAX_POLL_DELAY)

    def post_to_resource(self, url: object, payload: Mapping[str, object] | None = None) -> AcmeResponse:
        """Send a signed POST to an order, authorization, challenge or certificate that the CA has named.

        Let's Encrypt reads from database replicas, which may not have it yet, so HTTP 404 is retried.
        """
        response = self.post(url, payload)
        for delay in _REPLICATION_DELAYS:
            if response.status != 404:
                break
            self.server.wait(delay, f"a resource that the CA has named ({response.problem})")
            response = self.post(url, payload)
        return response

    def post(self, url: object, payload: Mapping[str, object] | None = None) -> AcmeResponse:
        """Send a signed POST, retrying bad nonces and temporary failures. Without a payload, it is a POST-as-GET."""
        content = b"" if payload is None else json.dumps(payload).encode()
        for _attempt in range(_NONCE_ATTEMPTS):
            response = self.server.retry(lambda: self._post_once(url, content))
            if response.error_type != "badNonce":
                break
        return response

    def _post_once(self, url: object, content: bytes) -> AcmeResponse:
        """Sign and send one POST, after fetching a nonce if none is left from the last response."""
        if not self._nonce:
            response = self.server.send("HEAD", self.server.directory.get("newNonce"))
            self._store_nonce(response)
            if not response.ok:
                return response
        if not self._nonce:
            raise FormatError(f"{self.server.url} sent no valid Replay-Nonce; check that no proxy removes this header")

        nonce = self._nonce
        self._nonce = ""
        signed = jws.JWS.sign(content, self._key, self._algorithm, josepy.b64decode(nonce), str(url), self._url)
        response = self.server.send("POST", url, signed.json_dumps())
        self._store_nonce(response)
        return response

    def _store_nonce(self, response: AcmeResponse) -> None:
        """Store the response's Replay-Nonce for the next POST, unless it is missing or malformed."""
        nonce = response.headers.get("Replay-Nonce", "")
        self._nonce = nonce if _BASE64URL.fullmatch(nonce) else ""
