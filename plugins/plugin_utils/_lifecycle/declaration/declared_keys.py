# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate declarations, and convert them into the option ``keys`` of each module.

_items/key_schema.py declares the options of an item and their consumers. Any other option is refused, because a
misspelt one would otherwise be dropped silently.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from ....module_utils._base import messages, option_specs, remedies
from ....module_utils._base.algorithms import NONSIGNING, SIGNING
from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import key_file_formats
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.masking import format_option_name
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.keys import key_patterns
from ....module_utils._protocol.common import ArgumentSpec
from ....module_utils._stores.age import item_options as age_options
from ..._certificates import issuers
from ..._certificates.issuer_kinds import registry
from ..._items import declarations, key_schema, refused_items, typed, typed_values
from ..._items.declarations import MISTAKE, Declaration
from . import option_hints

#: An item of a module's option ``keys``, before that module validates it.
ModuleItem = dict[str, Any]

#: The argument spec that contains the option ``keys`` of each module.
_MODULES: dict[str, ArgumentSpec] = {
    "private_key": option_specs.NEW_KEYS,
    "key_archive": option_specs.ARCHIVED_KEYS,
    "csr": option_specs.CSR_KEYS,
    "key_recovery": option_specs.RECOVERED_KEYS,
    "private_key_info": option_specs.INSPECTED_KEYS,
    "recovery_request": option_specs.RECOVERY_REQUEST_KEYS,
    "key_rotation": option_specs.ROTATED_KEYS,
    "key_services": option_specs.SERVED_KEYS,
    "lost_key_info": option_specs.LOST_KEY_INFO_KEYS,
}
MODULES = (*_MODULES, "key_certificate")
#: An item with one of these options has a service to reload or a file to maintain.
_SERVICE_OPTIONS = {"leaf", "chain", "fullchain", "ca_file", "crl_file", "reload", "restart", "verify"}
#: The options of an item with ``match``. The last seven also apply to a recovered key.
_PATTERN_OPTIONS = {
    *("key", "match", "usage", "accept_declared_usage", "certificates", "key_owner", "former_owner"),
    *("passphrase", "owner", "group", "mode", "format", "alias", "profile"),
}
#: The modules that a recovery runs with the items of all keys.
_RECOVERY_MODULES = ("lost_key_info", "key_recovery", "key_services")
#: The maximum number of items whose mistakes one message names.
_MAX_REPORTED_ITEMS = 10


def read(keys: Sequence[Any]) -> list[Declaration]:
    """Return the declarations in ``keyops_keys``. Raise OptionError unless that is a list of dictionaries."""
    with _name_variable_in_errors():
        return declarations.read(keys)


def select(keys: Sequence[Declaration], module: str, issuer: object, notifies: bool) -> list[ModuleItem]:
    """Convert the user's list of keys (the variable ``keyops_keys``) into the option ``keys`` of one Ansible module.

    Only the keys that apply to the module are returned, each with only the options that the module accepts.

    Args:
        issuer: The default certificate issuer (issuers.py). A key with an issuer has a certificate.
        notifies: Whether the module key_services, which reloads services when keys change, gets all keys, and not only
            those that name services or files.

    Raises:
        OptionError: An item is invalid.
    """
    with _name_variable_in_errors():
        if module == "key_certificate":
            require_valid(keys)
            for item in keys:
                require_accepted(item)
            return issuers.list_certificate_items(keys, issuer)
        try:
            return _select_items(keys, module, issuer, notifies)
        except OptionError as error:
            raise _add_other_mistakes(error, keys) from None


def require_valid(keys: Sequence[Declaration]) -> None:
    """Raise OptionError if an item is invalid. The message names each invalid item, as that of ``select`` does.

    An unknown option alone is accepted, because the role rotate adds options that users cannot declare.
    """
    try:
        for item in keys:
            _check_values(item)
    except OptionError as error:
        raise _add_other_mistakes(error, keys) from None


@contextmanager
def _name_variable_in_errors() -> Iterator[None]:
    try:
        yield
    except OptionError as error:
        if str(error).startswith("keyops_keys"):  # the error names one of the lists
            raise
        raise OptionError(f"keyops_keys: {error.cause}", error.remedy) from None


def _add_other_mistakes(first: OptionError, keys: Sequence[Declaration]) -> OptionError:
    """Return the error together with the first mistake of each item, so that one run shows what to correct."""
    found = {}
    for item in keys:
        try:
            check_option_names(item.written)
            _check_values(item)
        except OptionError as error:
            found[str(error)] = error.remedy
    if str(first) not in found:
        found = {str(first): first.remedy, **found}
    mistakes = list(found)[:_MAX_REPORTED_ITEMS]
    steps = remedies.list_steps(found[mistake] for mistake in mistakes)
    return OptionError(join_first(list(found), _MAX_REPORTED_ITEMS, "; "), Remedy(steps=tuple(steps)))


