# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The owner of an imported key: the one in the list, else the e-mail address or UPN in its certificates."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import names
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, der
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

_ALTERNATIVE_NAMES = "2.5.29.17"
_EMAIL_ADDRESS = "1.2.840.113549.1.9.1"
_UPN = "1.3.6.1.4.1.311.20.2.3"
_OTHER_NAME = 0xA0
_RFC822_NAME = 0x81


def choose(listed: dict[int, str], certificates: Iterable[CertificateFacts]) -> str:
    """The one owner of a key.

    Args:
        listed: the owner, or an empty text, in each line of the list whose file has this key.
        certificates: of the key.

    Raises:
        OptionError: there is none, or several.
    """
    owners = set(listed.values()) - {""}
    if len(owners) > 1:
        lines = ", ".join(str(line) for line, owner in listed.items() if owner)
        raise OptionError(f"the lines {lines} of the list give this key different owners; give it one")
    owners = owners or {address for facts in certificates if (address := _find_address(facts))}
    if len(owners) != 1:
        cause = "contain different addresses" if owners else "have no e-mail address or UPN"
        raise OptionError(f"the key's certificates {cause}; add its owner to the list")
    (owner,) = owners
    try:
        names.check_name(owner, "the owner")
    except FormatError as error:
        raise OptionError(f"{error}; correct it in the list") from error
    return owner


def _find_address(facts: CertificateFacts) -> str | None:
    """In lower case: owners are compared exactly, and CAs spell one address differently over the years."""
    if facts.kind != certificate_parts.CERTIFICATE:
        return None
    try:
        return next(_list_addresses(certificate_parts.read(facts.der, tolerant=True)), b"").decode().strip().lower()
    except (FormatError, ValueError, IndexError):  # then the list must name the owner
        return None


def _list_addresses(parts: certificate_parts.Parts) -> Iterator[bytes]:
    """The e-mail addresses among the SANs, those in the subject, then the UPNs."""
    alternative = der.read_sequence((parts.extensions or {}).get(_ALTERNATIVE_NAMES, b"\x30\x00"))
    yield from (name.body for name in alternative if name.tag == _RFC822_NAME)
    subject = [attribute.children() for relative in parts.fields[4].children() for attribute in relative.children()]
    yield from (value.body for kind, value in subject if der.read_dotted(kind) == _EMAIL_ADDRESS)
    others = [name.children() for name in alternative if name.tag == _OTHER_NAME]
    yield from (der.read(value.body).body for kind, value in others if der.read_dotted(kind) == _UPN)
