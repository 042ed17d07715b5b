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


def is_own_folder(folder: str, where: SshPlaces) -> bool:
    """Whether a folder is one in which SSH's programs keep their keys."""
    parts = os.path.normpath(folder).split(os.sep)
    below = [os.path.normpath(where.folder), os.path.realpath(where.folder)]
    return ".ssh" in parts or any((folder + os.sep).startswith(top + os.sep) for top in below)


def collect(where: SshPlaces, folders: Iterable[str] = ()) -> SshKeys:
    """Read all places.

    Args:
        where: this host's places.
        folders: those of the keys in question; every ``.pub`` and ``authorized_keys`` file in them is read.

    Raises:
        FileError: when a file of ``where.extra`` cannot be read: the user named it.
    """
    places: dict[str, list[str]] = {}
    problems: list[str] = []
    extra = [(path, safe_files.read_file(path, MAX_SIZE, follow_links=True)) for path in where.extra]
    beside = [
        os.path.join(folder, name)
        for folder in dict.fromkeys(os.path.realpath(folder) for folder in folders)
        for name in reading.names(folder, problems)
        if ".pub" in name or "authorized_keys" in name
    ]
    paths = list(
        dict.fromkeys([*_list_server_files(where.folder, problems), *_list_account_files(where, problems), *beside])
    )
    obstacles: list[Obstacle] = []
    for path, data in [*extra, *reading.read_present(paths, MAX_SIZE, problems)]:
        for public_key in dict.fromkeys(_read_public_keys(data)):
            if public_key is not None:
                places.setdefault(identity.secret_id(public_key), []).append(reading.show(path))
            elif path in beside:
                text = f"{reading.show(path)}: not looked at, an SSH public key in it is damaged"
                obstacles.append(Obstacle(os.path.dirname(path), text))
    problems += [obstacle.text for obstacle in obstacles]
    by_secret = {secret_id: tuple(paths) for secret_id, paths in places.items()}
    return SshKeys(by_secret, tuple(dict.fromkeys(problems)), tuple(obstacles))


def list_authorized_files(where: SshPlaces, problems: list[str]) -> list[str]:
    """Where this host's SSH server looks for the keys of its accounts; files that need not be there.

    Args:
        where: this host's places.
        problems: gets one sentence per folder or file that cannot be read.
    """
    named = [path for path in _list_server_files(where.folder, problems) if not path.endswith(".pub")]
    return list(dict.fromkeys([*named, *_list_account_files(where, problems)]))


def read_key_ids(data: bytes) -> list[str]:
    """The key IDs of all public keys in the bytes of an authorized_keys or ``.pub`` file, each once.

    Types without an ID here (DSA, FIDO keys, unknown ones) and broken lines are passed over.
    """
    return list(dict.fromkeys(identity.key_id(public_key) for public_key in _read_public_keys(data) if public_key))


def _read_public_keys(data: bytes) -> Iterator[bytes | None]:
    """The canonical DER SubjectPublicKeyInfo of each; None for a line that names an RSA or EC key and holds none."""
    text = data.replace(b"\0", b"")  # as UTF-16 has them
    if b"BEGIN SSH2 PUBLIC KEY" in text:
        text = _BROKEN_LINE.sub(b"", text)
    for line in text.splitlines():
        if line.lstrip().startswith(b"#"):
            continue
        public_keys = [public_key for public_key in map(_read_blob, _BLOB.findall(line)) if public_key is not None]
        yield from public_keys
        if not public_keys and _NAMED.search(line):
            yield None


def _read_blob(text: bytes) -> bytes | None:
    if text.startswith(_DSA):
        return None
    try:
        return identity.make_canonical(openssh.read_public_key(base64.b64decode(text, validate=True)))
    except (ValueError, binascii.Error, FormatError):
        return None


def _list_server_files(folder: str, problems: list[str]) -> list[str]:
    paths = []
    for name in reading.names(folder, problems):
        path = os.path.join(folder, name)
        if fnmatch.fnmatchcase(name, "ssh_host_*.pub"):
            paths.append(path)
        elif name.startswith("authorized_keys"):
            inside = reading.names(path, problems) if os.path.isdir(path) else None
            paths += [path] if inside is None else [os.path.join(path, entry) for entry in inside]
    return paths


def _list_account_files(where: SshPlaces, problems: list[str]) -> list[str]:
    patterns = _read_patterns(where.folder, problems)
    lines = [data.splitlines() for _path, data in reading.read_present([where.accounts], 1 << 24, problems)]
    accounts = [line.split(b":") for line in (lines[0] if lines else [])]
    accounts = [fields for fields in accounts if len(fields) == 7 and fields[5].startswith(b"/")]
    if len(accounts) > MAX_ACCOUNTS:
        problems.append(
            f"{reading.show(where.accounts)}: only the first {MAX_ACCOUNTS} of {len(accounts)} accounts were looked at"
        )
    return [_expand(pattern, fields) for fields in accounts[:MAX_ACCOUNTS] for pattern in patterns]


def _read_patterns(folder: str, problems: list[str]) -> list[str]:
    """The defaults, and every AuthorizedKeysFile of sshd_config and sshd_config.d (in Match blocks too)."""
    patterns = list(_DEFAULT_PATTERNS)
    parts = os.path.join(folder, "sshd_config.d")
    files = [os.path.join(parts, name) for name in reading.names(parts, problems) if name.endswith(".conf")]
    for _path, data in reading.read_present([os.path.join(folder, "sshd_config"), *files], MAX_SIZE, problems):
        for match in _PATTERN_LINE.finditer(data):
            patterns += [os.fsdecode(word.strip(b'"')) for word in match.group(1).split(b"#")[0].split()]
    return list(dict.fromkeys(pattern for pattern in patterns if pattern.lower() != "none"))


def _expand(pattern: str, account: list[bytes]) -> str:
    """An AuthorizedKeysFile pattern for one account (sshd_config(5), TOKENS); relative ones begin at the home."""
    name, uid, home = (os.fsdecode(account[index]) for index in (0, 2, 5))
    tokens = {"%": "%", "h": home, "u": name, "U": uid}
    path = re.sub("%(.)", lambda match: tokens.get(match.group(1), match.group()), pattern)
    return os.path.normpath(os.path.join(home, path))
