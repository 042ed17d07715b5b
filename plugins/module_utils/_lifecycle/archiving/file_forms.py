# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the files of archived keys with the files that recovery would write for them.

- What only chooses an encoding is reported to the controller, which notes it in the vault (``FileForm``).
- What only the item can choose is a problem if the item lacks it: the kind of file, weaker ciphers, no encryption.
- Other content of a file is not archived, which is advice.

Only a file's content counts, and never its name.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from ..._base import messages
from ..._base.errors import FormatError, KeyUnreadable, OptionError
from ..._base.formats.key_file_formats import COMBINED, DER, LEGACY, PEM, PKCS12, TRADITIONAL_DER, TRADITIONAL_PEM
from ..._base.formats.names import join_first
from ..._base.locations.location import KeyLocation
from ..._base.messages import Message
from ..._base.model import KeyFacts
from ..._base.remedies import Remedy, offer
from ..._pki.keys import file as key_file
from ..._pki.keys import pem
from ..._pki.usage import certificate_reading
from ..._protocol.common import FileForm
from ..._protocol.key_archive import KeyItem
from ..key_access import key_bundles, key_files
from .examined_keys import ExaminedKey

_MAX_NAMED = 5
_DESCRIPTIONS = {
    None: "a key alone in PEM",
    DER: "a key in DER",
    COMBINED: "a key with its certificate in PEM",
    PKCS12: "a PKCS#12 keystore",
}
#: The containers of the keys that have a file to themselves, apart from keystores.
_CONTAINERS = ("pkcs8", "encrypted-pkcs8", "traditional")


@dataclass(frozen=True)
class KeyFile:
    """How a file stores its key.

    Attributes:
        format: The value of the option ``format`` that describes it.
        container: As in ``KeyFacts``.
        alias: The key's name in a keystore that can be rebuilt.
        profile: The ciphers of such a keystore; ``legacy`` for encrypted PKCS#1 or SEC1.
        obstacle: Why a keystore cannot be rebuilt.
        other_content: What it has besides the key, its certificate and its chain.
        is_default: It is PKCS#8 in PEM with a usage mark, as this collection writes a key unless it knows better.
    """

    path: str
    format: str | None
    key_id: str = ""
    container: str = ""
    alias: str = ""
    profile: str = ""
    obstacle: str | None = None
    other_content: tuple[str, ...] = ()
    is_default: bool = False

    @property
    def encoding(self) -> str:
        """The ``encoding`` of its form."""
        if self.format == PKCS12:
            return PKCS12
        if self.container == "traditional":
            return TRADITIONAL_DER if self.format == DER else TRADITIONAL_PEM
        return DER if self.format == DER else PEM


def inspect(item: KeyItem, facts: KeyFacts) -> KeyFile:
    """Return how a readable key is stored; raise OptionError if its item's ``format`` cannot be written."""
    path = item["key"]
    content = key_files.read_content(path)
    if key_bundles.is_keystore(content):
        file = _inspect_keystore(path, content, item["passphrase"], facts)
    elif pem.looks_like_pem(content):
        file = _inspect_pem(item, content, facts)
    else:
        file = KeyFile(path, DER, facts.key_id, facts.container)

    if file.obstacle and item["format"] == PKCS12:
        raise OptionError(
            f"{path}: recovery could not rebuild this keystore: {file.obstacle}. To archive only its key, remove "
            "the option format"
        )
    return file


def _inspect_keystore(path: str, content: bytes, passphrase: str | None, facts: KeyFacts) -> KeyFile:
    keystores = key_bundles.import_keystores()
    try:
        keystores.check_password(passphrase)
        store = keystores.read(content, passphrase)
    except (KeyUnreadable, OptionError) as error:
        return KeyFile(path, PKCS12, facts.key_id, facts.container, obstacle=str(error))
    others = ("trusted certificates",) if store.others else ()
    return KeyFile(path, PKCS12, facts.key_id, facts.container, store.alias, store.profile, other_content=others)


def _inspect_pem(item: KeyItem, content: bytes, facts: KeyFacts) -> KeyFile:
    """Describe a PEM file. Certificates are other content if none is the key's, or its item keeps that elsewhere."""
    blocks = list(pem.split(content))
    certificates = [block for block in blocks if block.label in pem.CERTIFICATE]
    is_kept_elsewhere = bool(item["certificate"]) and not key_bundles.is_requested(item)
    is_combined = not is_kept_elsewhere and any(_certifies(block, facts.key_id) for block in certificates)

    # A key names its curve, so EC parameters add nothing.
    returning = ("EC PARAMETERS", *(pem.CERTIFICATE if is_combined else ()))
    labels = [block.label for block in blocks if not block.label.endswith("PRIVATE KEY")]
    others = tuple(dict.fromkeys(label for label in labels if label not in returning))
    has_legacy_cipher = facts.container == "traditional" and key_file.is_encrypted(content)
    return KeyFile(
        item["key"],
        COMBINED if is_combined else None,
        facts.key_id,
        facts.container,
        profile=LEGACY if has_legacy_cipher else "",
        other_content=others,
        is_default=facts.bound_usage is not None,
    )


def _certifies(block: pem.RawBlock, key_id: str) -> bool:
    """Return whether a block is a key's certificate. The search for usage evidence deals with a damaged one."""
    try:
        return certificate_reading.read_tolerantly(block.content, "").key_id == key_id
    except FormatError:
        return False


