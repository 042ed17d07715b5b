# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The locations of keys, which are paths or PKCS#11 URIs, as docs/reference/rotation.md describes them."""

from __future__ import annotations

import re


def is_on_token(location: str) -> bool:
    """Return whether a location is a PKCS#11 URI."""
    return location.startswith("pkcs11:")


def read_label(uri: str) -> str:
    """Return the label of the object that a URI names."""
    return re.search("object=([^;?]+)", uri)[1]


def get_name(location: str) -> str:
    """Return the part of a location to which a rotation appends its suffixes: a path, or a URI without its query."""
    return location.partition("?")[0]


def locate_successor(location: str) -> str:
    """Return the location of a key's successor."""
    name, separator, query = location.partition("?")
    return f"{name}.next{separator}{query}"


def belongs_to(location: str, item: dict) -> bool:
    """Return whether a location is that of an item's key, or is derived from it like those of its old keys."""
    name = get_name(location)
    own = get_name(item["key"])
    base = own
    if "rotation_dir" in item:
        directory, file = own.split("/")[-2:]
        base = f"{item['rotation_dir']}/{directory}_{file}"
    return name == own or name.startswith((f"{base}.", f"{own}#"))
