# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How single values of options are read (typed.py): by what the argument spec says, and by the option's name.

Each reader returns the value as the modules mean it, warns where a play may rely on something else than was probably
meant, and raises OptionError for what has no certain meaning.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Mapping
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._masking import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import ALGORITHMS
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.usages import EXTENDED_KEY_USAGES
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import typed_times

_LINE_ENDS = "\r\n"
_SURROGATE = re.compile("[\ud800-\udfff]")

#: What else stands for a choice, without the difference of case, blanks, dashes and underscores.
_SYNONYMS = {
    "usage": {"keyencipherment": "key_transport"},
    "algorithm": {
        **{name[3:]: name for name in ALGORITHMS if name.startswith("ec-")},
        "nistp256": "ec-p256",
        "prime256v1": "ec-p256",
        "secp256r1": "ec-p256",
        "nistp384": "ec-p384",
        "secp384r1": "ec-p384",
        "nistp521": "ec-p521",
        "secp521r1": "ec-p521",
    },
    "tls_feature": {"muststaple": "status_request"},
    "archive": {
        "true": "required",
        "yes": "required",
        "on": "required",
        "false": "never",
        "no": "never",
        "off": "never",
    },
}
#: Said where a value is none of the choices.
_HINTS = {
    "usage": "; a key has exactly one usage: for decryption, use key_transport with RSA and key_agreement otherwise",
    "archive": "; true and false are also accepted",
}

#: Kinds of subject alternative names.
_KINDS = {kind.lower(): kind for kind in ("DNS", "email", "IP", "URI", "UPN", "otherName")} | {"ipaddress": "IP"}

_DIGESTS = ("request_id", "freeze_id", "key_id", "key_ids", "digest", "fingerprint")
_OWNERS = ("key_owner", "expected_owner")
#: Numbers are what they mean.
_NUMBERS = ("owner", "group", "mode", "limit")
#: Texts that are read by people, or that say what is there already: blanks around them are harmless, or their own.
_FREE = ("reason", "title", "public_key", "src", "files", "places")
#: Files without which a vault is used all the same, but without what they are for: an authority of one's own, signed
#: events.
_NEVER_EMPTY = ("ca_cert", "log_signing_key")


def read_list(option: ArgumentSpec, value: Any, name: str, _warn: typed_times.Warn) -> Any:
    """A list; what stands alone is its only item, and a text has its items between commas."""
    if isinstance(value, (list, tuple)):
        return list(value)
    if isinstance(value, (bool, int, float)) or value == "":
        raise OptionError(f"{name}: it must be a list; for none, omit it or specify []")
    if not isinstance(value, str):
        return [value]
    if option.get("elements") == "dict":
        return value if _is_dictionary(value) else [value]  # Ansible parses such a string itself
    if pem.looks_like_pem(value):  # a certificate is one item, even if the text around it has commas
        return [value]
    return [item.strip() for item in value.split(",")]


def read_single(option: ArgumentSpec, value: Any, name: str, warn: typed_times.Warn) -> Any:
    """One value of any type but a list."""
    kind = option.get("type", "str")
    short_name = re.sub(r".*\.|\[\d+\]$", "", name)
    if kind == "int" and isinstance(value, bool):
        raise OptionError(f"{name}: it must be a number, not a boolean (yes, no, true, false)")
    if kind == "dict" and not _is_dictionary(value):
        raise OptionError(f"{name}: it must be a dictionary, written like {{{_find_first_member(option)}: ...}}")
    if kind == "int" and short_name in typed_times.DAYS and isinstance(value, str):
        return typed_times.read_days(value, name)
    if kind == "dict" and short_name == "data" and isinstance(value, Mapping):
        return typed_times.read_leases(value, name, warn)
    if kind == "raw":
        return _read_subject(value, name, warn) if short_name == "subject" else value
    if kind not in ("str", "path"):
        return value
    if "choices" in option:
        return _read_choice(option, value, name, short_name)
    return _read_text(kind, _read_converted(value, name, short_name, warn), name, short_name, warn)


def _is_dictionary(value: Any) -> bool:
    """Whether it is one, or a text that Ansible makes one of: JSON, or ``name=value``."""
    return isinstance(value, Mapping) or (isinstance(value, str) and ("=" in value or value.lstrip()[:1] == "{"))


def _find_first_member(option: ArgumentSpec) -> str:
    """The member that such a dictionary is mostly about."""
    members = option.get("options") or {"name": {}}
    for name, member in members.items():
        if member.get("required"):
            return name
    return next(iter(members))


def _read_choice(option: ArgumentSpec, value: Any, name: str, short_name: str) -> Any:
    choices = {_fold(choice): choice for choice in option["choices"]}
    folded = _fold(str(value))
    synonym = _SYNONYMS.get(short_name, {}).get(folded, "")
    choice = choices.get(folded) or choices.get(_fold(synonym))
    if choice:
        return choice
    if isinstance(value, bool):  # Ansible maps a boolean to a choice itself
        return value
    raise OptionError(f"{name}: {show(value)} is not one of {', '.join(option['choices'])}{_HINTS.get(short_name, '')}")


