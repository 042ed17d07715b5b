# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the files of people. Text from the list cannot leave the directory, hide a file or act as an option."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable, Mapping

from ....module_utils._base.formats import canonical
from ....module_utils._protocol._people_keys import name_use
from ..._state.ledger.person import Delivery, Person

_UNSAFE = re.compile(r"[^A-Za-z0-9@.+-]")
_MAX_PART_LENGTH = 64
_DELIVERY_NAME = re.compile(r"([^_]+)_[^_\0]*_\d{8}-\d+((-\w+-\d+)?\.p12|\.txt|\.txt\.p7m)")


def name_delivery(person: Person, delivery: Delivery) -> str:
    """Return the name of a delivery's file and page, without a suffix.

    An address that does not fit is left out: an altered one, or its part after an underscore, may be someone else's.
    """
    address = delivery.addresses[0] if delivery.addresses else ""
    if _UNSAFE.search(address) or len(address) > _MAX_PART_LENGTH:
        address = ""
    day = delivery.created[:10].replace("-", "")
    return f"{_format_delivery_id(person)}_{address}_{day}-{delivery.number}"


def name_files(person: Person, delivery: Delivery, has_file_per_key: bool) -> list[str]:
    """Return the name of a delivery's file, or that of each key's."""
    stem = name_delivery(person, delivery)
    if not has_file_per_key or len(delivery.keys) == 1:
        return [f"{stem}.p12"]
    return [f"{stem}-{name_use(key.usage)}-{number}.p12" for number, key in enumerate(delivery.keys, 1)]


def name_certificate(person: Person, entry: str) -> str:
    """Return the name of a person's certificate in the address book."""
    return f"{_format_id(person)}_{entry}.pem"


def name_receipts(person: Person, key_id: str) -> set[str]:
    """Return the names that the station's receipt for a person's key may have."""
    return {f"{part}_{key_id}.pem" for part in _list_id_parts(person)}


def is_named_for(person: Person, path: str) -> bool:
    """Return whether a path from a note has the name of one of this person's files or pages."""
    match = _DELIVERY_NAME.fullmatch(posixpath.basename(path))
    return match is not None and match[1] in _list_id_parts(person)


def group_by_person(paths: Mapping[str, str], people: Iterable[Person]) -> dict[str, set[str]]:
    """Return the keys of ``paths`` by the normalized ID in each file's name, even if that is no known person's."""
    ids_by_part = {}
    for person in people:
        ids_by_part.update(dict.fromkeys(_list_id_parts(person), person.normalized_id))
    groups: dict[str, set[str]] = {}
    for key, path in paths.items():
        part = posixpath.basename(path).partition("_")[0]
        groups.setdefault(ids_by_part.get(part, part), set()).add(key)
    return groups


def _list_id_parts(person: Person) -> set[str]:
    return {_format_id(person), _format_delivery_id(person)}


def _format_delivery_id(person: Person) -> str:
    """Return the ID as part of a delivery's name, in which an altered one must not look like an address."""
    part = _format_id(person)
    return part if part == person.id else part.replace("@", "-")


def _format_id(person: Person) -> str:
    """Return the ID as part of a name. One that had to be altered gets a digest, so that no two people share it."""
    safe = _UNSAFE.sub("-", person.id).lstrip("@.+-")[:_MAX_PART_LENGTH]
    if safe == person.id:
        return safe
    digest = canonical.hash_bytes(person.normalized_id.encode())[:8]
    return f"{safe}-{digest}".lstrip("-")
