# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take an ACME order from a CSR to its certificate (RFC 8555 section 7.4).

- A key that may not sign is never submitted: an ACME server would issue a signing certificate for it.
- Servers give the same pending order to all clients that request the same names. A certificate is returned only if it
  is for the CSR's key; otherwise a new order is created.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from ....module_utils._base.errors import IssuerRefused, OptionError, record_missing_library
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._pki.usage import certificate_reading
from .. import json_objects
from .acme_account import MIN_POLL_DELAY, Account, encode_base64url
from .acme_connection import AcmeResponse, RetryAfterInternalError, describe_problem
from .acme_objects import AcmeOrder
from .order_delays import OrderDelays

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_DNS_NAME = re.compile(r"(?:\*\.)?[a-z0-9][a-z0-9-]*(?:\.[a-z0-9][a-z0-9-]*)*")


@dataclass(frozen=True)
class Csr:
    """A CSR that is suitable for an ACME order; ``identifiers`` are pairs of type and value."""

    der: bytes
    key_id: str
    identifiers: tuple[tuple[str, str], ...]

    @property
    def names(self) -> list[str]:
        """The DNS names and IP addresses."""
        return [value for _identifier_type, value in self.identifiers]


@dataclass
class OrderSpec:
    """What is ordered for one key.

    Attributes:
        profile: The name of the CA's certificate profile (draft-ietf-acme-profiles), or None for its default.
        replaces: The RFC 9773 identifier of the certificate that the new one replaces. It becomes None before an order
            is sent without it, because a delay that such an order causes must not hold back renewals.
        delays: The stored delay for the CSR's names.
    """

    csr: Csr
    profile: str | None
    replaces: str | None
    delays: OrderDelays


def read_csr(text: str, challenge_type: str | None) -> Csr:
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
    except ValueError, x509.ExtensionNotFound, x509.UnsupportedGeneralNameType, x509.DuplicateExtension:
        names = []
    if not names:
        raise OptionError("subject_alt_name: ACME requires a CSR with DNS names or IP addresses; add them")

    identifiers = []
    for name in names:
        identifier = _convert_to_identifier(name, challenge_type)
        if identifier not in identifiers:
            identifiers.append(identifier)
    return Csr(facts.der, facts.key_id, tuple(identifiers))


def _convert_to_identifier(name: x509.GeneralName, challenge_type: str | None) -> tuple[str, str]:
    """Convert a subject alternative name to an ACME identifier: its type (``dns`` or ``ip``) and its value.

    Raise OptionError if the challenge type cannot validate the name.
    """
    if isinstance(name, x509.IPAddress):
        if challenge_type == "dns-01":
            raise OptionError(f"subject_alt_name: DNS-01 cannot validate {name.value}; use acme.webroot")
        return "ip", str(name.value)
    if not isinstance(name, x509.DNSName) or not _DNS_NAME.fullmatch(name.value.lower()):
        raise OptionError("subject_alt_name: ACME validates only DNS names and IP addresses; remove the other names")
    if name.value.startswith("*") and challenge_type == "http-01":
        raise OptionError(f"subject_alt_name: HTTP-01 cannot validate {name.value}; use acme.dns_tasks")
    return "dns", name.value.lower()


def require_offered_profile(account: Account, profile: str | None) -> None:
    """Raise OptionError unless the server's directory lists the profile. A server without profiles would ignore it."""
    if not profile:
        return
    offered = account.server.metadata.get("profiles")
    if not isinstance(offered, Mapping) or not offered:
        raise OptionError(f"acme.profile: {account.server.url} offers no profiles; omit the option")
    if profile not in offered:
        names = escape_controls(", ".join(sorted(offered))[:200])
        raise OptionError(f"acme.profile: {account.server.url} does not offer {profile}; use one of {names}")


