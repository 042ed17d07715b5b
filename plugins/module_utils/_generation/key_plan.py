# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What private_key is asked for, which keys exist, and what follows: everything is decided before anything changes.

The same for keys in files and on tokens; what differs is asked of the place (keys_in_files.py, keys_on_tokens.py).

Invariants:

- A file that cannot be read as a key is an error, whatever the options say; so is a wrong passphrase.
- An existing key goes only where ``regenerate`` or ``state: absent`` says so, and key_removal.py permits it.
- No other key is made in the place of a lost one, unless ``lost`` or ``regenerate`` says so.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import (
    USUAL,
    check_new,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyExists, KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles, key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    check_new_passphrase,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference, usage_attribute
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key import KeyItem

#: Options that only keys on tokens have, and those that only key files have; each with the values that ask for nothing.
_OF_TOKENS: dict[str, list[object]] = {
    "pin": [None],
    "archive": ["possible"],
    "unwrap": [False],
    "request": [None],
    "accept_findings": [[]],
    "sealed": [True],
}
_OF_FILES: dict[str, list[object]] = {"passphrase": [None], "mode": [None, "0600"], "owner": [None], "group": [None]}


@dataclass(frozen=True)
class Wish:
    """One checked item of the option ``keys``. ``usage`` may be empty for a key that is to go.

    Attributes:
        algorithm: empty where none is named: an existing key may have any, and a new one gets the usual one.
        path, passphrase, mode, owner, group: of a key file. None for the last three: as they are.
        certificate: path of the key's certificate, or None; ``is_bundle`` if that is the key's own file.
        certificates: paths of further certificates and CSRs, which are evidence if the key is removed.
        token: of a key on a token: ``_generation.token_options.TokenWish``; None for a file.
    """

    key: str
    path: str
    state: str
    usage: str
    algorithm: str
    regenerate: str
    passphrase: str | None = field(repr=False)
    mode: int | None
    owner: str | None
    group: str | None
    destroy_unarchived: bool
    lost: str
    token: Any = None
    certificate: str | None = None
    is_bundle: bool = False
    certificates: tuple[str, ...] = ()

    @property
    def new_algorithm(self) -> str:
        """The algorithm of a key that is made for this wish."""
        return self.algorithm or USUAL[self.usage]


@dataclass(frozen=True)
class ExistingKey:
    """A key that exists.

    Attributes:
        file: as it was read; None for a key on a token.
        facts: of the key.
        encrypted: whether its file is.
        usage: bound to it or, when a tool has dropped that, stated by this host's receipt; or None.
        receipt: this host's, or None.
        token: the ``_tokens.key_pairs.Pair`` of a key on a token; None for a file.
    """

    file: safe_files.ExistingFile | None
    facts: KeyFacts
    encrypted: bool | None
    usage: str | None
    receipt: Receipt | None
    token: Any = field(default=None, repr=False, compare=False)

    @property
    def present_file(self) -> safe_files.ExistingFile:
        """Its file, for what is done with files only."""
        if self.file is None:
            raise AssertionError("only keys in files come here")
        return self.file


@dataclass(frozen=True)
class Decision:
    """What is to be done.

    Attributes:
        action: ``create``, ``keep``, ``adjust`` (mode and owner), ``replace``, ``remove``, ``none``, or ``lose``: a key
            belongs there that is archived and gone, so nothing is done.
        removal, permit: for ``replace`` and ``remove``, what losing the existing key means; and that it may go.
    """

    wish: Wish
    existing: ExistingKey | None
    action: str
    warning: str | None = None
    removal: key_removal.Removal | None = None
    permit: key_removal.Permit | None = None

    @property
    def present_permit(self) -> key_removal.Permit:
        """Return the permit, for actions that destroy the existing key."""
        if self.permit is None:
            raise AssertionError("no key is destroyed without a permit")
        return self.permit

    @property
    def present_key(self) -> ExistingKey:
        """The existing key, for actions that need one."""
        if self.existing is None:
            raise AssertionError("only actions on an existing key come here")
        return self.existing


def read_wishes(items: Sequence[KeyItem]) -> list[Wish]:
    """The checked items of the option ``keys``.

    Raises:
        OptionError: an item is wrong, or two items name the same file.
    """
    wishes: list[Wish] = []
    seen: dict[object, int] = {}
    for number, item in enumerate(items):
        try:
            wish = _read_wish(item)
        except KeyopsError as error:
            raise type(error)(f"keys[{number}].{error}") from error
        place = _identify_place(wish)
        if place in seen:
            raise OptionError(f"keys[{number}].key: {wish.key} is also the key of keys[{seen[place]}]; name it once")
        seen[place] = number
        wishes.append(wish)
    return wishes


def _identify_place(wish: Wish) -> object:
    """What two items may not share. Whether two names mean one token shows when it is open."""
    if wish.token is not None:
        named = wish.token.uri
        return (named.module_path, named.token, named.serial, named.label or named.object_id)
    folder, name = os.path.split(wish.path)
    return os.path.join(os.path.realpath(folder), name)


def _read_wish(item: KeyItem) -> Wish:
    named = reference.parse(item["key"])
    if item["state"] == "present":
        if item["usage"] is None:
            raise OptionError("usage: is missing; a key with state: present needs it")
        check_new(item["algorithm"] or USUAL[item["usage"]], item["usage"])
    for name, silent in (_OF_FILES if named.uri else _OF_TOKENS).items():
        if item.get(name, silent[0]) not in silent:
            kind = "a key file" if named.uri else "a key on a token"
            raise OptionError(f"{name}: applies only to {kind}; leave it out")
    check_new_passphrase(item["passphrase"])
    if item["certificate"] and not os.path.isabs(item["certificate"]):
        raise OptionError(f"certificate: {item['certificate']!r} is not an absolute path")
    return Wish(
        key=item["key"],
        path=named.path,
        usage=item["usage"] or "",
        algorithm=item["algorithm"] or "",
        mode=None if item["mode"] is None else read_mode(item["mode"]),
        token=_read_token_wish(item, named.uri) if named.uri else None,
        certificate=item["certificate"],
        is_bundle=key_bundles.is_wanted(item),
        certificates=tuple(item["certificates"]),
        state=item["state"],
        regenerate=item["regenerate"],
        passphrase=item["passphrase"],
        owner=item["owner"],
        group=item["group"],
        destroy_unarchived=item["destroy_unarchived"],
        lost=item["lost"],
    )


def _read_token_wish(item: KeyItem, uri: Any) -> Any:
    # Not at the top: keys in files need nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._generation import token_options

    return token_options.read(item, uri)


def decide(wish: Wish, existing: ExistingKey | None, place: Any, belongs: bool) -> Decision:
    """What follows from the wish and the existing key; nothing is changed yet.

    Args:
        place: where the key is: ``Files`` or ``Tokens``.
        belongs: whether the vault or a receipt says that an archived key belongs there.

    Raises:
        KeyExists: there is another key, and ``regenerate`` does not allow to replace it.
    """
    if wish.state == "absent":
        return Decision(wish, existing, "remove" if existing else "none")
    if existing is None:
        replaced = wish.lost == "replace" or wish.regenerate == "always"
        return Decision(wish, None, "lose" if belongs and not replaced else "create")
    different = list_differences(wish, existing)
    unprotected = place.unprotected(wish, existing)
    differing = "; ".join((*different, *unprotected))
    if _is_replaced(wish.regenerate, different, unprotected):
        return Decision(wish, existing, "replace")
    if existing.usage == usage_attribute.CONFLICT and wish.regenerate == "fail":
        raise KeyExists(
            f"{wish.key}: the existing key is bound to several usages, but a key must have only one. Generate a "
            "second key at another path (docs/reference/usage.md, Keys that sign and encrypt); regenerate: never "
            "keeps this one as it is"
        )
    if differing and wish.regenerate == "fail":
        raise KeyExists(
            f"{wish.key}: the existing key does not match: {differing}. It is not overwritten. Change the options or "
            "the path; regenerate: never keeps it as it is, partial_idempotence and full_idempotence replace it"
        )
    remarks = [f"the key was kept although it does not match: {differing}"] if differing else []
    remarks += place.kept_open(wish, existing)
    warning = f"{wish.key}: {'; '.join(remarks)}" if remarks else None
    return Decision(wish, existing, "adjust" if place.adjusts(wish, existing) else "keep", warning)


def _is_replaced(regenerate: str, different: Sequence[str], unprotected: Sequence[str]) -> bool:
    if regenerate == "partial_idempotence":
        return bool(different)
    if regenerate == "full_idempotence":
        return bool(different or unprotected)
    return regenerate == "always"


def list_differences(wish: Wish, existing: ExistingKey) -> list[str]:
    """How the key itself differs from the wish: in algorithm or usage."""
    different = []
    if wish.algorithm and existing.facts.algorithm != wish.algorithm:
        different.append(f"its algorithm is {existing.facts.algorithm}, not {wish.algorithm}")
    if existing.usage == usage_attribute.CONFLICT:
        different.append("it is bound to several usages")
    elif existing.usage is not None and existing.usage != wish.usage:
        different.append(f"its usage is {existing.usage}, not {wish.usage}")
    return different


def add_removals(decisions: Sequence[Decision], state_dir: str) -> list[Decision]:
    """Return the decisions, with a ``removal`` for each one that destroys a key."""
    indexes = [index for index, decision in enumerate(decisions) if decision.action in ("replace", "remove")]
    removals = key_removal.inspect([_make_candidate(decisions[index]) for index in indexes], state_dir)
    result = list(decisions)
    for index, removal in zip(indexes, removals):
        result[index] = replace(result[index], removal=removal)
    return result


def _make_candidate(decision: Decision) -> key_removal.Candidate:
    wish = decision.wish
    facts = decision.present_key.facts
    certificates = list(wish.certificates)
    embedded = []
    if wish.is_bundle:
        # Not at the top: few keys share a file with their certificate.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files

        embedded = certificate_files.read_own(wish.path, facts.key_id, wish.passphrase)
    elif wish.certificate:
        certificates.append(wish.certificate)
    return key_removal.Candidate(
        key=wish.key,
        facts=facts,
        declared_usage=wish.usage or None,
        paths=[] if wish.token else [wish.path],
        certificates=certificates,
        embedded=embedded,
        is_waived=wish.destroy_unarchived,
    )


def relies_on_archive(decision: Decision) -> bool:
    """Whether the decision destroys a key that must stay recoverable from its archive."""
    return decision.removal is not None and decision.removal.needs_archive
