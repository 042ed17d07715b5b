# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Where public keys stand for SSH on this host: such a key authenticates, whatever its usage says.

Looked at, once per task and not per key: the AuthorizedKeysFile of sshd's configuration (and always
``.ssh/authorized_keys`` and ``authorized_keys2``) for every account of /etc/passwd, ``/etc/ssh/authorized_keys*``
(files, and files in folders of that name), the host keys ``/etc/ssh/ssh_host_*.pub``, files that the user names, and
every ``*.pub`` (public keys and certificates) in the folders of the keys in question. A key that lies in a folder
``.ssh`` or below ``/etc/ssh`` is SSH's without a look.
Not looked at: AuthorizedKeysCommand, accounts of a directory service, other hosts.

A file that exists and cannot be read is reported, never silently passed over. Bad lines are passed over, as sshd does:
a line that sshd cannot read lets nobody in. Every read is bounded and of regular files only, so that no account can
hang or exhaust a run by what it puts into its home.
"""

from __future__ import annotations

import base64
import binascii
import fnmatch
import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import openssh
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import Obstacle

MAX_SIZE = 1 << 20
MAX_ACCOUNTS = 20_000

_DEFAULT_PATTERNS = (".ssh/authorized_keys", ".ssh/authorized_keys2")
_PATTERN_LINE = re.compile(rb"^[ \t]*AuthorizedKeysFile[ \t=]+([^\r\n]+)", re.I | re.M)
#: A public key blob begins with the length of its type's name, which is below 2**16: base64 ``AAA``.
_BLOB = re.compile(rb"(?<![A-Za-z0-9+/])AAAA[A-Za-z0-9+/]{16,32768}={0,2}")

#: Types of keys that can also encrypt; a line that names one and holds none is damaged.
_NAMED = re.compile(rb"ssh-rsa|ecdsa-sha2-|BEGIN SSH2 PUBLIC KEY")
#: RFC 4716, which ``ssh-keygen -e`` and PuTTY write, breaks the lines of a key.
_BROKEN_LINE = re.compile(rb"(?<=[A-Za-z0-9+/]{60})[\s>]+(?=[A-Za-z0-9+/=])")

#: A blob of DSA in base64. Such keys have no ID here, and nobody encrypts with them.
_DSA = b"AAAAB3NzaC1kc3"


@dataclass(frozen=True)
class SshPlaces:
    """Where to look.

    Attributes:
        accounts: the accounts of this host, as passwd(5).
        folder: sshd's configuration and host keys.
        extra: further files in the form of authorized_keys (the option ``authorized_keys``).
    """

    accounts: str = "/etc/passwd"
    folder: str = "/etc/ssh"
    extra: tuple[str, ...] = ()


@dataclass(frozen=True)
class SshKeys:
    """What stands where.

    Attributes:
        places: paths by ``identity.secret_id``.
        not_looked_at: one sentence per file or folder that exists and could not be read.
        obstacles: of these, what may be a key's own, in its own folder.
    """

    places: dict[str, tuple[str, ...]] = field(default_factory=dict)
    not_looked_at: tuple[str, ...] = ()
    obstacles: tuple[Obstacle, ...] = ()


def is_own_folder(directory: str, ssh_paths: SshPlaces) -> bool:
    """Whether a folder is one in which SSH's programs keep their keys."""
    if ".ssh" in os.path.normpath(directory).split(os.sep):
        return True
    roots = (os.path.normpath(ssh_paths.folder) + os.sep, os.path.realpath(ssh_paths.folder) + os.sep)
    return (directory + os.sep).startswith(roots)


def collect(ssh_paths: SshPlaces, key_directories: Iterable[str] = ()) -> SshKeys:
    """Read all places.

    Args:
        where: this host's places.
        folders: those of the keys in question; every ``.pub`` and ``authorized_keys`` file in them is read.

    Raises:
        FileError: when a file of ``where.extra`` cannot be read: the user named it.
    """
    problems: list[str] = []
    files = [(path, safe_files.read_file(path, MAX_SIZE, follow_links=True)) for path in ssh_paths.extra]
    nearby = _list_nearby_files(key_directories, problems)
    paths = _list_server_files(ssh_paths.folder, problems)
    paths += _list_account_files(ssh_paths, problems)
    paths += nearby
    files += reading.read_present(dict.fromkeys(paths), MAX_SIZE, problems)

    found: dict[str, list[str]] = {}
    obstacles: list[Obstacle] = []
    for path, data in files:
        for public_key in dict.fromkeys(_read_public_keys(data)):
            if public_key is not None:
                found.setdefault(identity.secret_id(public_key), []).append(reading.show(path))
            elif path in nearby:
                text = f"{reading.show(path)}: not looked at, an SSH public key in it is damaged"
                obstacles.append(Obstacle(os.path.dirname(path), text))
                problems.append(text)

    by_secret = {secret_id: tuple(key_paths) for secret_id, key_paths in found.items()}
    return SshKeys(by_secret, tuple(dict.fromkeys(problems)), tuple(obstacles))


