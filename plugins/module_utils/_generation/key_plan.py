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
from typing import TYPE_CHECKING, Optional, Protocol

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

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.token_options import TokenWish
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.key_pairs import Pair
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.uri import TokenUri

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
    token: TokenWish | None = None
    certificate: str | None = None
    is_bundle: bool = False
    certificates: tuple[str, ...] = ()

    @property
    def new_algorithm(self) -> str:
        """The algorithm of a key that is made for this wish."""
        return self.algorithm or USUAL[self.usage]

    @property
    def token_spec(self) -> TokenWish:
        """The token options, for code that handles only keys on tokens."""
        if self.token is None:
            raise AssertionError("only keys on tokens come here")
        return self.token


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
    token: Pair | None = field(default=None, repr=False, compare=False)

    @property
    def present_file(self) -> safe_files.ExistingFile:
        """Its file, for what is done with files only."""
        if self.file is None:
            raise AssertionError("only keys in files come here")
        return self.file

    @property
    def token_pair(self) -> Pair:
        """The key objects, for code that handles only keys on tokens."""
        if self.token is None:
            raise AssertionError("only keys on tokens come here")
        return self.token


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


#: The decision that took effect, and the key that exists afterwards.
AppliedDecision = tuple[Decision, Optional[ExistingKey]]


class KeyStorage(Protocol):
    """The operations that differ between key files and tokens; ``Files`` and ``Tokens`` document them."""

    def survey(self, specs: Sequence[Wish]) -> list[ExistingKey | None]: ...

    def unprotected(self, spec: Wish, existing: ExistingKey) -> list[str]: ...

    def adjusts(self, spec: Wish, existing: ExistingKey) -> bool: ...

    def kept_open(self, spec: Wish, existing: ExistingKey) -> list[str]: ...

    def check(self, decision: Decision) -> None: ...

    def prove(self, spec: Wish, existing: ExistingKey) -> bytes | None: ...

    def carry_out(self, decisions: Sequence[Decision]) -> tuple[list[AppliedDecision], dict[str, str]]: ...


def read_wishes(items: Sequence[KeyItem]) -> list[Wish]:
    """The checked items of the option ``keys``.

    Raises:
        OptionError: an item is wrong, or two items name the same file.
    """
    specs: list[Wish] = []
    indexes: dict[object, int] = {}
    for index, item in enumerate(items):
        try:
            spec = _read_wish(item)
        except KeyopsError as error:
            raise type(error)(f"keys[{index}].{error}") from error

        location = _identify_place(spec)
        if location in indexes:
            raise OptionError(
                f"keys[{index}].key: {spec.key} is also the key of keys[{indexes[location]}]; name it once"
            )
        indexes[location] = index
        specs.append(spec)
    return specs


def _identify_place(spec: Wish) -> object:
    """What two items may not share. Whether two names mean one token shows when it is open."""
    if spec.token is not None:
        uri = spec.token.uri
        return (uri.module_path, uri.token, uri.serial, uri.label or uri.object_id)
    directory, name = os.path.split(spec.path)
    return os.path.join(os.path.realpath(directory), name)


