# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and check the keys for which the module csr requests certificates.

A key is a ``PrivateKey`` from a file, or a ``TokenKey`` (token_csrs.py).
"""

from __future__ import annotations

import os
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms, _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AlgorithmError,
    KeyNotFound,
    NotArchivedRefused,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    read_content,
    read_private_key,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import post_quantum, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.usage_attribute import CONFLICT
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import csr_profiles, usages

#: Any certificate is smaller.
_MAX_CERTIFICATE_SIZE = 1024 * 1024


def read_key(item: KeyItem, check_mode: bool, tokens: Any) -> Any:
    """Load the private key that ``item["key"]`` names from its file, or find it in the open PKCS#11 ``tokens``.

    Return a ``PrivateKey`` or a ``TokenKey``. A missing key is an error, or None in check mode.
    """
    if reference.is_token(item["key"]):
        key = tokens.find_key(item)
        if key is not None:
            return key
    else:
        path = reference.parse_path(item["key"]).path
        if os.path.lexists(path):
            return key_bundles.load(read_content(path), item["passphrase"])

    if check_mode:
        return None  # a real run would have generated it
    remedy = offer("generate it with private_key or the playbook provision", "run", playbook="provision")
    raise KeyNotFound(f"there is no key; {remedy}")


def build_csr_content(item: KeyItem, key: Any, usage: str, statement: Any) -> csr_profiles.Content:
    """Return the subject and extensions that a key's CSR should have, according to the options in ``item``.

    ``usage`` is the key's purpose. ``statement`` is the RFC 9883 statement of possession for a key that cannot sign,
    or None. Raise OptionError if an option is invalid for the key.
    """
    if statement is not None:
        return statement.adapt_content(_build_content_from_options(item, key, usage))
    if isinstance(key, PrivateKey):
        return _build_content_from_options(item, key, usage)
    return key.build_csr_content(item, usage)


def _build_content_from_options(item: KeyItem, key: Any, usage: str) -> csr_profiles.Content:
    """Return the subject and extensions for a key's CSR, from the options in ``item`` and the key's purpose."""
    return csr_profiles.build_desired_content(item, usage, key.facts.key_id, key.facts.algorithm)


def read_possession_statement(item: KeyItem, key: Any, tokens: Any) -> Any:
    """Return the statement of possession (RFC 9883) that the option ``possession`` asks for, or None."""
    options = item.get("possession")
    if options is None:
        return None
    if not _algorithms.cannot_sign(key.facts.algorithm):
        raise OptionError("possession: this key can sign its own CSR; omit the option")
    # Not at the top: other keys do not need it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import possession_statement

    if reference.is_token(options["key"]):
        signer = tokens.get_possession_signer(options)
    else:
        private_key = read_private_key(options["key"], options["passphrase"], "possession.key")
        signer = possession_statement.build_signer(private_key)
    if not os.path.isabs(options["certificate"]):
        raise OptionError("possession.certificate: is not an absolute path")
    try:
        certificate = safe_files.read_file(options["certificate"], _MAX_CERTIFICATE_SIZE)
        return possession_statement.read_statement(signer, certificate)
    except OptionError as error:
        raise OptionError(f"possession.{error}") from error


def determine_usage(item: KeyItem, key: Any) -> str:
    """Return a key's purpose, such as ``signature`` or ``key_transport``, and check that the key can get a CSR.

    The purpose is read from the key's PKCS#8 or PKCS#11 attributes. Failing that, it is the user's option
    ``item["usage"]``, or else the only one that the algorithm allows. Raise OptionError if it is unknown or ambiguous.
    """
    declared = item["usage"]
    bound = key.facts.bound_usage if isinstance(key, PrivateKey) else key.determine_usage(declared)
    if bound == CONFLICT:
        raise OptionError("the key states several usages, but a key must have only one; generate a new key")
    if bound and declared and bound != declared:
        raise OptionError(f"usage: is {declared}, but the key states {bound}; omit the option, or give that usage")
    usage = bound or declared or _algorithms.find_only_usage(key.facts.algorithm)
    if usage is None:
        raise OptionError("usage: is missing, and the key states none; say what the key is for")
    _check_key_suits_csr(usage, key, item.get("possession") is not None)
    return usage


def _check_key_suits_csr(usage: str, key: Any, has_possession: bool) -> None:
    """Raise an error if a key's algorithm does not suit its purpose (``usage``), is too weak, or cannot get a CSR.

    A key file that cannot sign gets an unsigned CSR, and answers the challenge of key_certificate. That module opens no
    token, so such a key on a token needs ``has_possession``: another key signs the CSR (RFC 9883).
    """
    algorithm = key.facts.algorithm
    post_quantum.require_library(algorithm)
    _algorithms.check_usage(usage, algorithm)
    if _algorithms.cannot_sign(algorithm) and not (has_possession or isinstance(key, PrivateKey)):
        raise AlgorithmError(
            f"a key of the type {algorithm} cannot sign, and so cannot sign a CSR. Name another key of the same owner "
            "in possession, or have the certificate issued from its public key alone, which private_key_info returns "
            "as public_key"
        )
    if algorithm.startswith("rsa-") and int(algorithm[4:]) < 2048:
        raise AlgorithmError(f"the key is too weak ({algorithm}) to be certified; generate one of at least rsa-2048")


def check_archived(item: KeyItem, key: Any, usage: str, state_dir: str, check_mode: bool) -> str | None:
    """Raise NotArchivedRefused if an encryption key is to be certified before it has been backed up for recovery.

    The backup leaves a receipt file in ``state_dir``, which must state the same key purpose (``usage``). The option
    ``require_receipt`` can turn the check off. In check mode, return a warning instead of raising, since the same run
    may back up the key. Otherwise return None.
    """
    if usage in usages.SIGNING or not item["require_receipt"]:
        return None
    receipt = _receipts.read_receipt(state_dir, key.facts.key_id)
    if receipt is not None and receipt.usage == usage:
        return None

    reason = "is not archived"
    if receipt is not None:
        reason = f"is archived with the usage {receipt.usage}, not {usage}"
    message = (
        f"the key {reason} (no receipt in {state_dir}), so it is not certified: data encrypted to it could be lost "
        "with it. Archive it with key_archive, or give require_receipt: false"
    )
    if check_mode:
        return f"{item['key']}: {message}"
    raise NotArchivedRefused(message)