def _select_items(keys: Sequence[Declaration], module: str, issuer: object, notifies: bool) -> list[ModuleItem]:
    """Check the option names of the user's keys, and return the keys that apply to a module, in its format.

    Args:
        issuer: The default certificate issuer.
        notifies: Whether the module key_services, which reloads services when keys change, gets all keys, and not only
            those that name services or files.
    """
    for item in keys:
        check_option_names(item.written)
    if module == "key_services" and not notifies:
        keys = [item for item in keys if _has_service_options(item)]

    consumed = key_schema.list_consumed_options(module)
    selected = []
    for item in keys:
        _check_values(item)
        if module in ("private_key", "csr"):
            require_accepted(item)
        if _applies_to_module(item, module):
            options = _build_module_item(item, module, consumed, issuer)
            selected.append(_quote_names(options) if module in _RECOVERY_MODULES else options)
    return selected


def _has_service_options(item: Declaration) -> bool:
    """Return whether an item has a service or a file to maintain. ``verify: false`` names neither."""
    options = _SERVICE_OPTIONS - {"verify"} if item.declines_checks else _SERVICE_OPTIONS
    return not options.isdisjoint(item.written)


def _quote_names(options: ModuleItem) -> ModuleItem:
    """Return an item with its unquoted names as text. A module would refuse its whole list, and recover no key."""
    reasons = refused_items.explain_unquoted_names(options)
    if not reasons:
        return options
    key = str(options["key"])
    messages.report(Message("unquoted-name-in-recovery", f"keyops_keys: {key}: {reasons}", place=key))
    unquoted = [name for name in refused_items.NAMES_OF_KEY if isinstance(options.get(name), (int, float))]
    return {**options, **{name: str(options[name]) for name in unquoted}}


def check_option_names(item: Mapping[str, Any]) -> None:
    """Raise OptionError if an item lacks ``key``, or if it or its ``request`` or ``verify`` has an unknown option."""
    if MISTAKE in item:
        raise OptionError(f"{item.get('key') or 'an item'}: {item[MISTAKE]}")
    request = item.get("request", {})
    if not isinstance(request, Mapping):
        raise OptionError(f"{item.get('key')}: request: must be a dictionary of options")
    _refuse_unknown_options(item, set(item), set(key_schema.OPTIONS), "")
    if _has_path_for_key(item):
        raise OptionError(f"{item['path']}: key is missing; {option_hints.PATH_HINT}")
    if not item.get("key"):
        raise OptionError("an item has no option key; set it to the path of the key file, or to a PKCS#11 URI")
    _refuse_unknown_options(item, set(request), get_suboptions("csr").keys() - {"former_path"}, "request: ")
    verify = item.get("verify")
    if isinstance(verify, Mapping):
        _refuse_unknown_options(item, set(verify), set(get_suboptions("key_services")["verify"]["options"]), "verify: ")


def _refuse_unknown_options(item: Mapping[str, Any], names: set[str], known: set[str], prefix: str) -> None:
    """Raise OptionError if any of a key's option names is not in ``known``; ``prefix`` names the parent option."""
    unknown = sorted(format_option_name(name) for name in names - known)
    if unknown:
        if unknown[0] in key_schema.OPTIONS:
            raise OptionError(
                f"{item.get('key')}: {prefix}unsupported option {', '.join(unknown)}; {unknown[0]} is an option of the "
                f"key itself, so move it out of {prefix.removesuffix(': ')}"
            )
        hint = option_hints.explain(unknown, known, has_key="key" in item)
        if _has_path_for_key(item):
            hint += f"; {option_hints.PATH_HINT}"
        label = item.get("key") or item.get("path") or "an item without key"
        raise OptionError(f"{label}: {prefix}unsupported option {', '.join(unknown)}{hint}")


def _has_path_for_key(item: Mapping[str, Any]) -> bool:
    """Return whether an item names its key file as community.crypto does. Here, ``path`` is that of a CSR."""
    return "path" in item and "key" not in item


def require_accepted(item: Declaration) -> None:
    """Raise OptionError for an item that would give a key or certificate other than was meant."""
    if reasons := refused_items.explain(item):
        raise OptionError(f"{item.key}: {reasons}")


def get_suboptions(module: str) -> ArgumentSpec:
    """Return the argument spec for one item of a module's option ``keys``."""
    return _MODULES[module]["keys"]["options"]


def _check_values(item: Declaration) -> None:
    """Raise an OptionError that names the key if an item cannot be parsed, or does not suit an age identity."""
    try:
        item.require_parsed()
        age_options.check(item.options)
        _check_pattern(item)
        key_file_formats.check_declared(item.options)
        _check_old_passphrase(item)
    except OptionError as error:
        raise OptionError(f"{item.key}: {error.cause}", error.remedy) from error


def _check_old_passphrase(item: Declaration) -> None:
    if item.has_old_passphrase and item.location.capabilities.unlocked_by != "passphrase":
        raise OptionError("old_passphrase: applies only to a key file; for a token, set old_pin in keyops_tokens")


