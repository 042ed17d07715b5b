# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out what a token can do, without a login and without changing it, so also in check mode.

The answers come from calls without a session (calls.py), the token's mechanisms and the known deviations of its
library (deviations.py). A capability selects a procedure, and never replaces the checks on a key.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from . import calls, deviations
from .deviations import Relabelling
from .library import token_errors


@dataclass(frozen=True)
class Capabilities:
    """What a token can do. It may still refuse a particular key or login.

    Attributes:
        has_session_keys: Whether a key that is generated for a session is known to vanish with it.
        can_copy: Whether objects can be copied.
        merges_copies: Whether a stored copy of a stored key overwrites its original.
        relabelling: How a label is changed without a copy.
        has_data_objects: Whether private data objects can be stored.
        can_wrap: Whether a private key can be wrapped under an AES session key. ``wrapping.Wrapper`` tests the details.
        can_import: Whether a private key can be created from its plaintext.
        mechanisms: The PKCS#11 names without ``CKM_``. An unnamed mechanism is given as a hexadecimal number.
        backs_up_only_extractable_keys: Whether the vendor's backup omits keys that were created as unextractable.
    """

    has_session_keys: bool
    can_copy: bool
    merges_copies: bool
    relabelling: Relabelling
    has_data_objects: bool
    can_wrap: bool
    can_import: bool
    mechanisms: frozenset[str]
    backs_up_only_extractable_keys: bool


def read(library: str, token: Any) -> Capabilities:
    """Return the capabilities of a python-pkcs11 token of the library at this path; raise TokenError if it fails."""
    known = deviations.find(token)
    mechanisms = list_mechanisms(token)
    can_copy = calls.can_copy_objects(library) and not known.refuses_copies
    can_create = calls.can_create_objects(library)
    has_wrapping = calls.can_wrap_keys(library) and "AES_KEY_GEN" in mechanisms
    # Only a test key could show this, and it would stay on a card. No tested token without session keys copies
    # objects, or lists all the mechanisms that archiving needs.
    has_session_keys = can_copy or (has_wrapping and _has_archiving_mechanisms(mechanisms))
    return Capabilities(
        has_session_keys=has_session_keys,
        can_copy=can_copy,
        merges_copies=known.merges_copies,
        relabelling=known.relabelling if calls.can_set_attributes(library) else "none",
        has_data_objects=can_create and not known.refuses_private_data,
        can_wrap=has_session_keys and has_wrapping,
        can_import=can_create and not known.refuses_import,
        mechanisms=mechanisms,
        backs_up_only_extractable_keys=known.backs_up_only_extractable_keys,
    )


def _has_archiving_mechanisms(mechanisms: frozenset[str]) -> bool:
    """Return whether these include the standard mechanisms of wrapping.py. A vendor's own are not used."""
    has_format = any(name.startswith(("AES_KEY_WRAP", "AES_CBC_PAD")) for name in mechanisms)
    return has_format and {"AES_CMAC", "RSA_PKCS_OAEP"} <= mechanisms


def list_mechanisms(token: Any) -> frozenset[str]:
    """Return the names of a python-pkcs11 token's mechanisms; raise TokenError if it fails."""
    with token_errors("listing a token's mechanisms"):
        return frozenset(getattr(item, "name", None) or hex(item) for item in token.slot.get_mechanisms())