def create_order(account: Account, spec: OrderSpec) -> str:
    """Create an ACME order, and return its URL. Clear ``spec.replaces`` if the server does not accept that member."""
    directory = account.server.directory
    identifiers = [{"type": identifier_type, "value": value} for identifier_type, value in spec.csr.identifiers]
    payload: dict[str, object] = {"identifiers": identifiers}
    if spec.profile:
        payload["profile"] = spec.profile

    response = None
    if spec.replaces and "renewalInfo" in directory:
        response = _order_replacement(account, directory["newOrder"], {**payload, "replaces": spec.replaces})
    if response is None:
        spec.replaces = None
        spec.delays.require_passed(is_renewal=False)
        response = account.post(directory["newOrder"], payload)
    response.require_success(f"an order for {spec.csr.names[0]}")
    return response.headers.get("Location", "")


def _order_replacement(account: Account, url: object, payload: Mapping[str, object]) -> AcmeResponse | None:
    """Send an order with the member ``replaces``. Return the response, or None if it is to be sent without that."""
    try:
        response = account.post(url, payload)
    except RetryAfterInternalError:
        return None
    if response.status == 500:
        account.server.restart_timeout()  # the retries may have used it up
    return None if _may_refuse_replacement(response) else response


def _may_refuse_replacement(response: AcmeResponse) -> bool:
    """Return whether an order may have failed because of its member ``replaces``.

    A server refuses to replace a certificate twice, or one of another account or other names, and only the first has an
    error type of its own (RFC 9773 section 5). A rate limit does not count, although it applies to a renewal
    outside the suggested window. Neither is an outage. An order without the member would leave the CA unaware that the
    certificate is replaced.
    """
    is_temporary = response.status == 429 or response.status > 500 or response.error_type == "rateLimited"
    return not response.ok and not is_temporary


def finalize_order(account: Account, spec: OrderSpec, order_url: str) -> AcmeResponse:
    """Finalize an ACME order whose authorizations are valid, and return the response with its certificate chain."""
    while True:
        order = _poll_order(account, order_url, ("pending",), "the order to become ready")
        unfinished: tuple[str, ...] = ("processing",)
        if order.get("status") == "ready":
            response = account.post_to_resource(order.get("finalize"), {"csr": encode_base64url(spec.csr.der)})
            if response.error_type != "orderNotReady":  # finalized by another host, or by a retry
                response.require_success("the CSR")
                unfinished = ("pending", "ready", "processing")  # a replica may still have an earlier status
            if _read_status(response.body) == "processing":
                account.server.wait_to_poll(response, 0, "the certificate")

        order = _poll_order(account, order_url, unfinished, "the certificate")
        if order.get("status") != "valid":
            raise IssuerRefused(f"the order failed ({describe_problem(order.get('error')) or 'no reason'}); run again")

        download = account.post_to_resource(order.get("certificate"))
        download.require_success("the certificate's download")
        certificates = certificate_reading.parse(download.content, "the ACME server's reply")
        if any(certificate.key_id == spec.csr.key_id for certificate in certificates):
            return download
        order_url = _replace_used_order(account, spec, order_url)


def _replace_used_order(account: Account, spec: OrderSpec, used_url: str) -> str:
    """Create a new ACME order for the CSR and return its URL, as another key has used the order at ``used_url``.

    Raises:
        IssuerRefused: The server returns the same order, or one that needs new challenges.
    """
    account.server.wait(MIN_POLL_DELAY, "an order that no other key uses")
    url = create_order(account, spec)
    if url == used_url or _read_status(account.fetch(url, "the order")) == "pending":
        raise IssuerRefused("the order was used for another key with the same names; run again")
    return url


def _poll_order(account: Account, url: str, statuses: tuple[str, ...], awaited: str) -> AcmeOrder:
    """Poll an ACME order until it has none of these statuses, and return it. ``awaited`` is for a timeout's message."""
    order = account.poll(url, "the order", lambda body: awaited if _read_status(body) in statuses else "")
    return json_objects.read(order, AcmeOrder)


def _read_status(order: Mapping[str, object]) -> object:
    return json_objects.read(order, AcmeOrder).get("status")