def _fold(text: str) -> str:
    return re.sub(r"[\s_-]", "", text).lower()


def _read_converted(value: Any, name: str, short_name: str, warn: typed_times.Warn) -> str:
    """The text that a value is, with a warning where YAML may have changed what was typed."""
    if isinstance(value, str):
        return value
    if isinstance(value, (list, tuple)) and short_name == "to":
        return ", ".join(map(str, value))  # as the header of a mail has several recipients
    if isinstance(value, (list, tuple, dict)):
        kind = "dictionary" if isinstance(value, dict) else "list"
        remedy = ""
        if len(value) == 1 and kind == "dictionary":
            remedy = "; put it in quotes, or remove the space after the colon"
        raise OptionError(f"{name}: it must be a string, not a {kind}{remedy}")
    if short_name == "mode" and isinstance(value, int):
        return _read_mode(value, name)
    if isinstance(value, (bool, int, float)) and short_name not in (*_NUMBERS, *typed_times.PERIODS):
        warn(
            f"{name}: it was given without quotes, and is read as {str(value)!r}. Put it in quotes: YAML reads 007 as "
            "7, 12:30 as 750 and yes as True"
        )
    return str(value)


def _read_mode(value: int, name: str) -> str:
    """The octal digits 640, written as a number. YAML makes 416 of 0640, which would be another mode."""
    digits = str(value)
    if re.fullmatch("[0-7]{3,4}", digits):
        owner, group, others = (int(digit) for digit in digits[-3:])
        if not (group & ~owner or others & ~group):
            return digits
    raise OptionError(f"{name}: without quotes, YAML reads it as {value}; write it like '{value:04o}'")


def _read_text(kind: str, text: str, name: str, short_name: str, warn: typed_times.Warn) -> str:
    if short_name in typed_times.PERIODS:
        return typed_times.read_period(text, name, short_name, warn)
    if short_name == "before":
        return typed_times.read_moment(text, name)
    if short_name in _DIGESTS:
        return re.sub(r"[\s:]", "", text).lower()
    if short_name == "subject_alt_name":
        kind, colon, rest = text.partition(":")
        text = f"{_KINDS.get(_fold(kind), kind)}{colon}{rest.lstrip()}"
    if short_name == "extended_key_usage":
        known_usages = {usage.lower(): usage for usage in EXTENDED_KEY_USAGES}
        return known_usages.get(_fold(text), text)
    if short_name in _OWNERS:
        return _read_owner(text, name, warn)
    if text == "" and short_name in _NEVER_EMPTY:
        raise OptionError(f"{name}: it is empty; specify a file, or omit the option")
    if kind != "path" and pem.looks_like_pem(text):
        # What is no UTF-8 in a file (UTF-16, a name in Latin 1) comes as surrogates, and Ansible takes none back.
        is_clean = "\0" not in text and not _SURROGATE.search(text)
        return text if is_clean else pem.remove_nuls(text).decode("utf-8", "replace")
    if short_name not in _FREE:
        refuse_blanks([text], name)
    if short_name == "state_dir" and text and text[0] not in ("/", "~", "$"):
        raise OptionError(f"{name}: {show(text)} is not an absolute path; write it like /var/lib/keyops")
    return text


def _read_subject(value: Any, name: str, warn: typed_times.Warn) -> Any:
    """A distinguished name, which subjects.py reads."""
    parts = value if isinstance(value, Mapping) else {"": value}
    for attribute, texts in parts.items():
        full_name = f"{name}.{attribute}" if attribute else name
        for text in texts if isinstance(texts, list) else [texts]:
            refuse_blanks([text], full_name)
            if isinstance(text, (int, float)) and not isinstance(text, bool):
                _read_converted(text, full_name, "subject", warn)
    return value


def refuse_blanks(texts: Iterable[Any], name: str) -> None:
    """Raise OptionError for a text with a blank or line break at its end, which nobody sees."""
    for text in texts:
        if isinstance(text, str) and text != text.strip():
            raise OptionError(
                f"{name}: {show(text)} {_read_blank(text)}, which would become part of the value; remove it"
            )


def _read_blank(text: str) -> str:
    where = "ends" if text != text.rstrip() else "begins"
    edge = text[-1] if where == "ends" else text[0]
    return f"{where} with a {'line break' if edge in _LINE_ENDS else 'space'}"


def _read_owner(text: str, name: str, warn: typed_times.Warn) -> str:
    """The name of an owner, unchanged: keys may be archived for it."""
    if text != text.strip():
        warn(f"{name}: {show(text)} {_read_blank(text)}, so it is a different owner from {show(text.strip())}")
    if text != unicodedata.normalize("NFC", text):
        warn(
            f"{name}: {show(text)} has decomposed accents (Unicode NFD, as in macOS file names), so it is a different "
            "owner from the same name typed on a keyboard (NFC)"
        )
    return text