def review_listed(keys: Iterable[ExaminedKey]) -> list[KeyFile]:
    """Report how recovery would change the files of these items without ``match``, and return the files.

    A keystore that is only a copy is skipped, and so is a successor, which gets its form when it is activated.
    """
    files = []
    for key in keys:
        is_in_file = KeyLocation.parse(key.item["key"]).file is not None
        if key.evidence is None or key.refusal or key.item["place"] or not is_in_file:
            continue
        if key.is_home or key.evidence.facts.container in _CONTAINERS:
            file = inspect(key.item, key.evidence.facts)
            messages.report(*list_differences(file.path, key.item, [file]))
            files.append(file)
    return files


def describe_forms(files: Iterable[KeyFile]) -> dict[str, FileForm]:
    """Return the forms of the files by key ID, except the default one: each form costs a read of the vault."""
    forms = {}
    for file in files:
        if not (file.is_default or file.obstacle):
            forms[file.key_id] = FileForm(
                place=file.path, encoding=file.encoding, alias=file.alias, profile=file.profile
            )
    return forms


def list_differences(place: str, item: KeyItem, files: Sequence[KeyFile]) -> Iterator[Message]:
    """Yield a message for each way in which recovery would change an item's files. ``place`` is its key or pattern."""
    written = key_bundles.choose_format(item)
    formats = list(dict.fromkeys(file.format for file in files))
    for file_format in formats:
        if not _keeps_format(file_format, written):
            differing = [file for file in files if file.format == file_format]
            cause = (
                f"{place}: the item's format would recover {_DESCRIPTIONS[written]} instead of "
                f"{_DESCRIPTIONS[file_format]}{_name_files(place, differing)}"
            )
            remedy = _advise_on_format(item, differing, is_mixed=len(formats) > 1)
            yield Message("recovery-changes-format", cause, remedy, place=place)

    kept = [file for file in files if _keeps_format(file.format, written)]
    for file in kept:
        if file.obstacle:  # of a listed key; inspect refuses such a match
            cause = f"{file.path}: recovery could not rebuild this keystore"
            yield Message("recovery-changes-format", cause, offer(file.obstacle, "correct"), place=place)
    yield from _compare_protection(place, item, kept)
    yield from _compare_aliases(place, item, [file for file in kept if file.format == PKCS12])

    with_others = [file for file in files if file.other_content]
    if with_others:
        content = join_first(sorted({name for file in with_others for name in file.other_content}), _MAX_NAMED)
        cause = f"{place}: recovery will not restore the {content}{_name_files(place, with_others)}"
        yield Message("file-content-not-archived", cause, place=place)


def _keeps_format(present: str | None, written: str | None) -> bool:
    """Return whether a file stays readable. The vault's note chooses DER, and an added certificate does no harm."""
    return present == written or (present, written) in ((DER, None), (None, COMBINED))


def _compare_protection(place: str, item: KeyItem, files: Sequence[KeyFile]) -> Iterator[Message]:
    """Yield the problems of files that recovery would protect better than their application can read."""
    legacy = [file for file in files if _needs_legacy_profile(item, file)]
    if legacy:
        cause = f"{place}: recovery would write AES and SHA-256 instead of legacy ciphers{_name_files(place, legacy)}"
        yield Message("recovery-changes-ciphers", cause, _offer_option(item, "profile", LEGACY), place=place)

    unencrypted = [file for file in files if file.format == DER and file.container != "encrypted-pkcs8"]
    if unencrypted and item["passphrase"]:
        cause = f"{place}: recovery would encrypt a key that is unencrypted DER{_name_files(place, unencrypted)}"
        remedy = offer("Give such files an item without passphrase, or encrypt them", "correct")
        yield Message("recovery-encrypts-file", cause, remedy, place=place)


def _needs_legacy_profile(item: KeyItem, file: KeyFile) -> bool:
    return file.profile == LEGACY and item.get("profile") != LEGACY


def _compare_aliases(place: str, item: KeyItem, keystores: Collection[KeyFile]) -> Iterator[Message]:
    """Yield the problem of keystores whose alias the item overrides. Java ignores the case of an alias."""
    declared = item.get("alias")
    renamed = [file for file in keystores if declared and file.alias.lower() != declared.lower()]
    if renamed:
        cause = f"{place}: the item's alias would give the recovered key another name{_name_files(place, renamed)}"
        remedy = offer("Remove alias from the item, so that each key keeps its own", "correct")
        yield Message("recovery-changes-alias", cause, remedy, place=place)


def _advise_on_format(item: KeyItem, files: Sequence[KeyFile], is_mixed: bool) -> Remedy:
    """Return how to declare the format that all of these files have. ``is_mixed``: their pattern has others too."""
    file_format = files[0].format
    obstacles = [file.obstacle for file in files if file.obstacle]
    if obstacles:
        return offer(f"Before you can set format: pkcs12, solve this: {obstacles[0]}", "correct")
    if item.get("match") is None:
        if file_format == COMBINED and not item["certificate"]:
            return _offer_option(item, "certificate", item["key"])
        return offer(f"Give the directory as key and the file's name as match, with format: {file_format}", "correct")
    if is_mixed:
        option = f"format: {file_format}" if file_format else "no format"
        return offer(f"Give these files an item with a narrower pattern and {option}", "correct")
    if file_format is None:
        return offer("Remove format from the item", "correct")

    remedy = _offer_option(item, "format", file_format)
    if any(_needs_legacy_profile(item, file) for file in files):
        remedy += ". " + _offer_option(item, "profile", LEGACY)
    return remedy


def _offer_option(item: KeyItem, option: str, value: str) -> Remedy:
    return offer(f"Set {option}: {value} in the item", "set_option", key=item["key"], option=option, value=value)


def _name_files(place: str, files: Iterable[KeyFile]) -> str:
    """Return the end of a sentence with the paths of a pattern's files. A listed key's path begins the sentence."""
    paths = [file.path for file in files]
    return "" if paths == [place] else f", in {join_first(paths, _MAX_NAMED)}"
