# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""CSR extensions in addition to those that follow from the key's usage: TLS features, and arbitrary ones in DER.

None may widen the key's usage. An extension that defines what a key may do, or that another option sets, is refused.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from ..._base.errors import FormatError, OptionError
from ..._protocol.csr_content import ContentOptions, ExtensionOption, PartialContentOptions
from ..keys import der

#: RFC 7633: the server promises a stapled OCSP response (must-staple). The features are TLS extension numbers.
TLS_FEATURE = "1.3.6.1.5.5.7.1.24"
_FEATURES = {"status_request": 5, "status_request_v2": 17}

_REFUSED = {
    "2.5.29.15": "it follows from the key's usage",
    "2.5.29.37": "use extended_key_usage",
    "2.5.29.17": "use subject_alt_name",
    "2.5.29.19": "use certificate_authority",
    TLS_FEATURE: "use tls_feature",
    # For Windows and for old programs, these two override the extended key usage.
    "1.3.6.1.4.1.311.21.10": "Windows gives it precedence over the extended key usage; use extended_key_usage",
    "2.16.840.1.113730.1.1": "it is obsolete; use extended_key_usage",
}
_OID = re.compile(r"[0-2](\.(0|[1-9][0-9]*))+")


@dataclass(frozen=True, order=True)
class Extension:
    """An extension with its dotted OID and its DER value in hexadecimal."""

    oid: str
    value: str
    critical: bool = False


def read(item: ContentOptions | PartialContentOptions, usage: str) -> tuple[Extension, ...]:
    """Return the sorted CSR extensions that the options ``tls_feature`` and ``extensions`` in ``item`` request.

    ``usage`` is the key's purpose, which must be ``authentication`` for a TLS feature.

    Raises:
        OptionError: An extension is not allowed, or is not valid DER.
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
    """Raise OptionError if an extension's OID is malformed, or the extension could widen a key's usage."""
    if not _OID.fullmatch(oid):
        raise OptionError(f"extensions: {oid!r} is not a dotted OID; write it in quotes, like '1.3.6.1.4.1.311.20.2'")
    if oid in _REFUSED:
        raise OptionError(f"extensions: {oid} cannot be requested here: {_REFUSED[oid]}")


def _read_extension(option: ExtensionOption) -> Extension:
    """Parse a CSR extension (an OID and a hex DER value) from the option ``extensions``, or raise OptionError."""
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
