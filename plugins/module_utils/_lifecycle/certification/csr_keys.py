# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and check the keys for which the module csr requests certificates, whatever their store."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING

from ..._base import algorithms, receipt_files
from ..._base.errors import AlgorithmError, NotArchivedRefused, OptionError
from ..._base.fs import safe_files
from ..._base.locations.location import KeyLocation, StoreKind
from ..._base.messages import Message
from ..._pki.keys import post_quantum
from ..._pki.keys.usage_attribute import CONFLICT
from ..._pki.usage import csr_profiles, usages
from ..._protocol.csr import KeyAccess, KeyItem, PossessionOption
from .store import ProvingKey, ProvingStore, explain_missing_key

if TYPE_CHECKING:
    from ..._pki.usage.possession_statement import Statement

Stores = Mapping[StoreKind, ProvingStore]

#: Any certificate is smaller.
_MAX_CERTIFICATE_SIZE = 1024 * 1024
#: By the option that unlocks a key, why no other secret is accepted.
_WRONG_SECRET = {
    "passphrase": "a key file has a passphrase, not a PIN: give passphrase",
    "pin": "a key on a token has a PIN, not a passphrase: give pin",
    None: "this key has neither a passphrase nor a PIN; leave it out",
}


def check_secrets(access: KeyAccess) -> None:
    """Raise OptionError if a key is given a passphrase or PIN that its store does not use."""
    unlocked_by = KeyLocation.parse(access["key"]).capabilities.unlocked_by
    for option in ("passphrase", "pin"):
        if option != unlocked_by and access.get(option) is not None:
            raise OptionError(f"{access['key']}: {option}: {_WRONG_SECRET[unlocked_by]}")


def read_key(item: KeyItem, check_mode: bool, stores: Stores) -> ProvingKey | None:
    """Return an item's key. A missing key is an error; in check mode it is None, as a real run would generate it."""
    key = stores[KeyLocation.parse(item["key"]).kind].find_proving_key(item)
    if key is None and not check_mode:
        raise explain_missing_key()
    return key


def build_csr_content(item: KeyItem, key: ProvingKey, usage: str, statement: Statement | None) -> csr_profiles.Content:
    """Return the subject and extensions that a key's CSR should have, according to the options in ``item``.

    ``usage`` is the key's purpose. ``statement`` is the RFC 9883 statement of possession for a key that cannot sign,
    or None. Raise OptionError if an option is invalid for the key.
    """
    if statement is None:
        return key.build_csr_content(item, usage)
    content = csr_profiles.build_desired_content(item, usage, key.facts.key_id, key.facts.algorithm)
    return statement.adapt_content(content)


def read_possession_statement(item: KeyItem, key: ProvingKey, stores: Stores) -> Statement | None:
    """Return the statement of possession (RFC 9883) that the option ``possession`` asks for, or None."""
    options = item.get("possession")
    if options is None:
        return None
    check_possession(options, key.facts.algorithm)
    return load_statement(options, stores[KeyLocation.parse(options["key"]).kind])


def check_possession(options: PossessionOption, algorithm: str | None) -> None:
    """Raise OptionError if the option ``possession`` is invalid for a key. None stands for an unknown algorithm."""
    if algorithm and not algorithms.cannot_sign(algorithm):
        raise OptionError("possession: this key can sign its own CSR; omit the option")
    if not os.path.isabs(options["certificate"]):
        raise OptionError("possession.certificate: is not an absolute path")


def load_statement(options: PossessionOption, store: ProvingStore) -> Statement:
    """Load and validate the signing key and the certificate that the option ``possession`` names."""
    # Not at the top: other keys do not need it.
    from ..._pki.usage import possession_statement

    signer = store.load_possession_signer(options)
    try:
        certificate = safe_files.read_file(options["certificate"], _MAX_CERTIFICATE_SIZE)
        return possession_statement.read_statement(signer, certificate)
    except OptionError as error:
        raise OptionError(f"possession.{error.cause}", error.remedy) from error


def determine_usage(item: KeyItem, key: ProvingKey) -> str:
    """Return a key's purpose, such as ``signature`` or ``key_transport``, and check that the key can get a CSR.

    The purpose is read from the key's PKCS#8 or PKCS#11 attributes. Failing that, it is the user's option
    ``item["usage"]``, or else the only one that the algorithm allows. Raise OptionError if it is unknown or ambiguous.
    """
    declared = item["usage"]
    bound = key.determine_usage(declared)
    if bound == CONFLICT:
        raise OptionError("the key states several usages, but a key must have only one; generate a new key")
    if bound and declared and bound != declared:
        raise OptionError(f"usage: is {declared}, but the key states {bound}; omit the option, or give that usage")
    usage = bound or declared or algorithms.find_only_usage(key.facts.algorithm)
    if usage is None:
        raise OptionError("usage: is missing, and the key states none; say what the key is for")
    _check_key_suits_csr(item, key, usage)
    return usage


def _check_key_suits_csr(item: KeyItem, key: ProvingKey, usage: str) -> None:
    """Raise an error if a key's algorithm does not suit its purpose (``usage``), is too weak, or cannot get a CSR.

    A key that cannot sign gets an unsigned CSR, and answers the challenge of key_certificate. If its store cannot do
    that, it needs the option ``possession``: another key signs the CSR (RFC 9883).
    """
    algorithm = key.facts.algorithm
    post_quantum.require_library(algorithm)
    algorithms.check_usage(usage, algorithm)
    can_answer = KeyLocation.parse(item["key"]).capabilities.can_answer_challenges
    if algorithms.cannot_sign(algorithm) and not can_answer and item.get("possession") is None:
        raise AlgorithmError(
            f"a key of the type {algorithm} cannot sign, and so cannot sign a CSR. Name another key of the same owner "
            "in possession, or have the certificate issued from its public key alone, which private_key_info returns "
            "as public_key"
        )
    if algorithm.startswith("rsa-") and int(algorithm[4:]) < 2048:
        raise AlgorithmError(f"the key is too weak ({algorithm}) to be certified; generate one of at least rsa-2048")


def check_archived(item: KeyItem, key: ProvingKey, usage: str, state_dir: str, check_mode: bool) -> Message | None:
    """Raise NotArchivedRefused if an encryption key is to be certified before it has been backed up for recovery.

    The backup leaves a receipt file in ``state_dir``, which must state the same key purpose (``usage``). The option
    ``require_receipt`` can turn the check off. In check mode, return a message instead of raising, since the same run
    may back up the key. Otherwise return None.
    """
    if usage in usages.SIGNING or not item["require_receipt"]:
        return None
    receipt = receipt_files.read_receipt(state_dir, key.facts.key_id)
    if receipt is not None and receipt.usage == usage:
        return None

    reason = "is not archived"
    if receipt is not None:
        reason = f"is archived with the usage {receipt.usage}, not {usage}"
    message = (
        f"the key {reason} (no receipt in {state_dir}), so it is not certified: data encrypted to it could be lost "
        "with it. Archive it, or set archive: false in its item (require_receipt: false in the module csr)"
    )
    if check_mode:
        return Message("csr-awaits-archive", f"{item['key']}: {message}", place=item["key"], key_id=key.facts.key_id)
    raise NotArchivedRefused(message)
