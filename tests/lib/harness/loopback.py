# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the HTTP requests of a test's controller on this machine, whatever ``crl_url`` an example has.

tests/conftest.py installs this guard for pytest, and tests/tools/ansible/loopback_only.py for every play.
A proxy variable would do the same, but apt and pip would inherit it.
"""

from __future__ import annotations

import http.client
import ipaddress
import urllib.request
from urllib.error import URLError
from urllib.parse import urlsplit


def install() -> None:
    """Let urllib refuse an HTTP request before it resolves a name, unless the URL and its proxy are on loopback."""
    urllib.request.HTTPHandler.http_open = _open_on_loopback


def _open_on_loopback(handler: urllib.request.HTTPHandler, request: urllib.request.Request) -> object:
    for url in (request.full_url, f"//{request.host}"):
        if not _is_loopback(urlsplit(url).hostname or ""):
            raise URLError("tests reach only loopback")
    return handler.do_open(http.client.HTTPConnection, request)


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
