# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the secrets that Ansible's lookup ``password`` has written into the installed collection.

It resolves a relative path against the running playbook's directory, and an upgrade deletes that. The files are found
however a template has computed their paths, because the collection has only YAML there.

Any such file is a problem. A secret that contains the content of one encrypts no new key, except in a recovery and for
the successor of an exposed key, which must not wait.
"""

from __future__ import annotations

import itertools
import os
import re
import shlex
from pathlib import Path

from ...module_utils._base import messages
from ...module_utils._base.errors import WrongPassphrase
from ...module_utils._base.formats.names import escape_controls, join_first
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer

_PLAYBOOKS = Path(__file__).parents[3] / "playbooks"
#: Playbooks, and what Ansible itself writes next to them: a list of failed hosts, and the lookup's lock.
_NO_SECRETS = (".yml", ".retry", ".ansible_lockfile")
_MAX_NAMES = 3
_NEW_DIRECTORY = "keyops-secrets"
#: A shorter text could be part of another secret by chance.
_MIN_LENGTH_OF_PART = 8
#: What the lookup stores after the password.
_HASH_PARAMETERS = re.compile(r" (?:salt|ident)=.*")
_REMEDY = (
    "Move the secrets into your project, and give the lookup that absolute path. Overwrite no file there: it has the "
    "secret that your own plays use"
)


def report() -> None:
    """Report a problem if the collection's playbooks have such files next to them. No file is read."""
    # Only the directories are named, so that all hosts share one message while their files appear.
    names = sorted(set(map(_find_outermost_stray, _list_files())))
    if names:
        cause = (
            f"The lookup password has written secrets into the installed collection, where an upgrade deletes them: "
            f"{join_first(list(map(str, names)), _MAX_NAMES)} in {_PLAYBOOKS}"
        )
        messages.report(Message("secret-in-collection", escape_controls(cause), _offer_move(names)))


def _find_outermost_stray(file: Path) -> Path:
    """Return the relative path of a file, or that of its outermost directory that has no file of the collection."""
    relative = file.relative_to(_PLAYBOOKS)
    directories = reversed(relative.parents[:-1])
    return next((path for path in directories if not any((_PLAYBOOKS / path).rglob("*.yml"))), relative)


def _offer_move(names: list[Path]) -> Remedy:
    """Return the command that moves these paths to a new directory. A file in the project may have another secret."""
    project = Path.cwd()
    if project.is_relative_to(_PLAYBOOKS.parent) or not os.access(project, os.W_OK) or project == project.parent:
        project = Path.home()
    candidates = (project / f"{_NEW_DIRECTORY}-{number}" for number in itertools.count(1))
    destination = next(path for path in candidates if not os.path.lexists(path))

    commands = [["mkdir", "-m", "700", str(destination)]]
    for parent in sorted({name.parent for name in names}):
        if parent.name:
            commands.append(["mkdir", "-p", str(destination / parent)])
        sources = [str(_PLAYBOOKS / name) for name in names if name.parent == parent]
        commands.append(["mv", *sources, str(destination / parent)])
    text = (
        f"Put {destination}/ before the relative path in each such lookup, and move the secrets there before the next "
        f"run: {' && '.join(map(shlex.join, commands))}"
    )
    return offer(escape_controls(text), "correct")


def find_refusal(location: str, secret: object) -> WrongPassphrase | None:
    """Return the error for encrypting the key at this location with a secret from the collection, or None."""
    if not isinstance(secret, str) or not secret:
        return None
    for path in _list_files():
        stored = _HASH_PARAMETERS.sub("", path.read_text(encoding="utf-8", errors="replace")).strip()
        if stored == secret or (len(stored) >= _MIN_LENGTH_OF_PART and stored in secret):
            cause = f"{location}: no key is encrypted with the secret in {path}, which an upgrade deletes"
            message = Message("encryption-with-secret-in-collection", escape_controls(cause), offer(_REMEDY, "correct"))
            return message.build_error(WrongPassphrase)
    return None


def _list_files() -> list[Path]:
    """Return the files that are not the collection's own."""
    strays = []
    for directory, _subdirectories, names in os.walk(_PLAYBOOKS):
        for name in names:
            if not name.endswith(_NO_SECRETS) and not name.startswith(".") and name != "README.md":
                strays.append(Path(directory, name))
    return strays
