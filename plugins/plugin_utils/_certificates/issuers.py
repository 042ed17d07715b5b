# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Who certifies the keys of a list like ``keyops_keys``, and where their certificates are.

An issuer is a dictionary with one member, which says its kind: ``acme``, ``pki``, ``authority`` or ``tasks``. An item
has its own ``issuer``, or that of its host; ``issuer: false`` means none. No message quotes an issuer: a passphrase may
be in it.
"""

from __future__ import annotations

import json
import os
from collections.abc import Collection, Iterable, Mapping
from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.reference import is_token
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import ACME, REQUESTED_BY_SIGNER
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading

_REVOCATION = ("records", "crl_days", "crl_url", "ca_issuers_url", "ocsp_url")
#: By kind, the members that must be there, and those that may. What ``tasks`` has is a path.
_MEMBERS: dict[str, tuple[set[str], set[str]]] = {
    "acme": ({"directory", "account_key"}, set(ACME["acme"]["options"]) - {"directory", "account_key"}),
    "pki": ({"role"}, {"mount", "days", "vault"}),
    "authority": ({"key", "certificate"}, {"key_passphrase", "key_pin", "days", "host", "extensions", *_REVOCATION}),
    "tasks": (set(), set()),
}
_SECRETS = ("key_passphrase", "key_pin")
#: Not every token can rotate a key, so certificates of keys on tokens are renewed.
_RENEW_DAYS = 30
#: What ``key_certificate`` takes of ``request`` in an item.
_ASKED = ("path", *REQUESTED_BY_SIGNER)


class IssuerGroup(TypedDict):
    """One issuer and the keys that it certifies. The modules validate the values later."""

    kind: str
    settings: object
    #: The option ``keys`` of key_certificate, without defaults.
    certificates: list[dict[str, Any]]


def issuer_of(item: Mapping[str, Any], default: object) -> dict[str, Any] | None:
    """The issuer of an item; None for a key that nobody here certifies.

    Raises:
        OptionError: there is something else than an issuer, or an issuer and no request.
    """
    if not (default is None or default is False or isinstance(default, Mapping)):
        raise OptionError(f"keyops_issuer: it must be a dictionary with one of {', '.join(_MEMBERS)}")
    if item.get("state", "present") == "absent" or not (item.get("issuer", default) or None):
        return None
    if "path" not in item.get("request", {}):
        if "issuer" in item:
            raise OptionError(f"issuer: {item.get('key')} has no request.path, so there is no CSR to sign")
        return None
    issuer = check(item.get("issuer", default), str(item.get("key")))
    if "tasks" not in issuer and {**item, **item["request"]}.get("challenge_password"):
        raise OptionError(f"challenge_password: for {item.get('key')}: only an issuer with tasks can use one; omit it")
    return issuer


def check(issuer: object, key: str) -> dict[str, Any]:
    """The issuer of this key; raises OptionError unless it has the right members."""
    if not isinstance(issuer, Mapping) or len(issuer) != 1 or next(iter(issuer)) not in _MEMBERS:
        raise OptionError(f"issuer: for {key}: it must have exactly one of {', '.join(_MEMBERS)}")
    kind, settings = next(iter(issuer.items()))
    if kind == "tasks":
        if not isinstance(settings, str) or not settings.startswith("/"):
            raise OptionError(f"issuer.tasks: for {key}: it must be the absolute path of a task file on the controller")
        return dict(issuer)
    needed, possible = _MEMBERS[kind]
    if not isinstance(settings, Mapping) or not needed <= set(settings) <= needed | possible:
        raise OptionError(
            f"issuer.{kind}: for {key}: it needs {', '.join(sorted(needed))}, and may have "
            f"{', '.join(sorted(possible))}"
        )
    if kind == "acme":
        paths = [settings[name] for name in ("webroot", "dns_tasks") if name in settings]
        if len(paths) != 1 or not str(paths[0]).startswith("/"):
            raise OptionError(f"issuer.acme: for {key}: it needs either webroot or dns_tasks, as an absolute path")
    return dict(issuer)


def certificate_of(item: Mapping[str, Any]) -> str:
    """Where the certificate of an item with a request is: ``mail.pem`` beside ``mail.csr`` unless the item says it.

    Raises:
        OptionError: the default is the path of the key.
    """
    path = str(item.get("certificate") or str(item["request"]["path"]).removesuffix(".csr") + ".pem")
    if path == item.get("key") and not item.get("certificate"):
        raise OptionError(f"certificate: {path} is the key itself; specify a different path for its certificate")
    return path


def identify(issuer: Mapping[str, Any]) -> str:
    """What makes it this issuer and no other; empty if that cannot be told.

    A change rotates keys. So credentials, periods and directories on the controller, which differ between checkouts of
    one inventory, are left out.
    """
    ((kind, settings),) = issuer.items()
    if kind == "tasks":
        return f"tasks {os.path.basename(settings)}"
    if kind == "acme":
        return f"acme {settings['directory']}"
    if kind == "pki":
        return f"pki {str(settings.get('mount') or 'pki').strip('/')}/{settings['role']}"
    if "host" in settings:
        return f"authority {settings['host']}:{settings['certificate']}"
    try:
        path = os.path.expanduser(str(settings["certificate"]))
        return (
            f"authority {certificate_reading.parse(safe_files.read_file(path, follow_links=True), path)[0].key_id[:16]}"
        )
    except KeyopsError:  # signed_certificates reports it when there is something to sign
        return ""


def needs_tasks(issuer: Mapping[str, Any]) -> bool:
    """Whether only tasks can reach it: the user's own, or one that is delegated to a CA's host or token."""
    ((kind, settings),) = issuer.items()
    if kind == "authority":
        return "host" in settings or is_token(str(settings["key"]))
    return kind == "tasks" or "dns_tasks" in settings


def list_remarks(issuer: Mapping[str, Any], hosts: Collection[str]) -> list[str]:
    """Warnings about a CA whose host or certificate may be mistyped."""
    settings = issuer.get("authority", {})
    if "host" in settings and hosts and settings["host"] not in (*hosts, "localhost"):
        return [f"issuer.authority.host: {settings['host']} is not a host of the inventory; check its name"]
    if settings and not identify(issuer):
        return [f"issuer.authority.certificate: {settings['certificate']} cannot be read on the controller"]
    return []


def name_batch(issuer: Mapping[str, Any], scope: str) -> str:
    """The same for all CSRs of this scope that one call of a CA can sign; empty for other kinds of issuers."""
    if "authority" not in issuer:
        return ""
    public = {name: str(value) for name, value in issuer["authority"].items() if name not in _SECRETS}
    public["key"] = public["key"].partition("?")[0]  # a PIN may follow
    return canonical.hash_bytes(json.dumps([scope, public], sort_keys=True).encode())


def _pick_days(settings: object) -> dict[str, object]:
    return {"days": settings["days"]} if isinstance(settings, Mapping) and settings.get("days") else {}


def describe_for_rotation(issuer: Mapping[str, Any]) -> dict[str, Any]:
    """What key_rotation takes of an issuer. It goes to the host, so it has no credentials."""
    server = {name: value for name, value in issuer.get("acme", {}).items() if name in ("directory", "ca_cert")}
    return {"issuer_id": identify(issuer), **({"acme": server} if server else {})}


def sort_by_issuer(keys: Iterable[Mapping[str, Any]], default: object, passphrases: bool = False) -> list[IssuerGroup]:
    """One item per issuer: ``kind``, ``settings``, and ``certificates``, which key_certificate takes as ``keys``.

    Raises:
        OptionError: see ``issuer_of`` and ``certificate_of``.
    """
    groups: list[tuple[dict[str, Any], list[dict[str, Any]]]] = []
    for item in keys:
        issuer = issuer_of(item, default)
        if issuer is None:
            continue
        known = next((wanted for other, wanted in groups if other == issuer), None)
        if known is None:
            known = []
            groups.append((issuer, known))
        asked = {name: value for name, value in item["request"].items() if name in _ASKED}
        usage = {"usage": item["usage"]} if item.get("usage") else {}
        renewed = {"renew_days": _RENEW_DAYS} if is_token(str(item.get("key"))) else {}
        more = {
            name: item[name]
            for name in ("renew", "replaces", *(["passphrase"] if passphrases else ()))
            if item.get(name)
        }
        files = {"key": item.get("key"), "certificate": certificate_of(item)}
        known.append({**files, **asked, **usage, **renewed, **more})
    return [
        {"kind": kind, "settings": settings, "certificates": [{**item, **more} for item in wanted]}
        for issuer, wanted in groups
        for kind, settings in issuer.items()
        for more in [{"issuer_id": identify(issuer), **_pick_days(settings)}]
    ]


def list_certificates(keys: Iterable[Mapping[str, Any]], default: object) -> list[dict[str, Any]]:
    """The option ``keys`` of key_certificate, with passphrases and issuers, in the order of ``sort_by_issuer``."""
    groups = sort_by_issuer(keys, default, passphrases=True)
    return [
        {**item, "issuer": {group["kind"]: group["settings"]}} for group in groups for item in group["certificates"]
    ]
