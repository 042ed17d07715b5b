# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Expand the short form of an item of ``keyops_keys`` (``purpose``, ``names``, no ``request.path``) to the long form.

- ``expand`` is the only code that applies a purpose to an item. Only declarations.py calls it.
- An explicit option wins, unless it contradicts the purpose.
- Expanding an expanded item changes nothing. It keeps ``purpose``, as a list.
- Only a CSR needs ``names``, so an item without them is expanded too.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, cast

from ...module_utils._base import algorithms, messages, option_specs
from ...module_utils._base.errors import OptionError
from ...module_utils._base.locations.location import KeyLocation, build_rotation_base
from ...module_utils._pki.usage.purpose_profiles import PROFILES
from . import key_schema, typed, typed_values, unknown_names
from .key_schema import PURPOSES, DeclaredKey

#: The only purposes that one key can combine.
_TLS = ["tls_server", "tls_client"]
#: The suffixes that ``.csr`` replaces. Any other may be part of a host name, and distinguish two keys.
_SUFFIXES = (".key", ".pem", ".crt", ".cer", ".p12", ".pfx", ".pkcs12", ".jks", ".keystore")


def expand(item: Mapping[str, Any]) -> DeclaredKey:
    """Return an item in the long form.

    Raises:
        OptionError: ``purpose`` or ``names`` is invalid, or another option contradicts the purpose.
    """
    expanded = dict(item)
    if "purpose" in item:
        expanded.update(_expand_purpose(item))
    elif "names" in item:
        raise OptionError(f"names: it needs a purpose; set purpose to one of {', '.join(PURPOSES)}")

    request = expanded.get("request")
    if isinstance(request, Mapping) and not request.get("path") and (path := _choose_csr_path(item)):
        expanded["request"] = {**request, "path": path}
    if "purpose" in item and item.get("key") and not item.get("certificate") and _is_present(item):
        expanded["certificate"] = _choose_certificate_path(expanded)
    return cast(DeclaredKey, expanded)


def derive_certificate_path(csr_path: str, key: object) -> str:
    """Return the default path of a certificate: ``mail.csr`` gives ``mail.pem``. Raise OptionError if it is ``key``."""
    path = csr_path.removesuffix(".csr") + ".pem"
    if path == key:
        raise OptionError(f"certificate: {path} is the key itself; specify a different path for its certificate")
    return path


