# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""ACME orders, from a CSR to its certificate (RFC 8555 sections 7.4, 7.5 and 8).

- A challenge is published only for a name of the CSR, and its token only if it is base64url. So the server chooses
  neither a directory on the host nor a DNS name.
- A key that may not sign is never submitted: an ACME server would issue a signing certificate for it.
- Servers give the same pending order to all who ask for the same names. A certificate is returned only if it is for the
  CSR's key; otherwise a new order is placed.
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
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.acme_order import Challenge, Row
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import AcmeSettings, IssuedRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_account import Account, encode
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.acme_connection import (
    AcmeAnswer,
    describe_problem,
)

try:
    from cryptography import x509
except ImportError as error:
    note_missing_library(error)

_ItemT = TypeVar("_ItemT")
_RowT = TypeVar("_RowT", Row, IssuedRow)

_TOKEN = re.compile(r"[A-Za-z0-9_-]{22,200}")
_DNS_NAME = re.compile(r"(?:\*\.)?[a-z0-9][a-z0-9-]*(?:\.[a-z0-9][a-z0-9-]*)*")
_FIRST_PAUSE = 0.25
_LONGEST_PAUSE = 5.0
_REMEDIES = {
    "http-01": "check that port 80 of this name serves acme.webroot of this host",
    "dns-01": "check that acme.dns_tasks waits until all name servers have the record",
}


@dataclass(frozen=True)
class Csr:
    """A CSR that can be ordered; ``identifiers`` are pairs of type and value."""

    der: bytes
    key_id: str
    identifiers: tuple[tuple[str, str], ...]


def choose_challenge(settings: AcmeSettings) -> str:
    """The challenge type of the option ``acme``."""
    if bool(settings["webroot"]) == bool(settings["dns_tasks"]):
        raise OptionError("acme.webroot, acme.dns_tasks: give exactly one of them")
    return "http-01" if settings["webroot"] else "dns-01"


def read_csr(text: str, kind: str) -> Csr:
    """Raises OptionError or FormatError unless the challenge type ``kind`` can validate all of its names."""
    facts = certificate_reading.parse(text.encode(), "request")[0]
    if facts.key_usage is not None and "digitalSignature" not in facts.key_usage:
        raise OptionError("ACME issues only TLS certificates for signing keys; use another issuer for this key")
    try:
        extensions = x509.load_der_x509_csr(facts.der).extensions
        names = list(extensions.get_extension_for_class(x509.SubjectAlternativeName).value)
    except (ValueError, x509.ExtensionNotFound, x509.UnsupportedGeneralNameType, x509.DuplicateExtension) as error:
        raise OptionError("subject_alt_name: ACME requires a CSR with DNS names or IP addresses; add them") from error
    return Csr(facts.der, facts.key_id, tuple(dict.fromkeys(_read_identifier(name, kind) for name in names)))


def _read_identifier(name: Any, kind: str) -> tuple[str, str]:
    if isinstance(name, x509.IPAddress):
        if kind != "http-01":
            raise OptionError(f"subject_alt_name: DNS-01 cannot validate {name.value}; use acme.webroot")
        return "ip", str(name.value)
    if not isinstance(name, x509.DNSName) or not _DNS_NAME.fullmatch(name.value.lower()):
        raise OptionError("subject_alt_name: ACME validates only DNS names and IP addresses; remove the other names")
    if name.value.startswith("*") and kind != "dns-01":
        raise OptionError(f"subject_alt_name: HTTP-01 cannot validate {name.value}; use acme.dns_tasks")
    return "dns", name.value.lower()


def process_each(
    account: Account, items: Iterable[_ItemT], work: Callable[[_ItemT], _RowT], empty: _RowT
) -> TaskResult:
    """A module's result, with ``empty`` and an ``error`` as the row of each failure. An outage fails the rest."""
    rows: list[_RowT] = []
    errors: list[KeyopsError] = []
    for item in items:
        account.server.restart_timeout()
        try:
            if errors and isinstance(errors[-1], IssuerUnavailable):
                raise errors[-1]
            rows.append(work(item))
        except KeyopsError as error:
            errors.append(error)
            failed = empty.copy()
            failed["error"] = str(error)
            rows.append(failed)
    result = {"changed": len(errors) < len(rows), "results": rows}
    if not errors:
        return result
    message = f"{len(errors)} of {len(rows)} CSRs failed: {'; '.join(list(dict.fromkeys(map(str, errors)))[:5])}"
    return {**result, "failed": True, "msg": message, "error_class": type(errors[0]).__name__}


def place(account: Account, csr: Csr, replaces: str | None = None) -> str:
    """The URL of an order for the CSR's names."""
    directory = account.server.directory
    payload = {"identifiers": [{"type": kind, "value": value} for kind, value in csr.identifiers]}
    named = {"replaces": replaces} if replaces and "renewalInfo" in directory else {}
    answer = account.post(directory["newOrder"], {**payload, **named})
    if named and not answer.ok:  # already replaced, or of another account or other names (RFC 9773 section 5)
        answer = account.post(directory["newOrder"], payload)
    return _require(answer, f"an order for {csr.identifiers[0][1]}").headers.get("Location", "")


