# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The names that an authority may certify (name constraints, RFC 5280 section 4.2.1.10).

Where a name could be read in two ways, the one counts that lets the authority do less.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any
from urllib.parse import urlsplit

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import note_missing_library

try:
    from cryptography import x509
    from cryptography.x509.oid import NameOID
except ImportError as error:
    note_missing_library(error)

_HOST = re.compile(r"(?:\*\.)?[A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]+)+")


def names_of(subject: x509.Name, alternatives: Sequence[x509.GeneralName]) -> list[tuple[type, Any]]:
    """Every name that constraints apply to, with its kind: the subject as a whole and what programs read out of it."""
    names = [(type(name), name.value) for name in alternatives]
    if list(subject):
        names.append((x509.DirectoryName, subject))
    names += [(x509.RFC822Name, address.value) for address in subject.get_attributes_for_oid(NameOID.EMAIL_ADDRESS)]
    if not any(kind is x509.DNSName for kind, dummy in names):
        # Programs take the common name for the host's name where there is no other.
        common = [str(name.value) for name in subject.get_attributes_for_oid(NameOID.COMMON_NAME)]
        names += [(x509.DNSName, text) for text in common if _HOST.fullmatch(text)]
    return names


def list_beyond(constraints: x509.NameConstraints, names: Sequence[tuple[type, Any]]) -> list[str]:
    """The names that the constraints forbid, for people."""
    permitted = constraints.permitted_subtrees or []
    excluded = constraints.excluded_subtrees or []
    surplus = []
    for kind, value in names:
        fits = _FITS.get(kind.__name__, _leave_uncertain)
        allowed = [fits(value, base.value) is True for base in permitted if base.__class__ is kind]
        forbidden = [fits(value, base.value) is not False for base in excluded if base.__class__ is kind]
        if (allowed and not any(allowed)) or any(forbidden):
            surplus.append(value.rfc4514_string() if isinstance(value, x509.Name) else str(value))
    return surplus


def _leave_uncertain(dummy_name: Any, dummy_base: Any) -> None:
    """Of a kind that nothing here reads."""


def _match_dns(name: str, base: str) -> bool | None:
    """None: a wildcard may stand for a name below ``base`` or not."""
    name = name.lower()
    base = base.lower()
    if not base or name == base or name.endswith("." + base.lstrip(".")):
        return True
    return None if name.startswith("*.") and base.endswith(name[1:]) else False


def _match_host(host: str, base: str) -> bool:
    """Of an address: one host, or with a dot in front all hosts below a domain."""
    host = host.lower()
    base = base.lower()
    return host.endswith(base) if base.startswith(".") else host == base


def _email(name: str, base: str) -> bool:
    mailbox, _at, host = name.rpartition("@")
    wanted, at, domain = base.rpartition("@")
    return _match_host(host, domain) and (not at or mailbox == wanted)


def _match_uri(name: str, base: str) -> bool | None:
    try:
        host = urlsplit(name).hostname
    except ValueError:
        host = None
    return _match_host(host, base) if host else None


def _match_directory(name: x509.Name, base: x509.Name) -> bool:
    parts, wanted = ([_fold_names(part) for part in whole.rdns] for whole in (name, base))
    return parts[: len(wanted)] == wanted


def _fold_names(part: x509.RelativeDistinguishedName) -> list[tuple[str, str]]:
    """Compared as RFC 5280 section 7.1 wants it, without a difference between cases and in white space."""
    return sorted((word.oid.dotted_string, " ".join(str(word.value).casefold().split())) for word in part)


#: By the kind of name, whether one lies below a base: True, False, or None where that is not certain.
_FITS: dict[str, Callable[[Any, Any], bool | None]] = {
    "DNSName": _match_dns,
    "RFC822Name": _email,
    "UniformResourceIdentifier": _match_uri,
    "DirectoryName": _match_directory,
    "IPAddress": lambda name, base: name in base,
}
