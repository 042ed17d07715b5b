# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse single option values for typed.py, according to the argument spec and the option's name.

Each parser returns the value in the form that the modules expect. It warns of a valid value that the user probably did
not intend, and raises OptionError for an ambiguous value.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Mapping
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import OptionError
from ...module_utils._base.masking import quote_value
from ...module_utils._base.messages import Message
from ...module_utils._base.option_specs import ALGORITHMS
from ...module_utils._pki.keys import pem
from ...module_utils._pki.usage.usages import EXTENDED_KEY_USAGES
from ...module_utils._protocol.common import ArgumentSpec
from . import typed_modes, typed_times

_LINE_ENDS = "\r\n"
_SURROGATE = re.compile("[\ud800-\udfff]")

#: By option, other names for its choices. They are compared without case, spaces, dashes and underscores.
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
#: By option, the hint to append if a value is not one of the choices.
_HINTS = {
    "usage": "; a key has exactly one usage: for decryption, use key_transport with RSA and key_agreement otherwise",
    "archive": "; true and false are also accepted",
    "format": "; omit it for a PEM key",
}
#: By option, patterns of misplaced or incomplete values, each with the remedy to show instead of the choices.
_REMEDIES = {
    "usage": {
        "(tls|ssl)?client(auth)?|mtls": "use purpose: tls_client",
        "(tls|ssl|https|web)(server)?|server(auth)?": "use purpose: tls_server, or usage: authentication",
        "(s/?mime|e?mail).*": "use purpose: smime_encryption or smime_signing",
        "codesigning": "use purpose: code_signing",
        "(root|intermediate)?ca": "use purpose: ca",
    },
    "algorithm": {
        "rsa|2048|3072|4096": "give the type with the size, such as rsa-3072",
        "ec|ecc|ecdsa": "give the type with the curve, such as ec-p256",
    },
}

#: Kinds of subject alternative names.
_KINDS = {kind.lower(): kind for kind in ("DNS", "email", "IP", "URI", "UPN", "otherName")} | {"ipaddress": "IP"}

_DIGESTS = ("request_id", "freeze_id", "key_id", "key_ids", "digest", "fingerprint")
_OWNERS = ("key_owner", "former_owner", "expected_owner")
#: The string options for which an unquoted number is unambiguous.
_NUMBERS = ("owner", "group", "limit")
#: Free text, and names of existing objects: surrounding spaces are harmless there, or part of the name.
_FREE_TEXT = ("reason", "title", "public_key", "src", "files", "places")
#: Text that only people read. An unquoted number there must not delay the response to an incident.
_COMMENTS = ("reason", "title")
#: If these were empty, the vault would silently be used without the user's own CA, or without signed events.
_NEVER_EMPTY = ("ca_cert", "log_signing_key")


def read_list(option: ArgumentSpec, value: Any, name: str) -> Any:
    """Return the value as a list: a single value becomes its only item, and a string is split at commas."""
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


def read_single(option: ArgumentSpec, value: Any, name: str) -> Any:
    """Convert one non-list value of the option ``name`` from the user's spelling to the argument spec's.

    Raise OptionError for an ambiguous value, and report one that may not mean what the user intended.
    """
    kind = option.get("type", "str")
    short_name = re.sub(r".*\.|\[\d+\]$", "", name)
    if kind == "int" and isinstance(value, bool):
        raise OptionError(f"{name}: it must be a number, not a boolean (yes, no, true, false)")
    if kind == "dict" and not _is_dictionary(value):
        raise OptionError(f"{name}: it must be a dictionary, written like {{{_find_first_member(option)}: ...}}")
    if kind == "int" and short_name in typed_times.DAYS and isinstance(value, str):
        return typed_times.read_days(value, name)
    if kind == "dict" and short_name == "data" and isinstance(value, Mapping):
        return typed_times.read_server_ttls(value, name)
    if kind == "raw":
        return _read_subject(value, name) if short_name == "subject" else value
    if kind not in ("str", "path"):
        return value
    if "choices" in option:
        return _read_choice(option, value, name, short_name)
    if short_name == "mode" and isinstance(value, (str, int)):
        value = typed_modes.read(value, name)
    return _read_text(kind, _convert_to_string(value, name, short_name), name, short_name)


def _is_dictionary(value: Any) -> bool:
    """Return whether a value is a dictionary, or a string that Ansible converts to one: JSON or ``name=value``."""
    return isinstance(value, Mapping) or (isinstance(value, str) and ("=" in value or value.lstrip()[:1] == "{"))


def _find_first_member(option: ArgumentSpec) -> str:
    """Return a suboption's name to show in an example: the first required one, or else the first one."""
    members = option.get("options") or {"name": {}}
    for name, member in members.items():
        if member.get("required"):
            return name
    return next(iter(members))


def _read_choice(option: ArgumentSpec, value: Any, name: str, short_name: str) -> Any:
    """Return the option's choice that a value or its synonym names, ignoring case; raise OptionError if there is none.

    ``name`` is the option's full name, for messages. Its last component, ``short_name``, selects the synonyms.
    """
    choices = {_fold(choice): choice for choice in option["choices"]}
    folded = _fold(str(value))
    synonym = _SYNONYMS.get(short_name, {}).get(folded, "")
    choice = choices.get(folded) or choices.get(_fold(synonym))
    if choice:
        return choice
    if isinstance(value, bool):  # Ansible maps a boolean to a choice itself
        return value
    for pattern, remedy in _REMEDIES.get(short_name, {}).items():
        if re.fullmatch(pattern, folded):
            raise OptionError(f"{name}: {quote_value(value)} is not a valid {short_name}; {remedy}")
    raise OptionError(
        f"{name}: {quote_value(value)} is not one of {', '.join(option['choices'])}{_HINTS.get(short_name, '')}"
    )


