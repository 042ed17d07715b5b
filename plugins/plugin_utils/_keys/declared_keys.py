# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""From a list like ``keyops_keys`` to the option ``keys`` of each module. A member that no module takes is refused."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.reference import is_token
from ansible_collections.keyops.lifecycle.plugins.module_utils._masking import show_name
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import typed, validation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

Warn = Callable[[str], None]

#: The option ``keys`` of each module.
_MODULES: dict[str, dict] = {
    "private_key": _options.NEW_KEYS,
    "key_archive": _options.ARCHIVED_KEYS,
    "csr": _options.REQUESTED_KEYS,
    "key_recovery": _options.RECOVERED_KEYS,
    "private_key_info": _options.INSPECTED_KEYS,
    "recovery_request": _options.WANTED_KEYS,
    "key_rotation": _options.ROTATED_KEYS,
    "key_services": _options.SERVED_KEYS,
    "lost_key_info": _options.SOUGHT_KEYS,
}
MODULES = (*_MODULES, "key_certificate")
#: What a list of a host's keys does not say: it is known when the key is.
_NOT_LISTED = {"key_id"}
#: Comes from the issuer. In an item it would be a misplaced ``issuer: {acme: ...}``.
_OF_ISSUER = {"acme"}
#: Of the key's own file: a request that everybody may read has others.
_FILE = {"mode", "owner", "group"}
_SERVED = {"leaf", "chain", "fullchain", "reload", "restart"}


def expand(options: Mapping, warn: Warn) -> dict:
    """The options of provisioned_keys, with a list for each of its modules in place of ``keys`` and ``issuer``."""
    rest = dict(options)
    keys = rest.pop("keys", None)
    issuer = rest.pop("issuer", None)
    if "keys" not in options:
        if issuer:
            raise OptionError("issuer: it applies only to keys; set keys, or the issuer of each item of certify")
        return rest
    if lists := [name for name in _options.KEYS_OF.values() if name in rest]:
        raise OptionError(f"keys: it replaces {', '.join(lists)}; use one or the other")
    notifies = validation.read(_options.DECLARED_KEYS, {"notifies": rest.get("notifies") or False})[0]["notifies"]
    for module, name in _options.KEYS_OF.items():
        if module != "key_archive" or rest.get("recovery_groups"):
            rest[name] = select(keys, module, issuer, notifies, warn)
    return rest


def select(keys: list[dict], module: str, issuer: object, notifies: bool, warn: Warn) -> list[dict]:
    """The items that concern a module, each with only the options that it takes.

    Args:
        issuer: of the keys that name none (issuers.py). A key with one has a certificate.
        notifies: all keys concern key_services.

    Raises:
        OptionError: an item is no dictionary, or has a mistake.
    """
    try:
        typed.require_keys(keys)
        if module == "key_certificate":  # its other options come from the issuer, and are no members of an item
            return issuers.list_certificates(map(typed.read_listed_key, keys), issuer)
        is_all = notifies or module != "key_services"
        items = _read_items([item for item in _check_items(keys) if is_all or _SERVED.intersection(item)])
        concerned = (item for item in items if _concerns(item, module, warn))
        merged = (_MERGED.get(module, dict)(_add_certificate(item, issuer, module)) for item in concerned)
        names = _list_options(module)
        return [{name: value for name, value in item.items() if name in names} for item in merged]
    except OptionError as error:
        raise OptionError(f"keyops_keys: {error}") from None


def _check_items(keys: list[dict]) -> list[dict]:
    known = {"archive", "request", "issuer"}.union(*map(_list_options, _MODULES)) - _OF_ISSUER
    for item in keys:
        if not isinstance(item.get("request", {}), Mapping):
            raise OptionError(f"{item.get('key')}: request: must be a dictionary of options")
        _check_names(item, item, known, "")
        _check_names(item, item.get("request", {}), _list_options("csr"), "request: ")
    return keys


def _check_names(item: Mapping, options: Mapping, known: set[str], place: str) -> None:
    """A mistyped name would be left out, and the key or its certificate lack what it says."""
    unknown = sorted(show_name(name) for name in options.keys() - known)
    if unknown:
        meant = suggest(unknown[0], known) or f"; supported options: {', '.join(sorted(known))}"
        raise OptionError(f"{item.get('key')}: {place}unsupported option {', '.join(unknown)}{meant}")


def _read_items(keys: list[dict]) -> Iterator[dict]:
    for item in keys:
        try:
            yield typed.read_listed_key(item)
        except OptionError as error:
            raise OptionError(f"{item.get('key')}: {error}") from error


def _add_certificate(item: Mapping, default: object, module: str) -> Mapping:
    issuer = issuers.issuer_of(item, default)
    if issuer is None:
        return item
    identity = issuers.describe_for_rotation(issuer) if module == "key_rotation" else {}
    return {**item, "certificate": issuers.certificate_of(item), **identity}


def _choose_for_csr(item: Mapping) -> dict:
    if not item["request"].get("path"):
        raise OptionError(f"{item.get('key')}: request: path is missing; set it to the path of the CSR file")
    return {**_leave_out(item, _FILE), **item["request"]}


def _choose_for_private_key(item: Mapping) -> dict:
    """On a token, a nonsigning key is made for its archive, and together with its certificate request.

    The CSR of a key that may be destroyed is evidence of its usage.
    """
    options = _leave_out(item, {"archive", "request"})
    may_destroy = item.get("state") == "absent" or item.get("regenerate", "fail") not in ("never", "fail")
    if may_destroy and item.get("request", {}).get("path"):
        options["certificates"] = [*item.get("certificates", ()), item["request"]["path"]]
    if not is_token(str(item.get("key", ""))) or item.get("usage") not in NONSIGNING:
        return options
    if "archive" in item:
        options["archive"] = item["archive"]
    if "request" in item:
        known = _options.REQUESTED
        options["request"] = {name: value for name, value in item["request"].items() if name in known}
    return options


def _choose_for_key_rotation(item: Mapping) -> dict:
    """The path of the request, and whether its key is archived, stand for what the other modules get of both."""
    options = {**_leave_out(item, {"request"}), "archive": item.get("archive") != "never"}
    return {**options, "request": item["request"]["path"]} if "path" in item.get("request", {}) else options


_MERGED = {"csr": _choose_for_csr, "private_key": _choose_for_private_key, "key_rotation": _choose_for_key_rotation}


def _leave_out(item: Mapping, names: set[str]) -> dict:
    return {name: value for name, value in item.items() if name not in names}


def _list_options(module: str) -> set[str]:
    return set(_MODULES[module]["keys"]["options"]) - _NOT_LISTED


def _concerns(item: dict, module: str, warn: Warn) -> bool:
    if item.get("state", "present") == "absent":
        return module == "private_key"
    if module == "key_archive":
        _require_usage(item, warn)
        return typed.is_archived(item)
    if module == "key_rotation":  # which finds a key on a token by its label alone
        return not is_token(str(item.get("key", ""))) or "id=" not in str(item["key"]).partition("?")[0]
    return module != "csr" or "request" in item


def _require_usage(item: Mapping, warn: Warn) -> None:
    """Nothing is left out of the archive without a word because nobody has said what it is for."""
    if item.get("usage") or item.get("archive") == "never":
        return
    problem = f"{item.get('key')}: usage is {'empty' if 'usage' in item else 'missing'}"
    if "usage" in item:
        raise OptionError(f"{problem}; give one of {', '.join(_options.USAGES)}")
    warn(f"keyops_keys: {problem}, so the key is not archived; set its usage, or archive: false")
