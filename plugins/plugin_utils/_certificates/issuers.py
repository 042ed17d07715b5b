# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine the issuer and the certificate path of each key in a list like ``keyops_keys``.

An issuer is a dictionary with one member, whose name is its kind: ``acme``, ``pki``, ``authority`` or ``tasks``. An
item has its own ``issuer`` or that of its host; ``issuer: false`` means none. No message quotes an issuer, because it
may contain a passphrase.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.reference import is_token
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import ACME, SIGNING_CSR_CONTENT
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.key_schema import DeclaredKey

_REVOCATION_SETTINGS = ("records", "crl_days", "crl_url", "ca_issuers_url", "ocsp_url")
#: By kind, the required and the optional settings. The value of ``tasks`` is a path instead.
_SETTINGS_BY_KIND: dict[str, tuple[set[str], set[str]]] = {
    "acme": ({"directory", "account_key"}, set(ACME["acme"]["options"]) - {"directory", "account_key"}),
    "pki": ({"role"}, {"mount", "days", "vault"}),
    "authority": (
        {"key", "certificate"},
        {"key_passphrase", "key_pin", "days", "host", "extensions", *_REVOCATION_SETTINGS},
    ),
    "tasks": (set(), set()),
}
_SECRET_SETTINGS = ("key_passphrase", "key_pin")
#: Not every token can rotate a key, so certificates of keys on tokens are renewed.
_RENEW_DAYS = 30
#: The suboptions of an item's ``request`` that key_certificate consumes.
_CSR_OPTIONS = ("path", *SIGNING_CSR_CONTENT)


class IssuerGroup(TypedDict):
    """One issuer and the keys that it certifies. The modules validate the values later."""

    kind: str
    settings: object
    #: The option ``keys`` of key_certificate, without defaults.
    certificates: list[dict[str, Any]]


def get_issuer(item: Mapping[str, Any], default: object) -> dict[str, Any] | None:
    """Return the settings of the CA that certifies a key: the key's own option ``issuer``, or else ``default``.

    ``item`` is the key's entry in the inventory. Return None if the key gets no certificate: it has no issuer or no
    CSR, or is to be removed.

    Raises:
        OptionError: The issuer is invalid, or the key has its own issuer but no CSR.
    """
    if not (default is None or default is False or isinstance(default, Mapping)):
        raise OptionError(f"keyops_issuer: it must be a dictionary with one of {', '.join(_SETTINGS_BY_KIND)}")
    declared = item.get("issuer", default)
    if item.get("state", "present") == "absent" or not declared:
        return None
    if "path" not in item.get("request", {}):
        if "issuer" in item:
            raise OptionError(f"issuer: {item.get('key')} has no request.path, so there is no CSR to sign")
        return None

    issuer = validate_issuer(declared, str(item.get("key")))
    if "tasks" in issuer:
        return issuer
    csr_options = {**item, **item["request"]}
    if csr_options.get("challenge_password"):
        raise OptionError(f"challenge_password: for {item.get('key')}: only an issuer with tasks can use one; omit it")
    return issuer


def validate_issuer(issuer: object, key: str) -> dict[str, Any]:
    """Validate the option ``issuer``, which configures a key's CA, and return a copy of it.

    It must have exactly one member, with the settings for that kind of CA: ``acme``, ``pki`` (OpenBao's PKI secrets
    engine), ``authority`` (the user's own CA key) or ``tasks`` (the user's task file). Otherwise raise OptionError,
    naming ``key``, the path or URI of the key to be certified.
    """
    if not isinstance(issuer, Mapping) or len(issuer) != 1 or next(iter(issuer)) not in _SETTINGS_BY_KIND:
        raise OptionError(f"issuer: for {key}: it must have exactly one of {', '.join(_SETTINGS_BY_KIND)}")
    kind, settings = split_issuer(issuer)
    if kind == "tasks":
        if not isinstance(settings, str) or not settings.startswith("/"):
            raise OptionError(f"issuer.tasks: for {key}: it must be the absolute path of a task file on the controller")
        return dict(issuer)

    required, optional = _SETTINGS_BY_KIND[kind]
    if not isinstance(settings, Mapping) or not required <= set(settings) <= required | optional:
        raise OptionError(
            f"issuer.{kind}: for {key}: it needs {', '.join(sorted(required))}, and may have "
            f"{', '.join(sorted(optional))}"
        )
    if kind == "acme":
        paths = [settings[name] for name in ("webroot", "dns_tasks") if name in settings]
        if len(paths) != 1 or not str(paths[0]).startswith("/"):
            raise OptionError(f"issuer.acme: for {key}: it needs either webroot or dns_tasks, as an absolute path")
    return dict(issuer)


