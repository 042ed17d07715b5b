# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the options of private_key that apply to keys on tokens."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import cast

from ..._base.algorithms import DEFAULT_BY_USAGE, NONSIGNING
from ..._base.errors import OptionError
from ..._base.locations.uri import TokenUri
from ..._lifecycle.generation.store import ExistingKey, KeySpec
from ..._pki.keys import post_quantum
from ..._pki.tokens import probe, session
from ..._pki.tokens.key_pairs import Pair
from ..._protocol.csr_content import RequestOptions
from ..._protocol.private_key import KeyItem
from .stored_csrs import check_csr_options


@dataclass(frozen=True)
class TokenSpec:
    """The token options of one item of ``keys``.

    Attributes:
        archive: ``required``, ``possible`` or ``never``.
        unwrap: The key may also unwrap keys into the token.
        request: The options for the CSR of a nonsigning key.
        accept_findings: The security checks that the token may fail.
        allows_backup: It is a CA's key that is to be extractable (vendor_backup.py).
        sealed: The key's attributes cannot be modified. A successor that signs is sealed only when it is activated.
        is_shared: Other hosts use the same token, and need the key's CSR too.
        certificate_on_token: The key's certificate must be on the token.
        through_memory: If the token cannot wrap keys, the key is generated in memory and imported (memory_keys.py).
        extractable: The item's option, whether or not it takes effect; None if the item lacks it.
    """

    uri: TokenUri
    pin: str = field(repr=False)
    archive: str
    unwrap: bool
    request: RequestOptions | None = field(compare=False)
    accept_findings: tuple[str, ...]
    sealed: bool = True
    is_shared: bool = False
    certificate_on_token: bool = False
    allows_backup: bool = False
    through_memory: bool = False
    extractable: bool | None = None


def get_options(spec: KeySpec) -> TokenSpec:
    """Return the PKCS#11 URI, PIN and other token options in the spec of a key on a token."""
    return cast(TokenSpec, spec.store_options)


def get_pair(key: ExistingKey) -> Pair:
    """Return the private and public key objects of a key that was found on a token."""
    return cast(Pair, key.handle)


def read(item: KeyItem, uri: TokenUri) -> TokenSpec:
    """Validate and return the PIN and other token options of one item of ``keys``.

    Raises:
        OptionError, AlgorithmError: An option is invalid, or conflicts with the usage.
    """
    if item["state"] == "present":
        post_quantum.refuse_on_token(item["algorithm"] or "", "algorithm")

    usage = item["usage"]
    archive = item.get("archive") or "possible"
    if archive == "required" and usage is not None and usage not in NONSIGNING:
        raise OptionError(
            f"archive: a key of the usage {usage} is a signing key, which is never archived; leave it out"
        )

    through_memory = bool(item.get("through_memory")) and item["state"] == "present"
    if through_memory:
        _check_through_memory(usage, archive)
        archive = "required"

    unwrap = bool(item.get("unwrap"))
    if unwrap and usage not in (None, "key_transport"):
        raise OptionError(f"unwrap: a key of the usage {usage} cannot unwrap keys; only key_transport can")

    accepted = tuple(item.get("accept_findings") or ())
    for name in accepted:
        if name not in probe.NAMES:
            known = ", ".join(probe.NAMES)
            raise OptionError(f"accept_findings: {name!r} is not a check of the probe; the checks are {known}")

    csr_options = item.get("request")
    if csr_options is not None and item["state"] == "present":
        usage = cast(str, usage)  # key_plan.py has checked that a present key has one
        check_csr_options(csr_options, usage, item["algorithm"] or DEFAULT_BY_USAGE[usage])

    sealed = item.get("sealed", True)
    if not sealed and usage in NONSIGNING:
        raise OptionError(
            f"sealed: a key of the usage {usage} could be given another usage before it is archived; leave it out"
        )

    certificate_on_token = bool(item.get("certificate_on_token"))
    if certificate_on_token and item["state"] == "present" and not item["certificate"]:
        raise OptionError("certificate_on_token: the key has no certificate; set certificate, or request and issuer")

    pin = session.choose_pin(item.get("pin"), uri)
    is_shared = bool(item.get("shared_hsm"))
    extractable = item.get("extractable")
    allows_backup = bool(extractable) and usage == "certificate_signing"
    return TokenSpec(
        uri,
        pin,
        archive,
        unwrap,
        csr_options,
        accepted,
        sealed,
        is_shared,
        certificate_on_token,
        allows_backup,
        through_memory,
        extractable,
    )


def _check_through_memory(usage: str | None, archive: str) -> None:
    """Raise OptionError unless the key is one to archive, which is the only reason to generate it outside its token."""
    if usage not in NONSIGNING:
        raise OptionError(
            f"through_memory: a key of the usage {usage} is a signing key, which is generated only in its token; "
            "leave it out"
        )
    if archive == "never":
        raise OptionError("through_memory: a key that is not archived is generated in its token; leave it out")
