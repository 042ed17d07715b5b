# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take an ACME order from a CSR to its certificate (RFC 8555 sections 7.4, 7.5 and 8).

- A challenge is published only for a name in the CSR, and only if its token is base64url. The server can therefore
  choose neither a directory on the host nor a DNS name.
- A key that may not sign is never submitted: an ACME server would issue a signing certificate for it.
- Servers give the same pending order to all clients that request the same names. A certificate is returned only if it
  is for the CSR's key; otherwise a new order is created.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    IssuerRefused,
    IssuerUnavailable,
    KeyopsError,
    OptionError,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.acme_order import Challenge, Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import AcmeSettings, IssuedRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_account import (
    Account,
    encode_base64url,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_connection import (
    AcmeResponse,
    describe_problem,
)

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_ItemT = TypeVar("_ItemT")
_RowT = TypeVar("_RowT", Row, IssuedRow)

_TOKEN = re.compile(r"[A-Za-z0-9_-]{22,200}")
_DNS_NAME = re.compile(r"(?:\*\.)?[a-z0-9][a-z0-9-]*(?:\.[a-z0-9][a-z0-9-]*)*")
_MIN_POLL_DELAY = 0.25
_MAX_POLL_DELAY = 5.0
_REMEDIES = {
    "http-01": "check that port 80 of this name serves acme.webroot of this host",
    "dns-01": "check that acme.dns_tasks waits until all name servers have the record",
}


@dataclass(frozen=True)
class Csr:
    """A CSR that is suitable for an ACME order; ``identifiers`` are pairs of type and value."""

    der: bytes
    key_id: str
    identifiers: tuple[tuple[str, str], ...]


@dataclass(frozen=True)
class _PendingAuthorization:
    """An authorization that is not valid yet, with its DNS name or IP address and the challenge to answer."""

    url: str
    name: str
    challenge: Mapping[str, Any]


def choose_challenge_type(settings: AcmeSettings) -> str:
    """Return the ACME challenge type, ``http-01`` or ``dns-01``, that the user's settings select.

    ``webroot`` (a web server's directory) selects the first, and ``dns_tasks`` (a task file that publishes DNS records)
    the second. Raise OptionError unless exactly one of them is set.
    """
    if bool(settings["webroot"]) == bool(settings["dns_tasks"]):
        raise OptionError("acme.webroot, acme.dns_tasks: give exactly one of them")
    return "http-01" if settings["webroot"] else "dns-01"


def read_csr(text: str, challenge_type: str) -> Csr:
    """Parse a CSR for an ACME order.

    Raises:
        FormatError: The text is not a CSR.
        OptionError: The key may not sign, or the challenge type cannot validate all names in the CSR.
    """
    facts = certificate_reading.parse(text.encode(), "request")[0]
    if facts.key_usage is not None and "digitalSignature" not in facts.key_usage:
        raise OptionError("ACME issues only TLS certificates for signing keys; use another issuer for this key")
    try:
        extensions = x509.load_der_x509_csr(facts.der).extensions
        names = list(extensions.get_extension_for_class(x509.SubjectAlternativeName).value)
    except (ValueError, x509.ExtensionNotFound, x509.UnsupportedGeneralNameType, x509.DuplicateExtension) as error:
        raise OptionError("subject_alt_name: ACME requires a CSR with DNS names or IP addresses; add them") from error

    identifiers = []
    for name in names:
        identifier = _convert_to_identifier(name, challenge_type)
        if identifier not in identifiers:
            identifiers.append(identifier)
    return Csr(facts.der, facts.key_id, tuple(identifiers))


def _convert_to_identifier(name: x509.GeneralName, challenge_type: str) -> tuple[str, str]:
    """Convert a subject alternative name to an ACME identifier: its type (``dns`` or ``ip``) and its value.

    Raise OptionError if the challenge type cannot validate the name.
    """
    if isinstance(name, x509.IPAddress):
        if challenge_type != "http-01":
            raise OptionError(f"subject_alt_name: DNS-01 cannot validate {name.value}; use acme.webroot")
        return "ip", str(name.value)
    if not isinstance(name, x509.DNSName) or not _DNS_NAME.fullmatch(name.value.lower()):
        raise OptionError("subject_alt_name: ACME validates only DNS names and IP addresses; remove the other names")
    if name.value.startswith("*") and challenge_type != "dns-01":
        raise OptionError(f"subject_alt_name: HTTP-01 cannot validate {name.value}; use acme.dns_tasks")
    return "dns", name.value.lower()


def process_orders(
    account: Account, items: Iterable[_ItemT], process: Callable[[_ItemT], _RowT], empty_row: _RowT
) -> TaskResult:
    """Call ``process`` for each ACME order, with its own timeout, and return an Ansible module result.

    Its list ``results`` has what ``process`` returned for each order. For a failed order, it has a copy of
    ``empty_row`` with an ``error``. Once the server is unavailable, all remaining orders fail with the same error.
    """
    rows: list[_RowT] = []
    errors: list[KeyopsError] = []
    for item in items:
        account.server.restart_timeout()
        try:
            if errors and isinstance(errors[-1], IssuerUnavailable):
                raise errors[-1]
            rows.append(process(item))
        except KeyopsError as error:
            errors.append(error)
            failed_row = empty_row.copy()
            failed_row["error"] = str(error)
            rows.append(failed_row)

    result = {"changed": len(errors) < len(rows), "results": rows}
    if not errors:
        return result
    reasons = []
    for failure in errors:
        if str(failure) not in reasons:
            reasons.append(str(failure))
    message = f"{len(errors)} of {len(rows)} CSRs failed: {'; '.join(reasons[:5])}"
    return {**result, "failed": True, "msg": message, "error_class": type(errors[0]).__name__}


def create_order(account: Account, csr: Csr, replaces: str | None = None) -> str:
    """Create an ACME order for the CSR's names, and return its URL.

    Args:
        replaces: The RFC 9773 identifier of the certificate that the new one replaces.
    """
    directory = account.server.directory
    identifiers = [{"type": identifier_type, "value": value} for identifier_type, value in csr.identifiers]

    response = None
    if replaces and "renewalInfo" in directory:
        response = account.post(directory["newOrder"], {"identifiers": identifiers, "replaces": replaces})
    # A server refuses to replace a certificate twice, or one of another account or other names (RFC 9773 section 5).
    if response is None or not response.ok:
        response = account.post(directory["newOrder"], {"identifiers": identifiers})
    _require_success(response, f"an order for {csr.identifiers[0][1]}")
    return response.headers.get("Location", "")


def list_challenges(account: Account, csr: Csr, order_url: str, challenge_type: str) -> list[Challenge]:
    """Return the name and value of each HTTP-01 file or DNS-01 TXT record that must be published for an order."""
    challenges: list[Challenge] = []
    for pending in _list_pending_authorizations(account, csr, order_url, challenge_type):
        token = pending.challenge.get("token")
        if not isinstance(token, str) or not _TOKEN.fullmatch(token):
            raise FormatError(f"the challenge for {pending.name} has an invalid token; tell the CA's operator")

        key_authorization = f"{token}.{account.thumbprint}"
        if challenge_type == "http-01":
            challenges.append({"name": token, "value": key_authorization})
        else:
            digest = hashlib.sha256(key_authorization.encode()).digest()
            challenges.append({"name": f"_acme-challenge.{pending.name}", "value": encode_base64url(digest)})
    return challenges


def _list_pending_authorizations(
    account: Account, csr: Csr, order_url: str, challenge_type: str
) -> list[_PendingAuthorization]:
    """Return the order's authorizations that are not valid yet. Raise FormatError for a name that was not ordered."""
    urls = _fetch_resource(account, order_url, "the order").get("authorizations")
    if not isinstance(urls, list) or len(urls) > len(csr.identifiers):
        raise FormatError("the order's authorizations do not match its names; tell the CA's operator")
    ordered_identifiers = []
    for identifier_type, value in csr.identifiers:
        ordered_identifiers.append({"type": identifier_type, "value": value.removeprefix("*.")})

    pending = []
    for url in urls:
        authorization = _fetch_resource(account, url, "an authorization")
        if authorization.get("status") == "valid":
            continue
        if authorization.get("identifier") not in ordered_identifiers:
            raise FormatError("the server asks to validate a name that was not ordered; tell the CA's operator")
        name = authorization["identifier"]["value"]
        challenge = _find_challenge(authorization, name, challenge_type)
        pending.append(_PendingAuthorization(url, name, challenge))
    return pending


def _find_challenge(authorization: Mapping[str, Any], name: str, challenge_type: str) -> Mapping[str, Any]:
    """Return an ACME authorization's challenge of this type, or raise IssuerRefused."""
    offered = authorization.get("challenges")
    if isinstance(offered, list):
        for challenge in offered:
            if isinstance(challenge, Mapping) and challenge.get("type") == challenge_type:
                return challenge
    raise IssuerRefused(
        f"the CA offers no {challenge_type} challenge for {name}; use the other of acme.webroot and dns_tasks"
    )


def validate_challenges(account: Account, csr: Csr, order_url: str, challenge_type: str) -> None:
    """Ask the ACME server to validate an order's published challenges, and wait for the results.

    Raises:
        IssuerRefused: A challenge is invalid.
    """
    pending_authorizations = _list_pending_authorizations(account, csr, order_url, challenge_type)
    for pending in pending_authorizations:
        if pending.challenge.get("status") == "pending":
            _start_validation(account, pending, challenge_type)

    for pending in pending_authorizations:
        authorization = _poll(account, pending.url, "pending", f"the validation of {pending.name}")
        if authorization.get("status") != "valid":
            challenge = _find_challenge(authorization, pending.name, challenge_type)
            cause = describe_problem(challenge.get("error"))
            status = escape_controls(str(authorization.get("status"))[:20])
            raise IssuerRefused(
                f"the CA could not validate {pending.name} ({cause or status}); {_REMEDIES[challenge_type]}"
            )


def _start_validation(account: Account, pending: _PendingAuthorization, challenge_type: str) -> None:
    """Notify the ACME server that a challenge is published and can be validated."""
    response = account.post(pending.challenge.get("url"), {})
    if response.ok:
        return

    # Another host with the same name may have answered first.
    authorization = _fetch_resource(account, pending.url, "an authorization")
    challenge = _find_challenge(authorization, pending.name, challenge_type)
    if challenge.get("status") == "pending":
        _require_success(response, f"the challenge for {pending.name}")


def finalize_order(account: Account, csr: Csr, order_url: str) -> str:
    """Finalize an ACME order whose authorizations are valid, and return the certificate and its chain as PEM."""
    while True:
        order = _poll(account, order_url, "pending", "the order to become ready")
        if order.get("status") == "ready":
            response = account.post(order.get("finalize"), {"csr": encode_base64url(csr.der)})
            if response.error_type != "orderNotReady":  # finalized by another host, or by a retry
                _require_success(response, "the CSR")
            if response.body.get("status") == "processing":
                account.server.wait(response.retry_after or 0, "the certificate")

        order = _poll(account, order_url, "processing", "the certificate")
        if order.get("status") != "valid":
            raise IssuerRefused(f"the order failed ({describe_problem(order.get('error')) or 'no reason'}); run again")

        download = account.post(order.get("certificate"))
        _require_success(download, "the certificate's download")
        certificates = certificate_reading.parse(download.content, "the ACME server's reply")
        if any(certificate.key_id == csr.key_id for certificate in certificates):
            return download.content.decode("ascii", "replace")
        order_url = _replace_used_order(account, csr, order_url)


def _replace_used_order(account: Account, csr: Csr, used_url: str) -> str:
    """Create a new ACME order for the CSR and return its URL, as another key has used the order at ``used_url``.

    Servers give the same pending order to all clients that request the same names.

    Raises:
        IssuerRefused: The server returns the same order, or one that needs new challenges.
    """
    account.server.wait(_MIN_POLL_DELAY, "an order that no other key uses")
    url = create_order(account, csr)
    if url == used_url or _fetch_resource(account, url, "the order").get("status") == "pending":
        raise IssuerRefused("the order was used for another key with the same names; run again")
    return url


def _poll(account: Account, url: str, status: str, awaited: str) -> Mapping[str, Any]:
    """Poll the ACME order or authorization at ``url`` until it no longer has this status, and return it.

    ``awaited`` says what is being waited for, for error messages.
    """
    delay = _MIN_POLL_DELAY
    while True:
        response = account.post(url)
        _require_success(response, awaited)
        if response.body.get("status") != status:
            return response.body
        account.server.wait(max(response.retry_after or delay, _MIN_POLL_DELAY), awaited)
        delay = min(2 * delay, _MAX_POLL_DELAY)


def _fetch_resource(account: Account, url: str, description: str) -> Mapping[str, Any]:
    """Fetch the ACME order or authorization at ``url``. On failure, raise IssuerRefused, naming ``description``."""
    response = account.post(url)
    _require_success(response, description)
    return response.body


def _require_success(response: AcmeResponse, description: str) -> None:
    """Raise IssuerRefused with this description unless the ACME request succeeded."""
    if not response.ok:
        raise IssuerRefused(
            f"the CA refuses {description} ({response.problem}); correct the reported problem, and run again"
        )
