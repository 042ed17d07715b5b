# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the settings of the issuer ``adcs``. No message quotes the URL, which may have a password in it."""

from __future__ import annotations

import importlib.util
import os
import re
from dataclasses import dataclass, field
from typing import TypedDict

from ....module_utils._base.errors import MissingLibrary, OptionError
from ....module_utils._base.remedies import offer
from ....module_utils._protocol.common import ArgumentSpec

OPTIONS: ArgumentSpec = {
    "url": {"type": "str", "required": True},
    "template": {"type": "str", "required": True},
    "username": {"type": "str"},
    "password": {"type": "str", "no_log": True},
    "ca_cert": {"type": "path"},
}

_URL = re.compile(r"https://([A-Za-z0-9_.-]+|\[[0-9A-Fa-f:]+\])(:[0-9]{1,5})?(/[A-Za-z0-9_.~%-]+)+/?")
#: The name is sent as one line of a list of attributes. Another line could request any alternative name.
_TEMPLATE = re.compile(r"\w[\w .()-]{0,199}")


class Options(TypedDict):
    """Settings that match ``OPTIONS``."""

    url: str
    template: str
    username: str | None
    password: str | None
    ca_cert: str | None


@dataclass(frozen=True)
class AdcsSettings:
    """The validated settings. The URL has no final slash. Without a user name, the login uses Kerberos."""

    url: str
    template: str
    username: str
    password: str = field(repr=False)
    ca_cert: str | None


def read_url(value: object) -> str:
    """Return the URL of the certsrv pages without a final slash, or raise OptionError."""
    if not isinstance(value, str) or not _URL.fullmatch(value):
        remedy = offer("write it like https://ca.example.com/certsrv", "correct")
        raise OptionError("issuer.adcs.url: it must have https, a host and a path, and nothing else", remedy)
    return value.rstrip("/")


def check_template(value: object) -> None:
    """Raise OptionError unless the value can be the name of a template."""
    if not isinstance(value, str) or not _TEMPLATE.fullmatch(value):
        remedy = offer("give the template's name, such as WebServer, or its OID", "correct")
        raise OptionError("issuer.adcs.template: it may have only letters, digits, spaces and _.()-", remedy)


def read(params: Options) -> AdcsSettings:
    """Convert options that match ``OPTIONS``. Raise OptionError or MissingLibrary if no login can work with them."""
    url = read_url(params["url"])
    username = params["username"]
    password = params["password"]
    uses_kerberos = username is None and password is None
    if not uses_kerberos and not (username and password):
        remedy = offer("set both, or omit both to use a Kerberos ticket", "correct")
        raise OptionError("issuer.adcs.username, issuer.adcs.password: one is missing or empty", remedy)

    ca_cert = params["ca_cert"]
    if ca_cert and not os.path.isfile(ca_cert):
        remedy = offer("give the path of the CA certificates that verify the web server", "correct")
        raise OptionError("issuer.adcs.ca_cert: the controller has no such file", remedy)

    _require_library(uses_kerberos)
    return AdcsSettings(url, params["template"], username or "", password or "", ca_cert)


def _require_library(uses_kerberos: bool) -> None:
    if uses_kerberos and importlib.util.find_spec("requests_gssapi") is None:
        raise MissingLibrary(
            "issuer.adcs: Kerberos requires the Python library requests-gssapi on the controller; install it, or "
            "set username and password"
        )
    if not uses_kerberos and importlib.util.find_spec("requests_ntlm") is None:
        raise MissingLibrary(
            "issuer.adcs: a password requires the Python library requests-ntlm on the controller; install the "
            "collection's requirements-adcs.txt"
        )