def list_challenges(account: Account, csr: Csr, url: str, kind: str) -> list[Challenge]:
    """What must be published for an order: ``name`` of the file or TXT record, and its ``value``."""
    rows: list[Challenge] = []
    for dummy, name, challenge in _list_pending(account, csr, url, kind):
        token = challenge.get("token")
        if not isinstance(token, str) or not _TOKEN.fullmatch(token):
            raise FormatError(f"the challenge for {name} has an invalid token; tell the CA's operator")
        proof = f"{token}.{account.thumbprint}"
        if kind == "http-01":
            rows.append({"name": token, "value": proof})
        else:
            rows.append({"name": f"_acme-challenge.{name}", "value": encode(hashlib.sha256(proof.encode()).digest())})
    return rows


def _list_pending(account: Account, csr: Csr, url: str, kind: str) -> list[tuple[str, str, Mapping[str, Any]]]:
    """URL, name and challenge of each authorization that is not valid yet."""
    urls = _require(account.post(url), "the order").body.get("authorizations")
    if not isinstance(urls, list) or len(urls) > len(csr.identifiers):
        raise FormatError("the order's authorizations do not match its names; tell the CA's operator")
    ordered = [{"type": each, "value": value.removeprefix("*.")} for each, value in csr.identifiers]
    pending = []
    for each in urls:
        authorization = _require(account.post(each), "an authorization").body
        if authorization.get("status") == "valid":
            continue
        if authorization.get("identifier") not in ordered:
            raise FormatError("the server asks to validate a name that was not ordered; tell the CA's operator")
        name = authorization["identifier"]["value"]
        pending.append((each, name, _find_challenge(authorization, name, kind)))
    return pending


def _find_challenge(authorization: Mapping[str, Any], name: str, kind: str) -> Mapping[str, Any]:
    offered = authorization.get("challenges")
    for challenge in offered if isinstance(offered, list) else ():
        if isinstance(challenge, Mapping) and challenge.get("type") == kind:
            return challenge
    raise IssuerRefused(f"the CA offers no {kind} challenge for {name}; use the other of acme.webroot and dns_tasks")


def validate(account: Account, csr: Csr, url: str, kind: str) -> None:
    """Have the published challenges validated.

    Raises:
        IssuerRefused: one is invalid.
    """
    pending = _list_pending(account, csr, url, kind)
    for authorization_url, name, challenge in pending:
        if challenge.get("status") == "pending" and not (answer := account.post(challenge.get("url"), {})).ok:
            # Another host with the same name may have answered first.
            authorization = _require(account.post(authorization_url), "an authorization").body
            if _find_challenge(authorization, name, kind).get("status") == "pending":
                _require(answer, f"the challenge for {name}")
    for authorization_url, name, dummy in pending:
        authorization = _poll(account, authorization_url, "pending", f"the validation of {name}")
        if authorization.get("status") != "valid":
            cause = describe_problem(_find_challenge(authorization, name, kind).get("error"))
            status = show(str(authorization.get("status"))[:20])
            raise IssuerRefused(f"the CA could not validate {name} ({cause or status}); {_REMEDIES[kind]}")


def finalize(account: Account, csr: Csr, url: str) -> str:
    """The certificate and its chain, of an order whose authorizations are valid."""
    while True:
        order = _poll(account, url, "pending", "the order to become ready")
        if order.get("status") == "ready":
            answer = account.post(order.get("finalize"), {"csr": encode(csr.der)})
            if answer.error_type != "orderNotReady":  # finalized by another host, or by a retry
                _require(answer, "the CSR")
            if answer.body.get("status") == "processing":
                account.server.wait(answer.retry_after or 0, "the certificate")
        order = _poll(account, url, "processing", "the certificate")
        if order.get("status") != "valid":
            raise IssuerRefused(f"the order failed ({describe_problem(order.get('error')) or 'no reason'}); run again")
        chain = _require(account.post(order.get("certificate")), "the certificate's download").content
        if any(facts.key_id == csr.key_id for facts in certificate_reading.parse(chain, "the ACME server's reply")):
            return chain.decode("ascii", "replace")
        url = _place_again(account, csr, url)


def _place_again(account: Account, csr: Csr, used: str) -> str:
    account.server.wait(_FIRST_PAUSE, "an order that no other key uses")
    url = place(account, csr)
    if url == used or _require(account.post(url), "the order").body.get("status") == "pending":
        raise IssuerRefused("the order was used for another key with the same names; run again")
    return url


def _poll(account: Account, url: str, status: str, awaited: str) -> Mapping[str, Any]:
    """The resource, once it has left this status."""
    pause = _FIRST_PAUSE
    while True:
        answer = _require(account.post(url), awaited)
        if answer.body.get("status") != status:
            return answer.body
        account.server.wait(max(answer.retry_after or pause, _FIRST_PAUSE), awaited)
        pause = min(2 * pause, _LONGEST_PAUSE)


def _require(answer: AcmeAnswer, what: str) -> AcmeAnswer:
    if not answer.ok:
        raise IssuerRefused(f"the CA refuses {what} ({answer.problem}); correct the reported problem, and run again")
    return answer
