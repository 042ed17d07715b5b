# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the public keys that SSH uses on this host. Such a key authenticates, whatever its stated usage.

These files are read once per task: for every account in /etc/passwd, sshd's AuthorizedKeysFile and always
``.ssh/authorized_keys`` and ``authorized_keys2``; ``/etc/ssh/authorized_keys*`` (files, and files in such directories);
the host keys ``/etc/ssh/ssh_host_*.pub``; files that the user names; and every ``*.pub`` (public keys and certificates)
in the keys' directories. A key in a ``.ssh`` directory or under ``/etc/ssh`` always counts as an SSH key.
AuthorizedKeysCommand, accounts of a directory service and other hosts are not examined.

An existing file that cannot be read is always reported. Invalid lines are skipped, as sshd skips them, since they grant
no access. Only regular files are read, up to a size limit, so that no account can hang or exhaust a run with a file in
its home directory.
"""

from __future__ import annotations

import base64
import binascii
import fnmatch
import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ..._base.errors import FormatError
from ..._base.fs import safe_files
from ..keys import identity
from ..keys.containers import openssh
from . import untrusted_files
from .key_evidence import UnreadableEvidence

MAX_SIZE = 1 << 20
MAX_ACCOUNTS = 20_000

_DEFAULT_PATTERNS = (".ssh/authorized_keys", ".ssh/authorized_keys2")
_PATTERN_LINE = re.compile(rb"^[ \t]*AuthorizedKeysFile[ \t=]+([^\r\n]+)", re.I | re.M)
#: A public key blob begins with the length of its type's name, which is below 2**16: base64 ``AAA``.
_BLOB = re.compile(rb"(?<![A-Za-z0-9+/])AAAA[A-Za-z0-9+/]{16,32768}={0,2}")

#: Key types that can also encrypt. A line that names one but contains no key is damaged.
_ENCRYPTING_KEY_TYPE = re.compile(rb"ssh-rsa|ecdsa-sha2-|BEGIN SSH2 PUBLIC KEY")
#: RFC 4716, which ``ssh-keygen -e`` and PuTTY write, breaks the lines of a key.
_LINE_BREAK = re.compile(rb"(?<=[A-Za-z0-9+/]{60})[\s>]+(?=[A-Za-z0-9+/=])")

#: The start of a DSA blob in base64. Such keys have no key ID here, and cannot encrypt.
_DSA = b"AAAAB3NzaC1kc3"


@dataclass(frozen=True)
class SshPaths:
    """The paths to search for SSH keys.

    Attributes:
        accounts: This host's accounts, in passwd(5) format.
        directory: The directory of sshd's configuration and host keys.
        extra: Additional files in authorized_keys format (the option ``authorized_keys``).
    """

    accounts: str = "/etc/passwd"
    directory: str = "/etc/ssh"
    extra: tuple[str, ...] = ()


@dataclass(frozen=True)
class SshKeys:
    """The SSH public keys that were found.

    Attributes:
        paths: The paths that list each key, by ``identity.secret_id``.
        not_looked_at: A message for each existing file or directory that could not be read.
        unreadable: The damaged public key files in the keys' directories.
    """

    paths: dict[str, tuple[str, ...]] = field(default_factory=dict)
    not_looked_at: tuple[str, ...] = ()
    unreadable: tuple[UnreadableEvidence, ...] = ()


def is_ssh_directory(directory: str, ssh_paths: SshPaths) -> bool:
    """Return whether a directory is, or is under, a ``.ssh`` directory or sshd's configuration directory."""
    if ".ssh" in os.path.normpath(directory).split(os.sep):
        return True
    roots = (os.path.normpath(ssh_paths.directory) + os.sep, os.path.realpath(ssh_paths.directory) + os.sep)
    return (directory + os.sep).startswith(roots)


def collect(ssh_paths: SshPaths, key_directories: Iterable[str] = ()) -> SshKeys:
    """Read this host's SSH public keys, and the ``.pub`` and ``authorized_keys`` files in the key directories.

    Raises:
        FileError: A file that the user named in ``ssh_paths.extra`` cannot be read.
    """
    problems: list[str] = []
    files = [(path, safe_files.read_file(path, MAX_SIZE, follow_links=True)) for path in ssh_paths.extra]
    nearby = _list_nearby_files(key_directories, problems)
    paths = _list_server_files(ssh_paths.directory, problems)
    paths += _list_account_files(ssh_paths, problems)
    paths += nearby
    files += untrusted_files.read_existing_files(dict.fromkeys(paths), MAX_SIZE, problems)

    found: dict[str, list[str]] = {}
    obstacles: list[UnreadableEvidence] = []
    for path, data in files:
        for public_key in dict.fromkeys(_read_public_keys(data)):
            if public_key is not None:
                found.setdefault(identity.secret_id(public_key), []).append(untrusted_files.format_path(path))
            elif path in nearby:
                text = f"{untrusted_files.format_path(path)}: not looked at, an SSH public key in it is damaged"
                obstacles.append(UnreadableEvidence(os.path.dirname(path), text))
                problems.append(text)

    by_secret = {secret_id: tuple(key_paths) for secret_id, key_paths in found.items()}
    return SshKeys(by_secret, tuple(dict.fromkeys(problems)), tuple(obstacles))