def _check_pattern(item: Declaration) -> None:
    """Raise OptionError if an item with ``match`` is invalid, or has an option that would change its keys."""
    if item.pattern is None or item.is_unmanaged:
        return
    inapplicable = sorted(item.written.keys() - _PATTERN_OPTIONS)
    if inapplicable:
        raise OptionError(
            f"{', '.join(inapplicable)}: the keys that match selects are only archived and audited; remove that, or "
            "give such a key an item of its own"
        )
    is_vouched_for = typed.is_true(item.options.get("accept_declared_usage"))
    key_patterns.check({**item.options, "accept_declared_usage": is_vouched_for})


def _applies_to_module(item: Declaration, module: str) -> bool:
    """Return whether a key from the user's list is passed to this Ansible module.

    For example, the module csr gets only keys with CSR settings, and only private_key gets keys that are to be absent.
    """
    if item.is_unmanaged:
        return False
    if item.pattern:
        return module in key_schema.OPTIONS["match"].consumers
    if item.is_absent:
        return module == "private_key"
    if module == "key_archive":
        return item.is_archived or _lacks_usage(item)
    if module == "csr":
        return item.has_request
    return True


def _lacks_usage(item: Declaration) -> bool:
    """Return whether an item leaves open whether its key needs an archive. Raise OptionError if its usage is empty.

    Such an item is passed to key_archive, because its key would otherwise be left out of the archive silently.
    """
    if item.usage or item.declines_archive:
        return False
    if "usage" in item.options:
        raise OptionError(f"{item.key}: usage is empty; give one of {', '.join(option_specs.USAGES)}")
    return True


def _build_module_item(item: Declaration, module: str, consumed: set[str], default_issuer: object) -> ModuleItem:
    """Convert a key from the user's list into an item of one module's option ``keys``.

    Args:
        consumed: The names of the options that the module takes.
        default_issuer: The certificate issuer for a key that names none.
    """
    issuer = issuers.get_issuer(item, default_issuer)
    declared = item.options.copy()
    if issuer is not None:
        declared["certificate"] = item.choose_certificate_path()

    options = {name: value for name, value in declared.items() if name in consumed}
    # These three have another form in each module, or only select the item.
    for name in ("archive", "issuer", "request"):
        options.pop(name, None)
    if module == "private_key_info" and key_file_formats.read(options) in key_file_formats.FOR_MATCHES:
        del options["format"]  # it recognizes these by their content

    if module == "csr":
        options.update(_derive_csr_options(item, issuer))
    elif module == "private_key":
        options.update(_derive_generation_options(item))
        if item.usage == "certificate_signing" and "place" not in item.options:  # a successor has certified nothing yet
            options["certificate_authority"] = True
    elif module == "key_services":
        if "path" in item.request:
            options["request"] = item.request["path"]
        if item.declines_checks:
            del options["verify"]
        elif item.is_searched:
            options["search"] = True
    elif module == "key_rotation":
        options.update(_derive_rotation_options(item))
        if issuer is not None:
            options.update(registry.load(issuer).describe_for_rotation())
        if issuer is not None and not item.has_own_issuer:
            options["keep_ca"] = True
    return options


def _derive_csr_options(item: Declaration, issuer: Mapping[str, Any] | None) -> ModuleItem:
    """Return a key's CSR settings (its option ``request``); raise OptionError if they lack names or a path."""
    if item.has_purpose and not item.request.get("subject") and not item.request.get("subject_alt_name"):
        raise OptionError(
            f"{item.key}: names: it is missing or empty; list the names for the certificate, or set request.subject"
        )
    if not item.request.get("path"):
        raise OptionError(f"{item.key}: request: path is missing; set it, or the key's option certificate")
    request = issuers.adapt_request(item, issuer)
    if former_path := item.former_csr_path:
        request["former_path"] = former_path
    if item.declines_archive and item.usage not in SIGNING:
        request.setdefault("require_receipt", False)
    return request


def _derive_generation_options(item: Declaration) -> ModuleItem:
    """Return the key generation options (module private_key) that follow from a key's CSR and archiving settings."""
    options: ModuleItem = {}
    request = item.request

    # The CSR of a key that may be destroyed is evidence of its usage.
    may_destroy = item.is_absent or item.options.get("regenerate", "fail") not in ("never", "fail")
    if may_destroy and request.get("path"):
        certificates = typed_values.read_list({}, item.options.get("certificates") or [], "certificates")
        options["certificates"] = [*certificates, request["path"]]

    # Such a store decides at generation whether a nonsigning key can be archived, and signs the key's CSR only then.
    if item.location.capabilities.enforces_key_attributes and item.usage in NONSIGNING:
        if "archive" in item.options:
            options["archive"] = item.options["archive"]
        if item.has_request:
            options["request"] = {name: value for name, value in request.items() if name in option_specs.CSR_CONTENT}
    return options


def _derive_rotation_options(item: Declaration) -> ModuleItem:
    """Return the options for the module key_rotation whose form or default differs in ``keyops_keys``."""
    options: ModuleItem = {"archive": not item.declines_archive}
    if item.options.get("destroy_unarchived") and not item.options.get("old_keys"):
        # It may have been set for state: absent or regenerate, which is no consent to the loss of old keys.
        options["old_keys"] = "auto"
    if "path" in item.request:
        options["request"] = item.request["path"]
    return options
