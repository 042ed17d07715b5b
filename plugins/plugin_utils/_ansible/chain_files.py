# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the files that the inventory names for a host, and that may have the issuers of its certificates.

Of an issuer, only the CA's certificate and host are evaluated, so a run needs none of its secrets.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from .._items import declarations, short_form
from .._items.declarations import Declaration
from . import role_keys
from .variable_scope import VariableScope

_ISSUER = "keyops_issuer"


@dataclass(frozen=True)
class ChainFiles:
    """The paths of certificate files, which need not exist."""

    on_controller: list[str] = field(default_factory=list)
    on_host: list[str] = field(default_factory=list)


def find(templar: Any, variables: Mapping[str, object], host: str) -> ChainFiles:
    """Return the certificates of the host's issuers and of its keys. Raise OptionError if a variable is invalid."""
    files = ChainFiles()
    if role_keys.VARIABLE not in variables:
        return files
    scope = VariableScope(templar, variables)
    items = declarations.read_leniently(scope.read(role_keys.VARIABLE))

    for issuer in [scope.read(_ISSUER), *(item.choose_issuer(None) for item in items)]:
        ca = _read_ca(scope, issuer)
        if ca.get("certificate") and "host" not in ca:
            files.on_controller.append(str(ca["certificate"]))
        elif ca.get("certificate") and ca["host"] == host:
            files.on_host.append(str(ca["certificate"]))
    for item in items:
        item.require_parsed()
        files.on_host.extend(_list_paths(item))
    return files


def _read_ca(scope: VariableScope, issuer: object) -> dict[str, object]:
    """Return ``certificate`` and ``host`` of an issuer of the kind authority; of any other, nothing."""
    if not isinstance(issuer, Mapping):
        return {}
    settings = scope.expand(issuer.get("authority"), "issuer.authority")
    if not isinstance(settings, Mapping):
        return {}
    public = {name: settings[name] for name in ("certificate", "host") if name in settings}
    return scope.evaluate(public, "issuer.authority")


def _list_paths(item: Declaration) -> list[str]:
    """Return the paths of an item's files that may have a chain."""
    named = (item.options.get("chain"), item.options.get("fullchain"), item.certificate)
    paths = [str(path) for path in named if path]
    if not item.certificate and item.request.get("path"):
        paths.append(short_form.derive_certificate_path(str(item.request["path"]), None))
    return paths
