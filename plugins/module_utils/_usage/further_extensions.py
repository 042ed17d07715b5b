# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Extensions that a request asks for beside those that follow from the key's usage: TLS features, and any in DER.

None of them may widen what the key is for. So an extension that says what a key may do, or that another option writes,
is refused here.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr_content import (
    ContentOptions,
    ExtensionOption,
    PartialContentOptions,
)

#: RFC 7633: the server promises a stapled OCSP answer (must-staple). By the names of the TLS extensions.
TLS_FEATURE = "1.3.6.1.5.5.7.1.24"
_FEATURES = {"status_request": 5, "status_request_v2": 17}

_REFUSED = {
    "2.5.29.15": "it follows from the key's usage",
    "2.5.29.37": "use extended_key_usage",
    "2.5.29.17": "use subject_alt_name",
    "2.5.29.19": "use certificate_authority",
    TLS_FEATURE: "use tls_feature",
    # Both say what a key is for, to Windows and to old programs, whatever the extended key usage says.
    "1.3.6.1.4.1.311.21.10": "Windows gives it precedence over the extended key usage; use extended_key_usage",
    "2.16.840.1.113730.1.1": "it is obsolete; use extended_key_usage",
}
_OID = re.compile(r"[0-2](\.(0|[1-9][0-9]*))+")


@dataclass(frozen=True, order=True)
class Extension:
    """One extension: dotted OID, DER of its value in hexadecimal, and whether it is critical."""

    oid: str
    value: str
    critical: bool = False


def read(item: ContentOptions | PartialContentOptions, usage: str) -> tuple[Extension, ...]:
    """What the options ``tls_feature`` and ``extensions`` ask for, sorted.

    Args:
        item: of the option ``keys``; either may be missing.
        usage: of the key.

    Raises:
        OptionError: one is not allowed, or no DER.
    """
    extensions = [_read_extension(extension) for extension in item.get("extensions") or ()]
    if item.get("tls_feature"):
        if usage != "authentication":
            raise OptionError(
                f"tls_feature: applies only to TLS servers, but the usage of this key is {usage}; remove the option"
            )
        numbers = sorted({_FEATURES[name] for name in item["tls_feature"]})
        features = [der.write_integer(number) for number in numbers]
        extensions.append(Extension(TLS_FEATURE, der.write(der.SEQUENCE, *features).hex()))

    if len({extension.oid for extension in extensions}) < len(extensions):
        raise OptionError("extensions: lists the same OID twice")
    return tuple(sorted(extensions))


def check_oid(oid: str) -> None:
    """Refuse an extension that could widen what a key is for.

    Raises:
        OptionError: it could, or is no OID.
    """
    if not _OID.fullmatch(oid):
        raise OptionError(f"extensions: {oid!r} is not a dotted OID; write it in quotes, like '1.3.6.1.4.1.311.20.2'")
    if oid in _REFUSED:
        raise OptionError(f"extensions: {oid} cannot be requested here: {_REFUSED[oid]}")


def _read_extension(option: ExtensionOption) -> Extension:
    check_oid(option["oid"])
    try:
        value = bytes.fromhex(re.sub(r"^\s*DER:|[\s:]", "", option["value"]))
        der.read(value)
    except (ValueError, FormatError) as error:
        raise OptionError(
            f"extensions: the value of {option['oid']} is not valid DER; write it in hexadecimal and in quotes, like "
            "'05:00'"
        ) from error
    return Extension(option["oid"], value.hex(), bool(option.get("critical")))
