# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a card says of its keys and does otherwise: OpenSC says MODIFIABLE of every key, and SENSITIVE of none.

Where a token copies no objects, these two claims are put to the test, with the key itself. A use is set to what it is:
that changes nothing, and a token that refuses it lets nobody change a use. And a private number is asked for. On tokens
that copy objects, what they say is believed: there a key that says MODIFIABLE may well gain a use.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import name_of

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, PKCS11Error
    from pkcs11.exceptions import FunctionNotSupported

#: Answers of a token that does not do it; any other error shows nothing.
_REFUSALS = ("ACTION_PROHIBITED", "AttributeReadOnly", "AttributeSensitive", "AttributeTypeInvalid")


def correct(handle: Any, attributes: Mapping[str, bool]) -> dict[str, bool]:
    """The attributes of one half of a key pair, with MODIFIABLE and SENSITIVE as the token acts.

    Args:
        handle: of python-pkcs11, in a writable session; in another one the claim of MODIFIABLE stays.
        attributes: as the token tells them, in lower case.
    """
    if not attributes.get("modifiable") or _copies(handle):
        return dict(attributes)

    is_private = "sign" in attributes
    use = "sign" if is_private else "verify"
    # Without the function, the vendor's tool may still change a usage: not enough for a key that could be archived.
    other_refusals = () if attributes.get("extractable", True) else ("FunctionNotSupported",)
    is_fixed = False
    if use in attributes:
        is_fixed = _refuses(lambda: _set(handle, use, attributes[use]), *other_refusals)

    is_hidden = False
    if is_private:
        secrets = (Attribute.PRIVATE_EXPONENT, Attribute.VALUE)
        is_hidden = all(_refuses(partial(handle.__getitem__, secret)) for secret in secrets)
    return {**attributes, "modifiable": not is_fixed, "sensitive": attributes.get("sensitive", False) or is_hidden}


def _copies(handle: Any) -> bool:
    try:
        handle.copy({Attribute.TOKEN: False}).destroy()
    except FunctionNotSupported:
        return False
    except PKCS11Error:
        pass  # The token has the function, but does not copy this object.
    return True


def _set(handle: Any, name: str, value: bool) -> None:
    handle[getattr(Attribute, name.upper())] = value


def _refuses(operation: Callable[[], Any], *other_refusals: str) -> bool:
    try:
        operation()
    except PKCS11Error as error:
        return name_of(error) in (*_REFUSALS, *other_refusals)
    return False
