# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The usages that each value of the option ``purpose`` stands for."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Profile:
    """What a purpose stands for.

    Attributes:
        usages: The usages that serve it. The default is the first one that the key's algorithm has.
        extended_key_usage: Its name and OID (RFC 5280 section 4.2.1.12), or nothing for a CA.
    """

    usages: tuple[str, ...]
    extended_key_usage: tuple[str, ...]


PROFILES = {
    "tls_server": Profile(("authentication",), ("serverAuth", "1.3.6.1.5.5.7.3.1")),
    "tls_client": Profile(("authentication",), ("clientAuth", "1.3.6.1.5.5.7.3.2")),
    "smime_encryption": Profile(("key_transport", "key_agreement"), ("emailProtection", "1.3.6.1.5.5.7.3.4")),
    "smime_signing": Profile(("signature",), ("emailProtection", "1.3.6.1.5.5.7.3.4")),
    "code_signing": Profile(("signature",), ("codeSigning", "1.3.6.1.5.5.7.3.3")),
    "ca": Profile(("certificate_signing",), ()),
}
