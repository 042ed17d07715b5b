# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse the options that cannot apply to an age identity file."""

from __future__ import annotations

from collections.abc import Mapping

from ..._base.errors import OptionError
from ..._base.formats import age_locations
from ..._base.locations.location import TOKEN
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer

#: By option, why it cannot apply.
_INAPPLICABLE = {
    **dict.fromkeys(("passphrase", "old_passphrase"), "an encrypted identity file is not supported"),
    "pin": "an age identity is not on a token",
    **dict.fromkeys(
        ("request", "issuer", "certificate", "certificates", "leaf", "chain", "fullchain"),
        "an age identity has no certificate",
    ),
}
_ONLY_VALUES = {"usage": "key_agreement", "algorithm": "x25519"}


def check(item: Mapping[str, object]) -> None:
    """Raise OptionError if an item of ``keyops_keys``, or of a module's ``keys``, is an invalid one for age."""
    key = str(item.get("key"))
    if item.get("format") != "age" and not age_locations.is_identity(key):
        return
    if TOKEN.matches(key):
        raise OptionError("format: an age identity is not on a token", offer("give the path of a file", "correct"))
    for option, reason in _INAPPLICABLE.items():
        states_unencrypted = option == "passphrase" and item.get(option) == ""
        if item.get(option) not in (None, False, []) and not states_unencrypted:
            raise OptionError(f"{option}: {reason}", offer("leave the option out", "correct"))
    for option, value in _ONLY_VALUES.items():
        if item.get(option) not in (None, value):
            raise OptionError(f"{option}: format: age allows only one value", offer(f"set it to {value}", "correct"))
    if item.get("regenerate") == "always":
        remedy = offer(f"leave it out, and add a new identity with {APPLY.playbook}", "correct")
        raise OptionError("regenerate: an age identity file is never overwritten", remedy)
