# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine the issuer of each declared key, and group the keys by issuer.

An item has its own ``issuer`` or that of its host; ``issuer: false`` means none. issuer_kinds/ has all that depends on
the kind of an issuer.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, TypedDict

from ...module_utils._base.errors import OptionError
from ...module_utils._base.option_specs import SELF_SIGNED, SIGNING_CSR_CONTENT
from .._items.declarations import Declaration
from .issuer_kinds import registry

#: When a certificate is renewed if its key's store may refuse a rotation, as some tokens do.
_RENEW_DAYS = 30
#: The suboptions of an item's ``request`` that key_certificate consumes.
_CSR_OPTIONS = ("path", *SIGNING_CSR_CONTENT)


class IssuerGroup(TypedDict):
    """One issuer and the keys that it certifies. The modules validate the values later."""

    kind: str
    settings: Any
    #: The option ``keys`` of key_certificate, without defaults.
    certificates: list[dict[str, Any]]


def check_default(default: object) -> None:
    """Raise OptionError if ``keyops_issuer`` has a wrong type. A blank is one, as after a lookup that found nothing."""
    if not (default is None or default is False or default == SELF_SIGNED or isinstance(default, Mapping)):
        raise OptionError(
            f"keyops_issuer: it must be a dictionary with one of {', '.join(registry.KINDS)}, or just {SELF_SIGNED}"
        )


def get_issuer(item: Declaration, default: object) -> dict[str, Any] | None:
    """Return the settings of the CA that certifies a key: the key's own option ``issuer``, or else ``default``.

    ``item`` is the key's entry in the inventory. Return None if the key gets no certificate: it has no issuer or no
    CSR, or is to be removed or left unmanaged.

    Raises:
        OptionError: The issuer is invalid, or the key has its own issuer but no CSR.
    """
    check_default(default)
    declared = item.choose_issuer(default)
    if item.is_absent or item.is_unmanaged or not declared:
        return None
    if not isinstance(item.options.get("request", {}), Mapping):
        raise OptionError(f"{item.key}: request: must be a dictionary of options")
    if "path" not in item.request:
        if "issuer" in item.options:
            raise OptionError(f"issuer: {item.key} has no request.path, so there is no CSR to sign")
        return None

    issuer = validate_issuer(declared, item.key)
    csr_options = {**item.options, **item.request}
    if csr_options.get("challenge_password") and not registry.load(issuer).replies_in_files:
        raise OptionError(f"challenge_password: for {item.key}: only an issuer with tasks can use one; omit it")
    return issuer


def adapt_request(item: Declaration, issuer: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return an item's option ``request``, in which a subject from ``names`` is one that the issuer accepts."""
    has_names = item.has_purpose and item.options.get("names") and not (item.has_unknown_names or item.mistake)
    if not (has_names and issuer) or registry.load(issuer).accepts_address_as_common_name:
        return dict(item.request)
    # Not at the top: loading X.509 support takes about 50 ms.
    from .._items import purpose_names

    names = purpose_names.read(item.options["names"], item.options["purpose"][0])
    return purpose_names.omit_address_from_subject(item.request, names)


def validate_issuer(option: object, key: str) -> dict[str, Any]:
    """Return a copy of the option ``issuer``, or raise an OptionError that names ``key``, the key to certify."""
    issuer = registry.load(option, key)
    issuer.validate(key)
    return {issuer.kind: issuer.settings}


def group_by_issuer(keys: Iterable[Declaration], default: object) -> list[IssuerGroup]:
    """Group the inventory's keys by their CA, and convert each to an entry of key_certificate's option ``keys``.

    Keys that get no certificate are skipped.

    Args:
        default: The option ``issuer`` for the keys that do not have their own.

    Raises:
        OptionError: An issuer is invalid or has no CSR to sign, or a certificate would get the path of its key.
    """
    groups: list[IssuerGroup] = []
    for key in keys:
        issuer = get_issuer(key, default)
        if issuer is not None:
            group = _find_or_add_group(groups, issuer)
            group["certificates"].append(_build_certificate_item(key, issuer))

    for group in groups:
        group_issuer = registry.load({group["kind"]: group["settings"]})
        issuer_id = group_issuer.identify()
        terms = group_issuer.list_terms()
        for item in group["certificates"]:
            item["issuer_id"] = issuer_id
            if terms:
                item["terms"] = terms
            if group_issuer.get_days():
                item["days"] = group_issuer.get_days()
    return groups


def _find_or_add_group(groups: list[IssuerGroup], issuer: Mapping[str, Any]) -> IssuerGroup:
    """Return the group of keys that this issuer certifies, and append an empty one if there is none yet."""
    ((kind, settings),) = issuer.items()
    for group in groups:
        if group["kind"] == kind and group["settings"] == settings:
            return group
    group = IssuerGroup(kind=kind, settings=settings, certificates=[])
    groups.append(group)
    return group


def _build_certificate_item(key: Declaration, issuer: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a key's inventory entry to the options with which the module key_certificate gets its certificate.

    They are the key's location, purpose and passphrase or PIN, the certificate's path, and the CSR and renewal options,
    but not the CA's settings.
    """
    csr_options = {name: value for name, value in adapt_request(key, issuer).items() if name in _CSR_OPTIONS}
    item: dict[str, Any] = {"key": key.options.get("key"), "certificate": key.choose_certificate_path(), **csr_options}
    if key.usage:
        item["usage"] = key.usage
    if key.has_purpose:
        item["replace_placeholder"] = True
    if not key.has_own_issuer:
        item["keep_ca"] = True
    if key.options.get("rotation_dir"):
        item["rotation_dir"] = key.options["rotation_dir"]
    if key.location.capabilities.may_refuse_rotation:
        item["renew_days"] = _RENEW_DAYS

    # The role rotate adds these members. Users cannot declare them, so they are not in DeclaredKey.
    members: Mapping[str, object] = key.options
    for name in ("renew", "replaces", "urgent"):
        if members.get(name):
            item[name] = members[name]

    if key.options.get("certificate_on_token"):
        item["certificate_on_token"] = key.options["certificate_on_token"]
    for name in ("passphrase", "pin"):
        if members.get(name):
            item[name] = members[name]
    return item


def list_certificate_items(keys: Iterable[Declaration], default: object) -> list[dict[str, Any]]:
    """Convert the inventory's keys to key_certificate's option ``keys``, with passphrases and grouped by CA.

    ``default`` is the option ``issuer`` for keys without their own. Keys that get no certificate are skipped.
    """
    items = []
    for group in group_by_issuer(keys, default):
        for item in group["certificates"]:
            items.append({**item, "issuer": {group["kind"]: group["settings"]}})
    return items