def _expand_purpose(item: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that follow from ``purpose`` and ``names``, with the explicit ones in their place."""
    purposes = read_purposes(item["purpose"])
    if str(item.get("format")).lower() == "age":
        raise OptionError("purpose: an age key has no certificate; remove purpose and set usage: key_agreement")
    usage = _choose_usage(item, purposes[0])
    options: dict[str, Any] = {"purpose": purposes, "usage": usage, "request": _build_request(item, purposes)}
    if purposes == ["ca"] and item.get("reuse_key") is None:
        options["reuse_key"] = True
    return options


def read_purposes(value: object) -> list[str]:
    """Return the option ``purpose`` as a list in the standard spelling and order."""
    given = _read_choices("purpose", value, PURPOSES) if value else []
    purposes = [purpose for purpose in PURPOSES if purpose in given]
    if not purposes:
        raise OptionError(f"purpose: it must be one of {', '.join(PURPOSES)}")
    if len(purposes) > 1 and purposes != _TLS:
        raise OptionError(
            f"purpose: one key cannot serve {' and '.join(purposes)}; declare a key for each. Only tls_server and "
            "tls_client can be combined"
        )
    return purposes


def _read_choices(name: str, value: object, choices: Sequence[str]) -> list[Any]:
    """Return one or more of an option's choices in their standard spelling, or raise OptionError."""
    return _read_list(name, value, {"type": "str", "choices": choices})


def _read_list(name: str, value: object, element: dict[str, Any]) -> list[Any]:
    with messages.collect():  # the module that consumes the option reports its misleading values
        return [typed_values.read_single(element, single, name) for single in typed_values.read_list({}, value, name)]


def _choose_usage(item: Mapping[str, Any], purpose: str) -> str:
    """Return the key's usage, or raise OptionError if ``usage`` or ``algorithm`` contradicts the purpose."""
    usages = list(PROFILES[purpose].usages)
    if item.get("usage"):
        declared = _read_choices("usage", [item["usage"]], option_specs.USAGES)[0]
        if declared not in usages:
            raise OptionError(f"usage: {declared} contradicts purpose: {purpose}; remove usage, or change the purpose")
        usages = [declared]
    if item.get("algorithm"):
        algorithm = _read_choices("algorithm", [item["algorithm"]], option_specs.ALGORITHMS)[0]
        possible = [usage for usage in usages if usage in algorithms.get_usages(str(algorithm))]
        if not possible:
            raise OptionError(
                f"algorithm: {algorithm} contradicts purpose: {purpose}, whose key has the usage "
                f"{' or '.join(usages)}; remove algorithm, or choose another"
            )
        usages = possible
    return usages[0]


def _build_request(item: Mapping[str, Any], purposes: list[str]) -> dict[str, Any]:
    """Return the option ``request``. Its options are explicit also where they are written next to it."""
    declared = item.get("request", {})
    if not isinstance(declared, Mapping):
        raise OptionError("request: must be a dictionary of options")
    misplaced = {name: item[name] for name in option_specs.SIGNING_CSR_CONTENT if name in item}
    request = {name: value for name, value in {**misplaced, **declared}.items() if value is not None}

    if purposes == ["ca"]:
        request.setdefault("certificate_authority", True)
    else:
        request.setdefault("extended_key_usage", [PROFILES[purpose].extended_key_usage[0] for purpose in purposes])
        _check_extended_key_usage(request["extended_key_usage"], purposes)
    _check_certificate_authority(request.get("certificate_authority", False), purposes[0])

    if item.get("names") == unknown_names.UNKNOWN:
        request = {"subject": unknown_names.UNKNOWN, "subject_alt_name": unknown_names.UNKNOWN, **request}
    elif item.get("names") and _is_present(item):
        # Not at the top: loading X.509 support takes about 50 ms.
        from . import purpose_names

        names = purpose_names.read(item["names"], purposes[0])
        if "subject" not in request:
            request["subject"] = purpose_names.build_subject(names)
        if alt_names := purpose_names.list_alt_names(names):
            request.setdefault("subject_alt_name", alt_names)
    return request


def _check_extended_key_usage(value: object, purposes: list[str]) -> None:
    """Raise OptionError if clients would reject the certificate for each of the key's purposes."""
    listed = set(_read_list("extended_key_usage", value, {"type": "str"}))
    if listed and all(listed.isdisjoint(PROFILES[purpose].extended_key_usage) for purpose in purposes):
        needed = PROFILES[purposes[0]].extended_key_usage[0]
        raise OptionError(
            f"extended_key_usage: without {needed}, it contradicts purpose: {purposes[0]}; add that, or remove the "
            "option"
        )


def _check_certificate_authority(value: object, purpose: str) -> None:
    is_authority = typed.is_true(value)
    if is_authority != (purpose == "ca"):
        raise OptionError(
            f"certificate_authority: {str(is_authority).lower()} contradicts purpose: {purpose}; remove the option, or "
            "change the purpose"
        )


def _is_present(item: Mapping[str, Any]) -> bool:
    return key_schema.is_present(item.get("state"))


def find_former_csr_path(item: Mapping[str, Any]) -> str | None:
    """Return where an expanded item's CSR would be without ``rotation_dir``, if that option has chosen its path."""
    next_to_key = _choose_neighbouring_path(item)
    path = item["request"].get("path")
    return next_to_key if path != next_to_key and path == _choose_csr_path(item) else None


def _choose_csr_path(item: Mapping[str, Any]) -> str | None:
    """Return the default path of the CSR. A service may load every file in the directory of a combined file."""
    if item.get("path"):
        return str(item["path"])
    path = _choose_neighbouring_path(item)
    if path and item.get("rotation_dir") and item.get("certificate") == item.get("key"):
        return build_rotation_base(path, str(item["rotation_dir"]))
    return path


def _choose_neighbouring_path(item: Mapping[str, Any]) -> str | None:
    """Return a CSR's path next to the key's file or, if it has none, next to its certificate. None without either."""
    neighbour = KeyLocation.parse(str(item.get("key") or "")).file or str(item.get("certificate") or "")
    if not neighbour:
        return None
    stem = neighbour.rpartition(".")[0] if neighbour.lower().endswith(_SUFFIXES) else neighbour
    return f"{stem}.csr"


def _choose_certificate_path(item: Mapping[str, Any]) -> str:
    csr_path = item["request"].get("path")
    if not csr_path:
        raise OptionError("certificate: it is missing; a key that is not in a file needs a path for its certificate")
    return derive_certificate_path(str(csr_path), item["key"])