def _read_wish(item: KeyItem) -> Wish:
    location = reference.parse(item["key"])
    if item["state"] == "present":
        if item["usage"] is None:
            raise OptionError("usage: is missing; a key with state: present needs it")
        check_new(item["algorithm"] or USUAL[item["usage"]], item["usage"])
    if location.uri:
        _refuse_options(item, _OF_FILES, "a key file")
    else:
        _refuse_options(item, _OF_TOKENS, "a key on a token")
    check_new_passphrase(item["passphrase"])
    if item["certificate"] and not os.path.isabs(item["certificate"]):
        raise OptionError(f"certificate: {item['certificate']!r} is not an absolute path")

    return Wish(
        key=item["key"],
        path=location.path,
        usage=item["usage"] or "",
        algorithm=item["algorithm"] or "",
        mode=None if item["mode"] is None else read_mode(item["mode"]),
        token=_read_token_wish(item, location.uri) if location.uri else None,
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


def _refuse_options(item: KeyItem, options: dict[str, list[object]], kind: str) -> None:
    """Raise OptionError if the item sets an option that applies only to another kind of key."""
    for name, neutral_values in options.items():
        if item.get(name, neutral_values[0]) not in neutral_values:
            raise OptionError(f"{name}: applies only to {kind}; leave it out")


def _read_token_wish(item: KeyItem, uri: TokenUri) -> TokenWish:
    # Not at the top: keys in files need nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._generation import token_options

    return token_options.read(item, uri)


def decide(spec: Wish, existing: ExistingKey | None, storage: KeyStorage, is_expected: bool) -> Decision:
    """What follows from the wish and the existing key; nothing is changed yet.

    Args:
        place: where the key is: ``Files`` or ``Tokens``.
        belongs: whether the vault or a receipt says that an archived key belongs there.

    Raises:
        KeyExists: there is another key, and ``regenerate`` does not allow to replace it.
    """
    if spec.state == "absent":
        return Decision(spec, existing, "remove" if existing else "none")
    if existing is None:
        may_replace_lost = spec.lost == "replace" or spec.regenerate == "always"
        if is_expected and not may_replace_lost:
            return Decision(spec, None, "lose")
        return Decision(spec, None, "create")

    key_differences = list_differences(spec, existing)
    protection_differences = storage.unprotected(spec, existing)
    if _is_replaced(spec.regenerate, key_differences, protection_differences):
        return Decision(spec, existing, "replace")

    differences = "; ".join(key_differences + protection_differences)
    if existing.usage == usage_attribute.CONFLICT and spec.regenerate == "fail":
        raise KeyExists(
            f"{spec.key}: the existing key is bound to several usages, but a key must have only one. Generate a "
            "second key at another path (docs/reference/usage.md, Keys that sign and encrypt); regenerate: never "
            "keeps this one as it is"
        )
    if differences and spec.regenerate == "fail":
        raise KeyExists(
            f"{spec.key}: the existing key does not match: {differences}. It is not overwritten. Change the options or "
            "the path; regenerate: never keeps it as it is, partial_idempotence and full_idempotence replace it"
        )

    warnings = []
    if differences:
        warnings.append(f"the key was kept although it does not match: {differences}")
    warnings += storage.kept_open(spec, existing)
    warning = f"{spec.key}: {'; '.join(warnings)}" if warnings else None
    action = "adjust" if storage.adjusts(spec, existing) else "keep"
    return Decision(spec, existing, action, warning)


def _is_replaced(regenerate: str, key_differences: Sequence[str], protection_differences: Sequence[str]) -> bool:
    if regenerate == "partial_idempotence":
        return bool(key_differences)
    if regenerate == "full_idempotence":
        return bool(key_differences or protection_differences)
    return regenerate == "always"


def list_differences(spec: Wish, existing: ExistingKey) -> list[str]:
    """How the key itself differs from the wish: in algorithm or usage."""
    differences = []
    if spec.algorithm and existing.facts.algorithm != spec.algorithm:
        differences.append(f"its algorithm is {existing.facts.algorithm}, not {spec.algorithm}")
    if existing.usage == usage_attribute.CONFLICT:
        differences.append("it is bound to several usages")
    elif existing.usage is not None and existing.usage != spec.usage:
        differences.append(f"its usage is {existing.usage}, not {spec.usage}")
    return differences


def add_removals(decisions: Sequence[Decision], state_dir: str) -> list[Decision]:
    """Return the decisions, with a ``removal`` for each one that destroys a key."""
    indexes = [index for index, decision in enumerate(decisions) if decision.action in ("replace", "remove")]
    candidates = [_make_candidate(decisions[index]) for index in indexes]
    removals = key_removal.inspect(candidates, state_dir)

    result = list(decisions)
    for index, removal in zip(indexes, removals):
        result[index] = replace(result[index], removal=removal)
    return result


def _make_candidate(decision: Decision) -> key_removal.Candidate:
    spec = decision.wish
    facts = decision.present_key.facts
    certificates = list(spec.certificates)
    embedded = []
    if spec.is_bundle:
        # Not at the top: few keys share a file with their certificate.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files

        embedded = certificate_files.read_own(spec.path, facts.key_id, spec.passphrase)
    elif spec.certificate:
        certificates.append(spec.certificate)

    return key_removal.Candidate(
        key=spec.key,
        facts=facts,
        declared_usage=spec.usage or None,
        paths=[] if spec.token else [spec.path],
        certificates=certificates,
        embedded=embedded,
        is_waived=spec.destroy_unarchived,
    )


def relies_on_archive(decision: Decision) -> bool:
    """Whether the decision destroys a key that must stay recoverable from its archive."""
    return decision.removal is not None and decision.removal.needs_archive
