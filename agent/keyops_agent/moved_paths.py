# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find on this computer the files whose absolute paths an agent's directory recorded on another one.

A recorded path may be in the form of any system. Nothing is written. A card's library is code that receives the PIN, so
it is searched for only where software is installed: never in the agent's directory, the working directory or ``PATH``.
"""

from __future__ import annotations

import filecmp
import os
import sysconfig
from pathlib import Path, PureWindowsPath
from urllib.parse import quote, unquote

#: The file in an agent's directory that records the keys' locations, if they are not the default ones.
SETTINGS_FILE = "places.yml"
_UNIX_LIBRARY_ROOTS = ("/usr/lib64", "/usr/lib", "/usr/local/lib", "/Library/OpenSC/lib", "/opt/homebrew/lib")
#: By the environment variable that names their root, the directories with PKCS#11 libraries on Windows.
_WINDOWS_LIBRARY_DIRECTORIES = {
    "PROGRAMFILES": ("OpenSC Project/OpenSC/pkcs11", "Yubico/Yubico PIV Tool/bin"),
    "SYSTEMROOT": ("System32",),
}


def locate_file(directory: Path, recorded: str) -> str:
    """Return the path of a recorded file in this copy of the directory, or ``recorded`` if it is kept elsewhere."""
    if os.path.exists(recorded):
        # A copy never uses its original's files: a test of a backup would pass, and a new passphrase would change both.
        for parent in Path(recorded).parents:
            if _have_same_settings(parent, directory):
                return str(directory / Path(recorded).relative_to(parent))
        return recorded

    parts = PureWindowsPath(recorded).parts  # splits at both kinds of slash
    for length in range(1, len(parts)):
        candidate = directory.joinpath(*parts[-length:])
        if os.path.isfile(candidate):
            return str(candidate)
    return recorded


def _have_same_settings(first: Path, second: Path) -> bool:
    paths = (first / SETTINGS_FILE, second / SETTINGS_FILE)
    return all(os.access(path, os.R_OK) for path in paths) and filecmp.cmp(*paths, shallow=False)


def locate_card_key(directory: Path, uri: str) -> str:
    """Return a PKCS#11 URI with this computer's paths. A missing PIN file is omitted, so that the PIN is asked for."""
    library = get_library(uri)
    if library and not os.path.isfile(library):
        uri = replace_library(uri, _find_library(library) or library)

    pin_source = _read_query(uri).get("pin-source")
    if pin_source is None:
        return uri
    recorded = unquote(pin_source).removeprefix("file:").removeprefix("//")
    pin_file = locate_file(directory, recorded)
    if not os.path.exists(pin_file):
        return _replace_path(uri, "pin-source", None)
    return uri if pin_file == recorded else _replace_path(uri, "pin-source", pin_file)


def get_library(uri: str) -> str:
    """Return the path of the library in a PKCS#11 URI, or "" if it names none."""
    return unquote(_read_query(uri).get("module-path", ""))


def replace_library(uri: str, library: str) -> str:
    """Return a PKCS#11 URI for the same key, with this library."""
    return _replace_path(uri, "module-path", library)


def _read_query(uri: str) -> dict[str, str]:
    """Return a URI's query attributes, still encoded. The strict parser would refuse another system's paths."""
    attributes = {}
    for attribute in uri.partition("?")[2].split("&"):
        name, _equals, value = attribute.partition("=")
        if name:
            attributes[name] = value
    return attributes


def _replace_path(uri: str, name: str, path: str | None) -> str:
    """Return a URI with another path in a query attribute, or for None without that attribute."""
    attributes = _read_query(uri)
    if path is None:
        del attributes[name]
    else:
        attributes[name] = quote(Path(path).as_posix(), safe="/:")
    query = "&".join(f"{key}={value}" for key, value in attributes.items())
    return f"{uri.partition('?')[0]}?{query}"


def _find_library(recorded: str) -> str | None:
    """Return the installed library that has the recorded one's name, with any system's extension."""
    name = PureWindowsPath(recorded).name
    stem = name.partition(".")[0]
    for directory in _list_library_directories():
        for candidate in (name, f"{stem}.so", f"{stem}.dylib", f"{stem}.dll"):
            if os.path.isfile(directory / candidate):
                return str(directory / candidate)
    return None


def _list_library_directories() -> list[Path]:
    """Return the directories into which PKCS#11 libraries are usually installed."""
    multiarch = sysconfig.get_config_var("MULTIARCH") or ""
    directories = []
    for root in map(Path, _UNIX_LIBRARY_ROOTS):
        for parent in (root / multiarch, root):
            directories += [parent, parent / "pkcs11", parent / "softhsm"]
    for variable, names in _WINDOWS_LIBRARY_DIRECTORIES.items():
        directories += [Path(os.environ.get(variable, ""), name) for name in names]
    # The other system's paths are not absolute. On Windows, any user could create \usr\lib.
    return [directory for directory in directories if directory.is_absolute()]
