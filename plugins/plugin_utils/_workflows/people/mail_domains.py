# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_people_domains``, and select the firm's addresses. Without domains, every address is the firm's."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ....module_utils._base.errors import OptionError
from ..._items import purpose_names

VARIABLE = "keyops_people_domains"


def read(written: object) -> frozenset[str]:
    """Return the normalized domains of a list, or of a text with commas."""
    if written is None:
        return frozenset()
    if isinstance(written, str):
        written = written.replace(",", " ").split()
    if not isinstance(written, (list, tuple)):
        raise OptionError(f"{VARIABLE}: it must be a list, like [example.com]")
    for domain in written:
        if not isinstance(domain, str) or "." not in _normalize(domain):
            raise OptionError(f"{VARIABLE}: {domain!r} is not a mail domain; write each in full, like example.com")
    return frozenset(map(_normalize, written))


def is_outside(address: str, domains: Collection[str]) -> bool:
    """Return whether a text ends in a valid domain that is not the firm's. The part before the @ may be invalid."""
    if not domains or "@" not in address:
        return False
    domain = _normalize(address.rpartition("@")[2])
    return bool(domain) and domain not in domains


def select(addresses: Iterable[str], domains: Collection[str]) -> tuple[str, ...]:
    """Return the firm's addresses, in the same order."""
    return tuple(address for address in addresses if not is_outside(address, domains))


def _normalize(domain: str) -> str:
    """Return a domain in lower-case ASCII, or an empty string if it is invalid."""
    address = purpose_names.parse_address(f"postmaster@{domain}")
    return address.value.partition("@")[2].lower() if address else ""