def split_issuer(issuer: Mapping[str, Any]) -> tuple[str, Any]:
    """Split the option ``issuer``, such as ``{"acme": {...}}``, into the kind of CA and its settings."""
    ((kind, settings),) = issuer.items()
    return kind, settings


def get_certificate_path(item: Mapping[str, Any]) -> str:
    """Return the path of a key's certificate file, given the key's inventory entry, which must specify a CSR.

    Without the option ``certificate``, it is derived from the CSR's path: ``mail.csr`` gives ``mail.pem``.

    Raises:
        OptionError: The default is the path of the key.
    """
    if item.get("certificate"):
        return str(item["certificate"])
    path = str(item["request"]["path"]).removesuffix(".csr") + ".pem"
    if path == item.get("key"):
        raise OptionError(f"certificate: {path} is the key itself; specify a different path for its certificate")
    return path


def identify(issuer: Mapping[str, Any]) -> str:
    """Return a stable identifier of the CA that the option ``issuer`` configures, such as ``acme <directory URL>``.

    It is empty if the CA's certificate file cannot be read. A changed identifier causes keys to be rotated. It
    therefore omits credentials, validity periods and directories on the controller, which differ between checkouts of
    one inventory.
    """
    kind, settings = split_issuer(issuer)
    if kind == "tasks":
        return f"tasks {os.path.basename(settings)}"
    if kind == "acme":
        return f"acme {settings['directory']}"
    if kind == "pki":
        mount = str(settings.get("mount") or "pki").strip("/")
        return f"pki {mount}/{settings['role']}"
    if "host" in settings:
        return f"authority {settings['host']}:{settings['certificate']}"

    path = os.path.expanduser(str(settings["certificate"]))
    try:
        content = safe_files.read_file(path, follow_links=True)
        ca_certificate = certificate_reading.parse(content, path)[0]
        return f"authority {ca_certificate.key_id[:16]}"
    except KeyopsError:  # signed_certificates reports it when there is something to sign
        return ""


def needs_separate_tasks(issuer: Mapping[str, Any]) -> bool:
    """Return whether using this CA takes separate Ansible tasks, so that the action plugin cannot call it directly.

    That applies to the user's own task files (``tasks``, ``dns_tasks``), and to a CA key on another host or on a token.
    """
    kind, settings = split_issuer(issuer)
    if kind == "authority":
        return "host" in settings or is_token(str(settings["key"]))
    return kind == "tasks" or "dns_tasks" in settings


def compute_batch_id(issuer: Mapping[str, Any], scope: str) -> str:
    """Return a digest of a CA's settings, which is equal for all CSRs that one call of that CA can sign together.

    Return "" unless the issuer is of the kind ``authority``, a CA with its own key file or token.

    Args:
        scope: A host name, or empty if the CSRs of several hosts may be signed together.
    """
    if "authority" not in issuer:
        return ""
    public_settings = {name: str(value) for name, value in issuer["authority"].items() if name not in _SECRET_SETTINGS}
    public_settings["key"] = public_settings["key"].partition("?")[0]  # a PIN may follow
    return canonical.hash_bytes(json.dumps([scope, public_settings], sort_keys=True).encode())


