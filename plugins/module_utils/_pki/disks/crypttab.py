# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the headers of the volumes in a crypttab(5), in the syntax of systemd or Debian. No key file is opened."""

from __future__ import annotations

from ..usage import untrusted_files
from .headers import resolve

_MAX_SIZE = 1024 * 1024
#: Volumes with these options are not LUKS, or keep no data.
_SKIPPED_OPTIONS = frozenset(["plain", "swap", "tmp", "tcrypt", "veracrypt", "bitlk", "fvault2"])
_RANDOM_KEYS = ("/dev/urandom", "/dev/random")


def list_headers(path: str, problems: list[str]) -> list[str]:
    """Return the device or detached header of each volume that may be LUKS. A missing file has none.

    Args:
        problems: Receives a message for the file or a line that cannot be read.
    """
    headers = []
    for _path, content in untrusted_files.read_existing_files([path], _MAX_SIZE, problems):
        for number, line in enumerate(content.splitlines(), start=1):
            fields = [field.decode(errors="replace") for field in line.split()]
            if not fields or fields[0].startswith("#"):
                continue
            header = _find_header(*fields[1:4])
            if header is None:
                continue
            if header.startswith("/") and header.isprintable():
                headers.append(header)
            else:
                problems.append(f"{untrusted_files.format_path(path)}: line {number} names no device")
    return headers


def _find_header(device: str = "", key_file: str = "", option_list: str = "") -> str | None:
    options = {}
    for option in option_list.split(","):
        name, _equals, value = option.partition("=")
        options[name] = value
    if key_file in _RANDOM_KEYS or not _SKIPPED_OPTIONS.isdisjoint(options):
        return None
    return resolve(options.get("header") or device)
