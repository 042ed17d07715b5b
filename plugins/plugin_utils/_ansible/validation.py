# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate options against an argument spec. No message quotes a secret."""

from __future__ import annotations

import re
from typing import Any

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.module_utils.errors import UnsupportedError

from ...module_utils._base import masking, mistaken_secrets, option_specs
from ...module_utils._base.errors import OptionError
from ...module_utils._base.messages import Message
from ...module_utils._protocol.common import ArgumentSpec
from .._items import typed
from . import duty_logins

#: An internal option in Ansible's sorted list of the supported ones, where it comes before the public options.
_INTERNAL_OPTION = re.compile(r"\b_\w+, ")


def read(spec: ArgumentSpec, given: dict[str, Any]) -> tuple[dict[str, Any], list[Message]]:
    """Return the validated options with their defaults, and messages about values that may not mean what was typed.

    Raises:
        OptionError: An option is invalid.
    """
    for name in option_specs.list_vault_options(spec):
        duty_logins.refuse_unselected(name, given.get(name))
    for name, secret in masking.find_secrets(spec, given):
        # Converting a number such as 0123 to a string would silently change the passphrase.
        if not isinstance(secret, str) or secret == masking.MASK:
            raise OptionError(f"{name}: it must be a string; put it in quotes (a masked value is not a passphrase)")
    options, advice = typed.read(spec, given)
    validation = ArgumentSpecValidator(_unmark_dictionaries(spec)).validate(options)
    if validation.error_messages:
        # Validate again without the secrets, because Ansible's messages quote values.
        masked = ArgumentSpecValidator(spec).validate(masking.mask(spec, options))
        raise OptionError("; ".join(map(_format_validation_error, masked.errors)) or "a secret is malformed")
    return validation.validated_parameters, [*advice, *mistaken_secrets.describe(spec, given)]


def _unmark_dictionaries(spec: ArgumentSpec) -> ArgumentSpec:
    """Return the spec without ``no_log`` on dictionaries, such as an issuer.

    Ansible would mask each of their values in all later output: the role ``tls`` in a path, or ``days`` in a key ID.
    The secrets among them are registered when they are validated with the issuer's own spec.
    """
    unmarked = {}
    for name, option in spec.items():
        unmarked[name] = dict(option)
        if option.get("type") == "dict":
            unmarked[name].pop("no_log", None)
        if "options" in option:
            unmarked[name]["options"] = _unmark_dictionaries(option["options"])
    return unmarked


def _format_validation_error(error: Exception) -> str:
    """Return Ansible's message about an invalid option, with the word "unsupported" and no internal options."""
    message = str(error)
    if not isinstance(error, UnsupportedError):
        return message
    unsupported, separator, supported = message.partition("Supported parameters include: ")
    message = unsupported + separator + _INTERNAL_OPTION.sub("", supported)
    return message if "nsupported" in message else f"unsupported option {message}"
