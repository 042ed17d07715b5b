# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the items of the option ``tokens``, which several modules share, and lock their libraries."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import TypedDict

from ..._base.errors import KeyopsError, OptionError
from ..._base.locations import uri
from ..._base.locations.uri import TokenUri
from ..._pki.tokens import library as libraries
from ..._pki.tokens import session
from ..._pki.tokens.library import TokenFacts
from ..._protocol.hsm_info import TokenFactsRow
from .key_files import choose_lock_directory

#: The parts of a PKCS#11 URI that select a token.
TOKEN_PARTS = ("token", "manufacturer", "model", "serial")


class TokenItem(TypedDict):
    """An item of the option ``tokens``."""

    uri: str
    pin: str | None


def read_token(item: TokenItem) -> tuple[TokenUri, str | None]:
    """Return the parsed PKCS#11 URI and the PIN of an item of the option ``tokens``.

    Raises:
        KeyopsError: The URI has no library or refers to an object. Or the PIN is given twice, is not tied to a specific
            token, or is missing although the option ``probe`` or ``rehearse`` asks for tests of the token.
    """
    parsed = uri.parse(item["uri"])
    if parsed.module_path is None:
        raise OptionError("uri: name the PKCS#11 library in the URI: pkcs11:...?module-path=/path/of/library.so")
    if parsed.label is not None or parsed.object_id is not None:
        raise OptionError("uri: it names an object; name the token only")
    if item["pin"] is not None and parsed.pin_file is not None:
        raise OptionError("pin: is given although the URI has a pin-source; give one of them")

    pin = item["pin"]
    if parsed.pin_file:
        pin = session.read_pin_file(parsed.pin_file)
    for option in ("probe", "rehearse"):  # Only the items of hsm_info have these.
        if item.get(option) and pin is None:
            raise OptionError(f"{option}: it needs the user PIN; give pin, or a pin-source in the URI")
    if pin is not None and not any(getattr(parsed, part) for part in TOKEN_PARTS):
        raise OptionError("pin: it applies to a single token; name that token in the URI by token= or serial=")
    return parsed, pin


def build_token_facts_row(facts: TokenFacts) -> TokenFactsRow:
    """Return a token's public information in the form in which the modules report it."""
    return {
        "slot_id": facts.slot_id,
        "slot_description": facts.slot_description,
        "label": facts.label,
        "manufacturer": facts.manufacturer,
        "model": facts.model,
        "serial": facts.serial,
        "initialized": facts.initialized,
        "hardware_version": facts.hardware_version,
        "firmware_version": facts.firmware_version,
        "flags": list(facts.flags),
    }


@contextlib.contextmanager
def lock_for_logins(logins: Sequence[tuple[str, str | None]], state_dir: str, check_mode: bool) -> Iterator[None]:
    """Lock the PKCS#11 libraries of the tokens that the task logs in to, against concurrent tasks on this host.

    The locks are files in this collection's state directory.

    Check mode does not create the state directory, so it takes the locks only if an earlier run has created it.

    Args:
        logins: The URIs and PINs from the options. A token without a PIN needs no lock. An invalid URI is skipped
            here, and reported when its item is read.

    Raises:
        FileError: The state directory cannot be used.
    """
    paths: set[str] = set()
    for text, pin in logins:
        with contextlib.suppress(KeyopsError):
            token_uri = uri.parse(text)
            if token_uri.module_path and (pin or token_uri.pin_file):
                paths.add(token_uri.module_path)

    with libraries.locked(choose_lock_directory(state_dir, check_mode), paths):
        yield