def list_authorized_files(ssh_paths: SshPaths, problems: list[str]) -> list[str]:
    """Return the paths, existing or not, where sshd reads authorized keys. Add read errors to ``problems``."""
    paths = [path for path in _list_server_files(ssh_paths.directory, problems) if not path.endswith(".pub")]
    paths += _list_account_files(ssh_paths, problems)
    return list(dict.fromkeys(paths))


def read_key_ids(data: bytes) -> list[str]:
    """Return the distinct key IDs in an authorized_keys or ``.pub`` file.

    Invalid lines and key types without an ID (DSA, FIDO, unknown types) are skipped.
    """
    key_ids = (identity.key_id(public_key) for public_key in _read_public_keys(data) if public_key)
    return list(dict.fromkeys(key_ids))


def _read_public_keys(data: bytes) -> Iterator[bytes | None]:
    """Yield each SSH public key as a canonical DER SubjectPublicKeyInfo, and None for a damaged RSA or EC key."""
    text = data.replace(b"\0", b"")  # converts UTF-16
    if b"BEGIN SSH2 PUBLIC KEY" in text:
        text = _LINE_BREAK.sub(b"", text)

    for line in text.splitlines():
        if line.lstrip().startswith(b"#"):
            continue
        has_key = False
        for blob in _BLOB.findall(line):
            public_key = _read_blob(blob)
            if public_key is not None:
                has_key = True
                yield public_key
        if not has_key and _ENCRYPTING_KEY_TYPE.search(line):
            yield None


def _read_blob(text: bytes) -> bytes | None:
    """Convert a base64 SSH public key to a DER SubjectPublicKeyInfo, or None if it is invalid or unsupported."""
    if text.startswith(_DSA):
        return None
    try:
        return identity.canonicalize(openssh.read_public_key(base64.b64decode(text, validate=True)))
    except (ValueError, binascii.Error, FormatError):
        return None


def _list_nearby_files(directories: Iterable[str], problems: list[str]) -> list[str]:
    """Return the ``.pub`` and ``authorized_keys`` files in the directories. Add read errors to ``problems``."""
    paths = []
    for directory in dict.fromkeys(os.path.realpath(path) for path in directories):
        for name in untrusted_files.list_directory(directory, problems):
            if ".pub" in name or "authorized_keys" in name:
                paths.append(os.path.join(directory, name))
    return paths


def _list_server_files(directory: str, problems: list[str]) -> list[str]:
    """Return the public host key and ``authorized_keys`` files in sshd's directory. Add errors to ``problems``."""
    paths = []
    for name in untrusted_files.list_directory(directory, problems):
        path = os.path.join(directory, name)
        if fnmatch.fnmatchcase(name, "ssh_host_*.pub"):
            paths.append(path)
        elif name.startswith("authorized_keys"):
            if os.path.isdir(path):
                paths += [os.path.join(path, entry) for entry in untrusted_files.list_directory(path, problems)]
            else:
                paths.append(path)
    return paths


def _list_account_files(ssh_paths: SshPaths, problems: list[str]) -> list[str]:
    """Return the possible ``authorized_keys`` paths of every account. Add read errors to ``problems``."""
    return expand_for_accounts(_read_patterns(ssh_paths.directory, problems), ssh_paths, problems)


def expand_for_accounts(patterns: list[str], ssh_paths: SshPaths, problems: list[str]) -> list[str]:
    """Return the distinct paths that sshd's patterns give for all accounts. Add read errors to ``problems``."""
    accounts = []
    for _path, data in untrusted_files.read_existing_files([ssh_paths.accounts], 1 << 24, problems):
        for line in data.splitlines():
            fields = line.split(b":")
            if len(fields) == 7 and fields[5].startswith(b"/"):
                accounts.append(fields)
    if len(accounts) > MAX_ACCOUNTS:
        source = untrusted_files.format_path(ssh_paths.accounts)
        problems.append(f"{source}: only the first {MAX_ACCOUNTS} of {len(accounts)} accounts were looked at")

    paths = []
    for account in accounts[:MAX_ACCOUNTS]:
        for pattern in patterns:
            paths.append(_expand_pattern(pattern, account))
    return list(dict.fromkeys(paths))


def _read_patterns(directory: str, problems: list[str]) -> list[str]:
    """Return sshd's default AuthorizedKeysFile patterns and all configured ones. Add read errors to ``problems``."""
    paths = [os.path.join(directory, "sshd_config")]
    drop_in_directory = os.path.join(directory, "sshd_config.d")
    for name in untrusted_files.list_directory(drop_in_directory, problems):
        if name.endswith(".conf"):
            paths.append(os.path.join(drop_in_directory, name))

    patterns = list(_DEFAULT_PATTERNS)
    for _path, data in untrusted_files.read_existing_files(paths, MAX_SIZE, problems):
        for match in _PATTERN_LINE.finditer(data):
            arguments = match.group(1).split(b"#")[0].split()
            patterns += [os.fsdecode(argument.strip(b'"')) for argument in arguments]
    return [pattern for pattern in dict.fromkeys(patterns) if pattern.lower() != "none"]


def _expand_pattern(pattern: str, account: list[bytes]) -> str:
    """Expand an AuthorizedKeysFile pattern (sshd_config(5), TOKENS) for a passwd entry, relative to its home."""
    name = os.fsdecode(account[0])
    uid = os.fsdecode(account[2])
    home = os.fsdecode(account[5])
    tokens = {"%": "%", "h": home, "u": name, "U": uid}
    path = re.sub("%(.)", lambda match: tokens.get(match.group(1), match.group()), pattern)
    return os.path.normpath(os.path.join(home, path))
