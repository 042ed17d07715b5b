# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the files that a pattern matches with the files that recovery would write for them.

Only a file's content counts, and never its name. PKCS#1 and SEC1 are no formats of their own: programs that read them
also read the PKCS#8 that recovery writes.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from ..._base.errors import KeyUnreadable, OptionError
from ..._base.formats import key_file_formats
from ..._base.formats.key_file_formats import COMBINED, DER, PKCS12
from ..._base.formats.names import join_first
from ..._base.messages import Message
from ..._base.remedies import Remedy
from ..._pki.keys import pem
from ..._protocol.key_archive import KeyItem
from ..key_access import key_bundles, key_files

_MAX_NAMED_FILES = 5
_DESCRIPTIONS = {
    None: "a key alone in PEM",
    DER: "a key in DER",
    COMBINED: "a key with its certificate in PEM",
    PKCS12: "a PKCS#12 keystore",
}
#: An alias that is safe to copy from a message into an inventory.
_PLAIN_ALIAS = re.compile(r"[\w .,:=@-]{1,100}")


@dataclass(frozen=True)
class MatchedFile:
    """How a match stores its key.

    Attributes:
        format: The value of the option ``format`` that keeps it.
        alias: The name of the key in a keystore that can be rebuilt.
        has_other_certificates: Whether such a keystore has certificates in addition to the key's own chain.
        obstacle: Why a keystore cannot be rebuilt.
    """

    path: str
    format: str | None
    alias: str | None = None
    has_other_certificates: bool = False
    obstacle: str | None = None


def inspect(item: KeyItem) -> MatchedFile:
    """Return the format of a match whose key is readable; raise OptionError if its declared one cannot be written."""
    path = item["key"]
    content = key_files.read_content(path)
    if key_bundles.is_keystore(content):
        file = _inspect_keystore(path, content, item["passphrase"])
    elif not pem.looks_like_pem(content):
        file = MatchedFile(path, DER)
    elif any(block.label in pem.CERTIFICATE for block in pem.split(content)):
        file = MatchedFile(path, COMBINED)
    else:
        file = MatchedFile(path, None)

    if file.obstacle and item["format"] == PKCS12:
        raise OptionError(
            f"{path}: recovery could not rebuild this keystore: {file.obstacle}. To archive only its key, remove "
            "the option format"
        )
    return file


def _inspect_keystore(path: str, content: bytes, passphrase: str | None) -> MatchedFile:
    keystores = key_bundles.import_keystores()
    try:
        keystores.check_password(passphrase)
        keystore = keystores.read(content, passphrase)
    except (KeyUnreadable, OptionError) as error:
        return MatchedFile(path, PKCS12, obstacle=str(error))
    return MatchedFile(path, PKCS12, keystore.alias, bool(keystore.others))


def list_differences(pattern_text: str, item: KeyItem, files: Sequence[MatchedFile]) -> list[Message]:
    """Return messages about those of a pattern's files that would not be recovered as they are."""
    found = []
    formats = list(dict.fromkeys(file.format for file in files))
    for file_format in formats:
        if file_format != item["format"]:
            differing = [file for file in files if file.format == file_format]
            found.append(_explain_other_format(pattern_text, item, differing, is_mixed=len(formats) > 1))
    if item["format"] != PKCS12:
        return found

    keystores = [file for file in files if file.format == PKCS12]
    renamed = [file for file in keystores if not _keeps_alias(file, item.get("alias"))]
    if renamed:
        cause = f"{pattern_text}: recovery would give the key another alias in {_join_paths(renamed)}"
        remedy = Remedy(_advise_on_alias(keystores) or "Remove the option alias")
        found.append(Message("match-has-other-alias", cause, remedy, place=pattern_text))
    with_others = [file for file in keystores if file.has_other_certificates]
    if with_others:
        cause = (
            f"{pattern_text}: the trusted certificates in {_join_paths(with_others)} are not archived, and will not "
            "be recovered"
        )
        found.append(Message("trusted-certificates-not-archived", cause, place=pattern_text))
    return found


def _explain_other_format(pattern_text: str, item: KeyItem, files: Sequence[MatchedFile], is_mixed: bool) -> Message:
    """Return the message for files of one format, which is not the item's. ``is_mixed``: the pattern has others too."""
    file_format = files[0].format
    cause = (
        f"{pattern_text}: recovery would write {_DESCRIPTIONS[item['format']]} instead of "
        f"{_DESCRIPTIONS[file_format]} for {_join_paths(files)}"
    )
    if file_format == PKCS12 and item["format"] is None:
        cause += ". Such a keystore counts only as a copy, so restore_host leaves it out"
    return Message("match-has-other-format", cause, Remedy(_advise_on_format(files, is_mixed)), place=pattern_text)


def _advise_on_format(files: Sequence[MatchedFile], is_mixed: bool) -> str:
    """Return how to declare the format that all of these files have."""
    obstacles = [file.obstacle for file in files if file.obstacle]
    if obstacles:
        return f"Before you can set format: pkcs12, solve this: {obstacles[0]}"

    file_format = files[0].format
    sentences = []
    if is_mixed:
        sentences.append("The matches have different formats, so give these files an item with a narrower pattern")
    sentences.append(f"Set format: {file_format} in the item" if file_format else "Leave out the option format")
    if file_format == PKCS12 and (advice := _advise_on_alias(files)):
        sentences.append(advice)
    return ". ".join(sentences)


def _keeps_alias(file: MatchedFile, declared: str | None) -> bool:
    """Return whether a keystore would be recovered with its present alias. Java ignores the case of an alias."""
    return key_file_formats.choose_alias(file.path, declared).lower() == str(file.alias).lower()


def _advise_on_alias(keystores: Collection[MatchedFile]) -> str | None:
    """Return how to declare the aliases of these keystores, or None if the default suits all."""
    if all(_keeps_alias(file, None) for file in keystores):
        return None
    alias = str(next(iter(keystores)).alias)
    if not all(_keeps_alias(file, alias) for file in keystores):
        return "The keystores have different aliases, so give each an item with its name as match, and its alias"
    if _PLAIN_ALIAS.fullmatch(alias):
        return f"Set alias: '{alias}' in the item"
    return "Set the item's alias to the one that keytool -list shows"


def _join_paths(files: Iterable[MatchedFile]) -> str:
    return join_first([file.path for file in files], _MAX_NAMED_FILES)
