# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The locations of keys, which are paths or PKCS#11 URIs, as docs/reference/apply.md describes them."""

from __future__ import annotations

import functools
import re
from urllib.parse import unquote


def is_on_token(location: str) -> bool:
    """Return whether a location is a PKCS#11 URI."""
    return location.startswith("pkcs11:")


def read_label(uri: str) -> str:
    """Return the label of the object that a URI names."""
    return _read_attribute(uri, "object")


def _read_attribute(uri: str, name: str) -> str:
    match = re.search(f"[:;]{name}=([^;?]+)", uri)
    return unquote(match[1]) if match else ""


@functools.lru_cache(maxsize=4096)
def get_name(location: str) -> str:
    """Return what identifies a location, however it is spelt. A rotation appends its suffixes to that."""
    if not is_on_token(location):
        return location
    return f"pkcs11:token={_read_attribute(location, 'token')};object={read_label(location)}"


def locate_successor(location: str) -> str:
    """Return the location of a key's successor."""
    return f"{get_name(location)}.next"


def belongs_to(location: str, item: dict) -> bool:
    """Return whether a location is that of an item's key, or is derived from it like those of its old keys."""
    name = get_name(location)
    own = get_name(item["key"])
    base = own
    if "rotation_dir" in item:
        directory, file = own.split("/")[-2:]
        base = f"{item['rotation_dir']}/{directory}_{file}"
    return name == own or name.startswith((f"{base}.", f"{own}#"))