def list_authorized_files(ssh_paths: SshPlaces, problems: list[str]) -> list[str]:
    """Where this host's SSH server looks for the keys of its accounts; files that need not be there.

    Args:
        where: this host's places.
        problems: gets one sentence per folder or file that cannot be read.
    """
    paths = [path for path in _list_server_files(ssh_paths.folder, problems) if not path.endswith(".pub")]
    paths += _list_account_files(ssh_paths, problems)
    return list(dict.fromkeys(paths))


def read_key_ids(data: bytes) -> list[str]:
    """The key IDs of all public keys in the bytes of an authorized_keys or ``.pub`` file, each once.

    Types without an ID here (DSA, FIDO keys, unknown ones) and broken lines are passed over.
    """
    key_ids = (identity.key_id(public_key) for public_key in _read_public_keys(data) if public_key)
    return list(dict.fromkeys(key_ids))


def _read_public_keys(data: bytes) -> Iterator[bytes | None]:
    """The canonical DER SubjectPublicKeyInfo of each; None for a line that names an RSA or EC key and holds none."""
    text = data.replace(b"\0", b"")  # converts UTF-16
    if b"BEGIN SSH2 PUBLIC KEY" in text:
        text = _BROKEN_LINE.sub(b"", text)

    for line in text.splitlines():
        if line.lstrip().startswith(b"#"):
            continue
        has_key = False
        for blob in _BLOB.findall(line):
            public_key = _read_blob(blob)
            if public_key is not None:
                has_key = True
                yield public_key
        if not has_key and _NAMED.search(line):
            yield None


def _read_blob(text: bytes) -> bytes | None:
    if text.startswith(_DSA):
        return None
    try:
        return identity.make_canonical(openssh.read_public_key(base64.b64decode(text, validate=True)))
    except (ValueError, binascii.Error, FormatError):
        return None


def _list_nearby_files(directories: Iterable[str], problems: list[str]) -> list[str]:
    """Return the ``.pub`` and ``authorized_keys`` files in the directories."""
    paths = []
    for directory in dict.fromkeys(os.path.realpath(path) for path in directories):
        for name in reading.names(directory, problems):
            if ".pub" in name or "authorized_keys" in name:
                paths.append(os.path.join(directory, name))
    return paths


def _list_server_files(directory: str, problems: list[str]) -> list[str]:
    paths = []
    for name in reading.names(directory, problems):
        path = os.path.join(directory, name)
        if fnmatch.fnmatchcase(name, "ssh_host_*.pub"):
            paths.append(path)
        elif name.startswith("authorized_keys"):
            if os.path.isdir(path):
                paths += [os.path.join(path, entry) for entry in reading.names(path, problems)]
            else:
                paths.append(path)
    return paths


def _list_account_files(ssh_paths: SshPlaces, problems: list[str]) -> list[str]:
    patterns = _read_patterns(ssh_paths.folder, problems)
    accounts = []
    for _path, data in reading.read_present([ssh_paths.accounts], 1 << 24, problems):
        for line in data.splitlines():
            fields = line.split(b":")
            if len(fields) == 7 and fields[5].startswith(b"/"):
                accounts.append(fields)
    if len(accounts) > MAX_ACCOUNTS:
        source = reading.show(ssh_paths.accounts)
        problems.append(f"{source}: only the first {MAX_ACCOUNTS} of {len(accounts)} accounts were looked at")

    paths = []
    for account in accounts[:MAX_ACCOUNTS]:
        for pattern in patterns:
            paths.append(_expand(pattern, account))
    return paths


def _read_patterns(directory: str, problems: list[str]) -> list[str]:
    """The defaults, and every AuthorizedKeysFile of sshd_config and sshd_config.d (in Match blocks too)."""
    paths = [os.path.join(directory, "sshd_config")]
    drop_in_directory = os.path.join(directory, "sshd_config.d")
    for name in reading.names(drop_in_directory, problems):
        if name.endswith(".conf"):
            paths.append(os.path.join(drop_in_directory, name))

    patterns = list(_DEFAULT_PATTERNS)
    for _path, data in reading.read_present(paths, MAX_SIZE, problems):
        for match in _PATTERN_LINE.finditer(data):
            arguments = match.group(1).split(b"#")[0].split()
            patterns += [os.fsdecode(argument.strip(b'"')) for argument in arguments]
    return [pattern for pattern in dict.fromkeys(patterns) if pattern.lower() != "none"]


def _expand(pattern: str, account: list[bytes]) -> str:
    """An AuthorizedKeysFile pattern for one account (sshd_config(5), TOKENS); relative ones begin at the home."""
    name = os.fsdecode(account[0])
    uid = os.fsdecode(account[2])
    home = os.fsdecode(account[5])
    tokens = {"%": "%", "h": home, "u": name, "U": uid}
    path = re.sub("%(.)", lambda match: tokens.get(match.group(1), match.group()), pattern)
    return os.path.normpath(os.path.join(home, path))