def _get_days_option(settings: object) -> dict[str, object]:
    """Return ``{"days": ...}`` if a CA's settings specify the validity period of certificates, or else ``{}``."""
    if isinstance(settings, Mapping) and settings.get("days"):
        return {"days": settings["days"]}
    return {}


def describe_for_rotation(issuer: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that tell the module key_rotation which CA certifies a key, given that CA's settings.

    ``issuer_id`` is a string that identifies the CA. For an ACME CA, ``acme`` has its directory URL and any TLS trust
    anchor. The options are sent to the managed host, so they contain no credentials.
    """
    acme_settings = issuer.get("acme", {})
    acme_server = {name: value for name, value in acme_settings.items() if name in ("directory", "ca_cert")}
    options: dict[str, Any] = {"issuer_id": identify(issuer)}
    if acme_server:
        options["acme"] = acme_server
    return options


def group_by_issuer(keys: Iterable[DeclaredKey], default: object, passphrases: bool = False) -> list[IssuerGroup]:
    """Group the inventory's keys by their CA, and convert each to an entry of key_certificate's option ``keys``.

    Keys that get no certificate are skipped.

    Args:
        default: The option ``issuer`` for the keys that do not have their own.
        passphrases: Whether the entries include the keys' passphrases.

    Raises:
        OptionError: An issuer is invalid or has no CSR to sign, or a certificate would get the path of its key.
    """
    groups: list[IssuerGroup] = []
    for key in keys:
        issuer = get_issuer(key, default)
        if issuer is not None:
            group = _find_or_add_group(groups, issuer)
            group["certificates"].append(_build_certificate_item(key, passphrases))

    for group in groups:
        issuer_id = identify({group["kind"]: group["settings"]})
        for item in group["certificates"]:
            item["issuer_id"] = issuer_id
            item.update(_get_days_option(group["settings"]))
    return groups


def _find_or_add_group(groups: list[IssuerGroup], issuer: Mapping[str, Any]) -> IssuerGroup:
    """Return the group of keys that this issuer certifies, and append an empty one if there is none yet."""
    kind, settings = split_issuer(issuer)
    for group in groups:
        if group["kind"] == kind and group["settings"] == settings:
            return group
    group = IssuerGroup(kind=kind, settings=settings, certificates=[])
    groups.append(group)
    return group


def _build_certificate_item(key: DeclaredKey, with_passphrase: bool) -> dict[str, Any]:
    """Convert a key's inventory entry to the options with which the module key_certificate gets its certificate.

    They are the key's location and purpose, the certificate's path, and the CSR and renewal options, but not the CA's
    settings. The key's passphrase is included only if ``with_passphrase`` is set.
    """
    csr_options = {name: value for name, value in key["request"].items() if name in _CSR_OPTIONS}
    item: dict[str, Any] = {"key": key.get("key"), "certificate": get_certificate_path(key), **csr_options}
    if key.get("usage"):
        item["usage"] = key["usage"]
    if key.get("rotation_dir"):
        item["rotation_dir"] = key["rotation_dir"]
    if is_token(str(key.get("key"))):
        item["renew_days"] = _RENEW_DAYS

    # The role rotate adds these two members. Users cannot declare them, so they are not in DeclaredKey.
    members: Mapping[str, object] = key
    for name in ("renew", "replaces"):
        if members.get(name):
            item[name] = members[name]

    if with_passphrase and key.get("passphrase"):
        item["passphrase"] = key["passphrase"]
    return item


def list_certificate_items(keys: Iterable[DeclaredKey], default: object) -> list[dict[str, Any]]:
    """Convert the inventory's keys to key_certificate's option ``keys``, with passphrases and grouped by CA.

    ``default`` is the option ``issuer`` for keys without their own. Keys that get no certificate are skipped.
    """
    items = []
    for group in group_by_issuer(keys, default, passphrases=True):
        for item in group["certificates"]:
            items.append({**item, "issuer": {group["kind"]: group["settings"]}})
    return items
