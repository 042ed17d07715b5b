# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Register an ACME account and sign HTTP requests with its key (RFC 8555 sections 6 and 7.3).

The account key signs on the controller and is only read here; a key that is meant to decrypt is refused. No message
quotes the key, its passphrase or the HMAC key of the external account binding.
"""

from __future__ import annotations

import base64
import contextlib
import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    IssuerRefused,
    KeyNotFound,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.reference import is_token
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import AcmeSettings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_connection import (
    LIBRARY_MISSING,
    AcmeConnection,
    AcmeResponse,
)

try:
    import josepy
    from acme import jws, messages
except ImportError:
    josepy = None

_JWS_ALGORITHMS_BY_CURVE = {"ec-p256": "ES256", "ec-p384": "ES384", "ec-p521": "ES512"}
_BASE64URL = re.compile(r"(?:[A-Za-z0-9_-]{4})*(?:[A-Za-z0-9_-]{2,4})")
#: A server behind a load balancer may reject several nonces in a row.
_NONCE_ATTEMPTS = 30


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


def _read_account_key(path: str, passphrase: str | None) -> tuple[Any, Any]:
    """Read an ACME account key file, and return it as a JWK together with its JWS signature algorithm."""
    if is_token(path) or "pkcs11:" in path:
        raise OptionError("acme.account_key: keys on tokens are unsupported; name a key file on the controller")
    facts = key_files.read_facts(path, passphrase)
    if facts is None:
        raise KeyNotFound(
            f"acme.account_key: there is no key at {path} on the controller; restore it, or generate one with "
            "private_key (docs/reference/acme.md)"
        )
    if facts.bound_usage in NONSIGNING:
        raise OptionError(f"acme.account_key: {path} is a decryption key; generate one with usage: authentication")

    key = key_files.read_private_key(path, passphrase, "acme.account_key")
    if facts.algorithm in _JWS_ALGORITHMS_BY_CURVE:
        return josepy.JWKEC(key=key), getattr(josepy, _JWS_ALGORITHMS_BY_CURVE[facts.algorithm])
    if facts.algorithm.startswith("rsa-"):
        return josepy.JWKRSA(key=key), josepy.RS256
    raise OptionError(
        f"acme.account_key: {facts.algorithm} is unsupported; use RSA or {', '.join(_JWS_ALGORITHMS_BY_CURVE)}"
    )


class Account:
    """An account at one ACME server, which signs the HTTP requests to it."""

    def __init__(self, server: AcmeConnection, settings: AcmeSettings) -> None:
        """Read the ACME account key that ``settings`` names, without contacting the server."""
        self.server = server
        self._settings = settings
        self._key, self._algorithm = _read_account_key(settings["account_key"], settings["account_key_passphrase"])
        self._url: str | None = None
        self._nonce = ""

    @property
    def thumbprint(self) -> str:
        """The base64url JWK thumbprint of the account key (RFC 7638)."""
        return encode_base64url(self._key.thumbprint())

    def find(self) -> bool:
        """Look up the ACME account of the key, and return whether it exists. Later HTTP requests use its URL."""
        if self._url is None:
            response = self.post(self.server.directory.get("newAccount"), {"onlyReturnExisting": True})
            if response.error_type != "accountDoesNotExist":
                self._store_account_url(response)
        return self._url is not None

    def register(self) -> None:
        """Create the ACME account unless it exists.

        The look-up comes first, because an external account binding may be valid only once.
        """
        if self.find():
            return

        directory = self.server.directory
        settings = self._settings
        meta = directory.get("meta")
        if not isinstance(meta, Mapping):
            meta = {}
        if meta.get("termsOfService") and not settings["terms_agreed"]:
            terms = escape_controls(str(meta["termsOfService"])[:200])
            raise OptionError(f"acme.terms_agreed: read the CA's terms of service at {terms}, and set it to true")
        if meta.get("externalAccountRequired") and not settings["eab_key_id"]:
            raise OptionError("acme.eab_key_id, acme.eab_hmac_key: this CA requires them; get them from its operator")

        payload: dict[str, object] = {}
        if settings["terms_agreed"]:
            payload["termsOfServiceAgreed"] = settings["terms_agreed"]
        if settings["contact"]:
            payload["contact"] = settings["contact"]
        if settings["eab_key_id"] and settings["eab_hmac_key"]:
            payload["externalAccountBinding"] = messages.ExternalAccountBinding.from_data(
                self._key.public_key(), settings["eab_key_id"], settings["eab_hmac_key"].rstrip("="), directory
            )
        response = self.post(directory.get("newAccount"), payload)
        self._store_account_url(response)

    def _store_account_url(self, response: AcmeResponse) -> None:
        """Store the account URL from a newAccount response, or raise IssuerRefused."""
        if not response.ok or not response.headers.get("Location"):
            raise IssuerRefused(
                f"{self.server.url} refuses the account ({response.problem}); check acme.account_key, acme.contact and "
                "the external account binding"
            )
        self._url = response.headers["Location"]

    def post(self, url: Any, payload: Mapping[str, object] | None = None) -> AcmeResponse:
        """Send a signed POST, retrying bad nonces and temporary failures. Without a payload, it is a POST-as-GET."""
        content = b"" if payload is None else json.dumps(payload).encode()
        for _attempt in range(_NONCE_ATTEMPTS):
            response = self.server.retry(lambda: self._post_once(url, content))
            if response.error_type != "badNonce":
                break
        return response

    def _post_once(self, url: Any, content: bytes) -> AcmeResponse:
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
