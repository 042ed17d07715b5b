# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The predecessors of a key that is rotated: files beside it that end in the first digits of their own key ID.

A file that only has such a name, a backup with a date for example, is none: it is reported, and left alone. So is a key
that no rotation on this host has noted (rotation_notes.py).
"""

from __future__ import annotations

from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, KeyUnreadable, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import read_facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import KeyItem, PredecessorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_files as names
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_notes

HOW_TO_REMOVE = (
    "To remove it, use private_key with state: absent, which refuses if it is the only copy of a decryption key"
)


def make_rows(path: str, item: KeyItem, state_dir: str, warnings: list[str]) -> Iterator[PredecessorRow]:
    """One per predecessor; ``replaced`` is None, and a warning says so, where no rotation on this host noted it."""
    noted = rotation_notes.read(state_dir, path)
    for old, stem in names.list_olds(item):
        facts = _read_facts(old, item["passphrase"])
        if facts is None or old != names.old_of(stem, facts.key_id):
            warnings.append(f"{old}: it is named like an old key of {path}, but {_describe(facts)}; it is left alone")
            continue
        if facts.key_id not in noted:
            warnings.append(
                f"{old}: this host has no record that a rotation replaced it, so it is kept. {HOW_TO_REMOVE}"
            )
        yield {
            "key": old,
            "key_id": facts.key_id,
            "replaced": noted.get(facts.key_id),
            "signs": inspect_removal(facts, old, item, state_dir).reason is None,
            "archived": read_sealed_key(facts, state_dir),
            "modified": names.read_modified(old),
        }


def inspect_removal(facts: KeyFacts, key: str, item: KeyItem, state_dir: str) -> key_removal.Removal:
    """Evaluate the removal of a replaced key.

    Args:
        key: its key reference now.
        item: the options of the key that replaces it.
    """
    certificates = names.list_old_public_files(item, facts.key_id)
    paths = [key, item["key"]]
    if reference.is_token(key):
        # On a token, an old signing key may be destroyed at the switch, before its certificate gets another name.
        certificates += [path for path in (item["certificate"], item["request"]) if path]
        paths = []
    candidate = key_removal.Candidate(key, facts, item["usage"], paths, certificates)
    try:
        return key_removal.inspect([candidate], state_dir)[0]
    except StateError as error:  # a damaged receipt is a receipt
        return key_removal.Removal(key, facts.key_id, str(error), None, is_signing_key=False, is_waived=False)


def read_sealed_key(facts: KeyFacts | None, state_dir: str) -> str | None:
    """What this host's receipt of the key names, so that nobody else's record is taken for this host's."""
    try:
        receipt = _receipts.read_receipt(state_dir, facts.key_id) if facts else None
    except StateError:  # names nothing; what needs a receipt (a removal, a switch) reads it again and says so
        return None
    return receipt.sealed_key if receipt else None


def _read_facts(path: str, passphrase: str | None) -> KeyFacts | None:
    """Of what is no key, or has another passphrase, or is no file, there are none."""
    try:
        return read_facts(path, passphrase)
    except (KeyUnreadable, FileError):
        return None


def _describe(facts: KeyFacts | None) -> str:
    return f"holds another key ({facts.key_id[:16]}...)" if facts else "no key can be read from it"
