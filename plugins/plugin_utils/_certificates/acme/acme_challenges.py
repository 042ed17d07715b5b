# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the challenges of an ACME order, and have them validated (RFC 8555 sections 7.5 and 8).

- A challenge is published only for a name in the CSR, and only if its token is base64url. The server can therefore
  choose neither a directory on the host nor a DNS name.
- A challenge type is needed only for a name that the CA has not authorized yet.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError, IssuerRefused, OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._protocol.acme_order import Challenge
from ....module_utils._protocol.issuer_types import AcmeSettings
from .. import json_objects
from .acme_account import Account, encode_base64url
from .acme_connection import describe_problem
from .acme_objects import AcmeOrder, Authorization, Identifier, OfferedChallenge

_TOKEN = re.compile(r"[A-Za-z0-9_-]{22,200}")
_REMEDIES = {
    "http-01": "check that port 80 of this name serves acme.webroot of this host",
    "dns-01": "check that acme.dns_tasks waits until all name servers have the record",
}


@dataclass(frozen=True)
class PendingAuthorization:
    """An authorization that is not valid yet, with its DNS name or IP address and the challenge to answer."""

    url: str
    name: str
    challenge_type: str
    challenge: OfferedChallenge


def choose_type(settings: AcmeSettings) -> str | None:
    """Return ``http-01`` for ``webroot``, ``dns-01`` for ``dns_tasks``, or None. Raise OptionError if both are set."""
    if settings["webroot"] and settings["dns_tasks"]:
        raise OptionError("acme.webroot, acme.dns_tasks: give only one of them")
    if settings["webroot"]:
        return "http-01"
    return "dns-01" if settings["dns_tasks"] else None


def list_pending(
    account: Account, order_url: str, identifiers: Sequence[tuple[str, str]], challenge_type: str | None
) -> list[PendingAuthorization]:
    """Return the authorizations that an order for these identifiers (pairs of type and value) still needs.

    Raises:
        FormatError: The server asks for a name that was not ordered.
        OptionError: A challenge is pending, and there is no challenge type.
    """
    order = json_objects.read(account.fetch(order_url, "the order"), AcmeOrder)
    if order.get("status") in ("ready", "processing", "valid"):
        return []
    urls = order.get("authorizations")
    if not isinstance(urls, list) or len(urls) > len(identifiers):
        raise FormatError("the order's authorizations do not match its names; tell the CA's operator")

    ordered_identifiers: list[Identifier] = []
    for identifier_type, value in identifiers:
        ordered_identifiers.append({"type": identifier_type, "value": value.removeprefix("*.")})

    pending = []
    for url in urls:
        authorization = _fetch_authorization(account, url)
        if authorization.get("status") == "valid":
            continue
        identifier = json_objects.read(authorization.get("identifier"), Identifier)
        if identifier not in ordered_identifiers:
            raise FormatError("the server asks to validate a name that was not ordered; tell the CA's operator")
        name = str(identifier["value"])
        if challenge_type is None:
            raise OptionError(
                f"acme.webroot, acme.dns_tasks: the CA has not authorized {name} for this account; set one of them to "
                "answer its challenge"
            )
        challenge = _find_challenge(authorization, challenge_type)
        if not challenge:
            raise IssuerRefused(
                f"the CA offers no {challenge_type} challenge for {name}; use the other of acme.webroot and dns_tasks"
            )
        pending.append(PendingAuthorization(url, name, challenge_type, challenge))
    return pending


def build_response(account: Account, pending: PendingAuthorization) -> Challenge:
    """Return the name and value of the HTTP-01 file or DNS-01 TXT record that answers a challenge."""
    token = pending.challenge.get("token")
    if not isinstance(token, str) or not _TOKEN.fullmatch(token):
        raise FormatError(f"the challenge for {pending.name} has an invalid token; tell the CA's operator")
    key_authorization = f"{token}.{account.thumbprint}"
    if pending.challenge_type == "http-01":
        return {"name": token, "value": key_authorization}
    digest = hashlib.sha256(key_authorization.encode()).digest()
    return {"name": f"_acme-challenge.{pending.name}", "value": encode_base64url(digest)}


def validate(account: Account, authorizations: Sequence[PendingAuthorization]) -> None:
    """Ask the ACME server to validate the published challenges, and wait. Raise IssuerRefused if one fails."""
    for pending in authorizations:
        if pending.challenge.get("status") == "pending":
            _start_validation(account, pending)
    for pending in authorizations:
        _await_validation(account, pending)


def _fetch_authorization(account: Account, url: object) -> Authorization:
    return json_objects.read(account.fetch(url, "an authorization"), Authorization)


def _start_validation(account: Account, pending: PendingAuthorization) -> None:
    """Notify the ACME server that a challenge is published and can be validated."""
    response = account.post_to_resource(pending.challenge.get("url"), {})
    if response.ok:
        return
    # Another host with the same name may have answered first.
    authorization = _fetch_authorization(account, pending.url)
    if _find_challenge(authorization, pending.challenge_type).get("status") == "pending":
        response.require_success(f"the challenge for {pending.name}")


def _await_validation(account: Account, pending: PendingAuthorization) -> None:
    """Wait until an authorization is valid, or raise an error with the CA's reason."""
    description = f"the validation of {pending.name}"
    remedy = _REMEDIES[pending.challenge_type]

    def describe_wait(body: Mapping[str, object]) -> str:
        authorization = json_objects.read(body, Authorization)
        challenge = _find_challenge(authorization, pending.challenge_type)
        if authorization.get("status") != "pending" or _has_failed(challenge):
            return ""
        cause = describe_problem(challenge.get("error"))
        return f"{description} (the last attempt failed with {cause}; {remedy})" if cause else description

    authorization = json_objects.read(account.poll(pending.url, description, describe_wait), Authorization)
    if authorization.get("status") == "valid":
        return
    cause = describe_problem(_find_challenge(authorization, pending.challenge_type).get("error"))
    status = escape_controls(str(authorization.get("status"))[:20])
    raise IssuerRefused(f"the CA could not validate {pending.name} ({cause or status}); {remedy}")


def _has_failed(challenge: OfferedChallenge) -> bool:
    """Return whether the server has given up on a challenge that it was asked to validate.

    A server that will try again reports ``processing`` (section 8.2). step-ca tries once, and leaves the challenge
    pending with the error.
    """
    status = challenge.get("status")
    return status == "invalid" or (status == "pending" and bool(challenge.get("error")))


def _find_challenge(authorization: Authorization, challenge_type: str) -> OfferedChallenge:
    """Return an ACME authorization's challenge of this type, or an empty mapping if it has none."""
    offered = authorization.get("challenges")
    if isinstance(offered, list):
        for item in offered:
            challenge = json_objects.read(item, OfferedChallenge)
            if challenge.get("type") == challenge_type:
                return challenge
    return {}
