# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""key_options: the part of a list like keyops_keys that one module takes."""

from __future__ import annotations

DOCUMENTATION = r"""
name: key_options
short_description: Select the items and options for one module from a list like keyops_keys
version_added: 1.0.0
description:
  - Returns the items of the list that apply to a module, each with only the options that the module accepts.
  - V(key_archive) selects the nonsigning keys whose C(archive) is not false. V(csr) selects the keys that have a
    C(request). V(key_rotation), which also serves M(keyops.lifecycle.key_rotation_info), selects the keys in files.
  - V(key_certificate) selects the keys that have a C(request) and an issuer. These items contain the issuer's
    credentials.
author: keyops.lifecycle maintainers (@keyops)
positional: module, issuer, notifies
options:
  _input:
    description: The list of keys.
    type: list
    elements: dict
    required: true
  module:
    description: Name of the module.
    type: str
    choices:
      [private_key, private_key_info, key_archive, csr, key_certificate, key_recovery, recovery_request, key_rotation,
       key_services, lost_key_info]
    required: true
  issuer:
    description: >-
      The default issuer, like C(keyops_issuer) of the role C(certify). A key with an issuer has a certificate, even if
      its item does not specify the path.
    type: dict
  notifies:
    description: For V(key_services), return all keys, and not only those that name services or copies.
    type: bool
    default: false
"""

EXAMPLES = r"""
- name: Generate the keys
  keyops.lifecycle.private_key:
    keys: "{{ keyops_keys | keyops.lifecycle.key_options('private_key') }}"
"""

RETURN = r"""
_value:
  description: The list for the module's option C(keys).
  type: list
  elements: dict
"""

from collections.abc import Mapping

from ansible.errors import AnsibleFilterError
from ansible.utils.display import Display

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.reference import is_token
from ansible_collections.keyops.lifecycle.plugins.module_utils._masking import show_name
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import typed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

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
#: What a list of a host's keys does not say: it is known when the key is.
_NOT_LISTED = {"key_id"}
#: Comes from the issuer. In an item it would be a misplaced ``issuer: {acme: ...}``.
_OF_ISSUER = {"acme"}
#: Of the key's own file: a request that everybody may read has others.
_FILE = {"mode", "owner", "group"}
_SERVED = {"leaf", "chain", "fullchain", "reload", "restart"}


def key_options(keys: list[dict], module: str, issuer: object = None, notifies: bool = False) -> list[dict]:
    """The items of ``keys`` that concern a module, each with only the options that it takes.

    Args:
        issuer: of the keys that name none (plugin_utils/_certificates/issuers.py). A key with one has a certificate.

    Raises:
        AnsibleFilterError: for another module, items that are no dictionaries, or members that no module takes.
    """
    if module not in (names := [*_MODULES, "key_certificate"]):
        raise AnsibleFilterError(f"key_options: module must be one of {', '.join(names)}, not {module!r}")
    try:
        typed.require_keys(keys)
        if module == "key_certificate":  # its other options come from the issuer, and are no members of an item
            return issuers.list_certificates(map(typed.read_listed_key, keys), issuer)
    except OptionError as error:
        raise AnsibleFilterError(f"keyops_keys: {error}") from None
    known = {"archive", "request", "issuer"}.union(*(_list_options(name) for name in _MODULES)) - _OF_ISSUER
    picked = []
    for item in keys:
        if not isinstance(item.get("request", {}), Mapping):
            raise AnsibleFilterError(f"keyops_keys: {item.get('key')}: request: must be a dictionary of options")
        _check_names(item, known, f"keyops_keys: {item.get('key')}")
        _check_names(item.get("request", {}), _list_options("csr"), f"keyops_keys: {item.get('key')}: request")
        read = _read(item)
        if _concerns(read, module) and (module != "key_services" or notifies or _SERVED.intersection(item)):
            merged = _MERGED.get(module, dict)(_add_certificate(read, issuer, module))
            picked.append({name: value for name, value in merged.items() if name in _list_options(module)})
    return picked


def _check_names(options: Mapping, known: set[str], place: str) -> None:
    """A mistyped name would be left out, and the key or its certificate lack what it says."""
    unknown = sorted(show_name(name) for name in options if name not in known)
    if unknown:
        meant = suggest(unknown[0], known) or f"; supported options: {', '.join(sorted(known))}"
        raise AnsibleFilterError(f"{place}: unsupported option {', '.join(unknown)}{meant}")


def _read(item: Mapping) -> dict:
    try:
        return typed.read_listed_key(item)
    except OptionError as error:
        raise AnsibleFilterError(f"keyops_keys: {item.get('key')}: {error}") from error


def _add_certificate(item: Mapping, default: object, module: str) -> Mapping:
    try:
        issuer = issuers.issuer_of(item, default)
        if issuer is None:
            return item
        identity = issuers.describe_for_rotation(issuer) if module == "key_rotation" else {}
        return {**item, "certificate": issuers.certificate_of(item), **identity}
    except OptionError as error:
        raise AnsibleFilterError(f"keyops_keys: {error}") from error


def _choose_for_csr(item: Mapping) -> dict:
    if not item["request"].get("path"):
        raise AnsibleFilterError(
            f"keyops_keys: {item.get('key')}: request: path is missing; set it to the path of the CSR file"
        )
    return {**_leave_out(item, _FILE), **item["request"]}


def _choose_for_private_key(item: Mapping) -> dict:
    """On a token, a nonsigning key is made for its archive, and together with its certificate request."""
    options = _leave_out(item, {"archive", "request"})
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


def _concerns(item: dict, module: str) -> bool:
    if item.get("state", "present") == "absent":
        return module == "private_key"
    if module == "key_archive":
        _require_usage(item)
        return typed.is_archived(item)
    if module == "key_rotation":  # which finds a key on a token by its label alone
        return not is_token(str(item.get("key", ""))) or "id=" not in str(item["key"]).partition("?")[0]
    return module != "csr" or "request" in item


def _require_usage(item: Mapping) -> None:
    """Nothing is left out of the archive without a word because nobody has said what it is for."""
    if item.get("usage") or item.get("archive") == "never":
        return
    problem = f"keyops_keys: {item.get('key')}: usage is {'empty' if 'usage' in item else 'missing'}"
    if "usage" in item:
        raise AnsibleFilterError(f"{problem}; give one of {', '.join(_options.USAGES)}")
    Display().warning(f"{problem}, so the key is not archived; set its usage, or archive: false")


class FilterModule:
    """The filters of this file."""

    def filters(self) -> dict:
        """Name to function."""
        return {"key_options": key_options}