def _fold(text: str) -> str:
    """Return the text in lower case, without spaces, dashes and underscores."""
    return re.sub(r"[\s_-]", "", text).lower()


def _convert_to_string(value: Any, name: str, short_name: str) -> str:
    """Convert a value to a string. If YAML may have changed what the user typed, refuse it, unless it is a comment."""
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
    if isinstance(value, (bool, int, float)) and short_name not in (*_NUMBERS, *typed_times.PERIODS):
        if short_name not in _COMMENTS:
            raise OptionError(explain_unquoted(name, value))
        messages.report(Message("unquoted-comment", explain_unquoted(name, value), place=name))
    return str(value)


def explain_unquoted(name: str, value: object) -> str:
    """Return the message for text that YAML has read as a number or a boolean."""
    return (
        f"{name}: it has no quotes, so YAML has read it as {value}, as it reads 007 as 7 and yes as True. Write it in "
        f"quotes, like {str(value)!r}"
    )


def refuse_numeric_owner(owner: object, variables: Mapping[str, object]) -> None:
    """Raise OptionError if a task's owner is a ``keyops_key_owner`` that YAML has read as a number.

    A template may have converted the number to a string, so the option itself need not show it.
    """
    written = variables.get("keyops_key_owner")
    if isinstance(written, (int, float)) and owner == str(written):
        raise OptionError(explain_unquoted("keyops_key_owner", written))


def _read_text(kind: str, text: str, name: str, short_name: str) -> str:
    """Return a string or path option's value in its canonical spelling, or raise OptionError if it is invalid.

    ``short_name``, the last component of the option's full ``name``, selects the rules: for example, those for periods,
    timestamps or hexadecimal IDs. ``kind`` is ``str`` or ``path``.
    """
    if short_name in typed_times.PERIODS:
        return typed_times.read_period(text, name, short_name)
    if short_name in ("before", "renew_before"):
        return typed_times.read_timestamp(text, name)
    if short_name in _DIGESTS:
        return re.sub(r"[\s:]", "", text).lower()
    if short_name == "subject_alt_name":
        kind, colon, rest = text.partition(":")
        text = f"{_KINDS.get(_fold(kind), kind)}{colon}{rest.lstrip()}"
    if short_name == "extended_key_usage":
        known_usages = {usage.lower(): usage for usage in EXTENDED_KEY_USAGES}
        return known_usages.get(_fold(text), text)
    if short_name in _OWNERS:
        return _read_owner(text, name)
    if text == "" and short_name in _NEVER_EMPTY:
        raise OptionError(f"{name}: it is empty; specify a file, or omit the option")
    if kind != "path" and pem.looks_like_pem(text):
        # Bytes that are not UTF-8 (UTF-16, a name in Latin-1) arrive as surrogates, which Ansible cannot pass on.
        is_clean = "\0" not in text and not _SURROGATE.search(text)
        return text if is_clean else pem.normalize_text(text).decode("utf-8", "replace")
    if short_name not in _FREE_TEXT:
        refuse_surrounding_whitespace([text], name)
    if short_name == "state_dir" and text and text[0] not in ("/", "~", "$"):
        raise OptionError(f"{name}: {quote_value(text)} is not an absolute path; write it like /var/lib/keyops")
    return text


def _read_subject(value: Any, name: str) -> Any:
    """Return the distinguished name in the option ``name`` unchanged, after checking it for typing mistakes.

    Raise OptionError for leading or trailing whitespace, and for an unquoted number, which YAML may have changed.
    """
    parts = value if isinstance(value, Mapping) else {"": value}
    for attribute, texts in parts.items():
        full_name = f"{name}.{attribute}" if attribute else name
        for text in texts if isinstance(texts, list) else [texts]:
            refuse_surrounding_whitespace([text], full_name)
            if isinstance(text, (int, float)) and not isinstance(text, bool):
                raise OptionError(explain_unquoted(full_name, text))
    return value


def refuse_surrounding_whitespace(texts: Iterable[Any], name: str) -> None:
    """Raise OptionError if a string begins or ends with a space or line break, which is easily overlooked."""
    for text in texts:
        if isinstance(text, str) and text != text.strip():
            raise OptionError(
                f"{name}: {quote_value(text)} {_describe_whitespace(text)}, which would become part of the value; "
                "remove it"
            )


def _describe_whitespace(text: str) -> str:
    """Describe the leading or trailing whitespace of a string, for a message."""
    where = "ends" if text != text.rstrip() else "begins"
    edge = text[-1] if where == "ends" else text[0]
    return f"{where} with a {'line break' if edge in _LINE_ENDS else 'space'}"


def _read_owner(text: str, name: str) -> str:
    """Return a key owner's name unchanged; warn of surrounding whitespace or decomposed Unicode accents in it.

    It is not corrected, because keys may already be archived under that exact name. ``name`` is the option's name.
    """
    if text != text.strip():
        cause = (
            f"{name}: {quote_value(text)} {_describe_whitespace(text)}, so it is a different owner from "
            f"{quote_value(text.strip())}"
        )
        messages.report(Message("misleading-owner-name", cause, place=text))
    if text != unicodedata.normalize("NFC", text):
        cause = (
            f"{name}: {quote_value(text)} has decomposed accents (Unicode NFD, as in macOS file names), so it is a "
            "different owner from the same name typed on a keyboard (NFC)"
        )
        messages.report(Message("misleading-owner-name", cause, place=text))
    return text
