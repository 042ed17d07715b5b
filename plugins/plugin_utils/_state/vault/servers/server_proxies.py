# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose the HTTP proxy for a vault server, from the variables ``https_proxy``, ``no_proxy`` and their kin.

The system's settings are not read, because on macOS that crashes a forked process.
"""

from __future__ import annotations

import ipaddress
from urllib.parse import urlsplit
from urllib.request import getproxies_environment, proxy_bypass_environment  # type: ignore[attr-defined]


def find(url: str) -> str | None:
    """Return the URL of the proxy for this URL, or None for a direct connection."""
    parts = urlsplit(url)
    proxies = getproxies_environment()
    proxy = proxies.get(parts.scheme) or proxies.get("all")
    if not proxy or proxy_bypass_environment(parts.netloc, proxies):
        return None
    if any(_is_in_network(parts.hostname or "", entry) for entry in proxies.get("no", "").split(",")):
        return None
    return proxy if "://" in proxy else f"http://{proxy}"


def _is_in_network(host: str, entry: str) -> bool:
    """Return whether an entry of ``no_proxy``, such as ``10.0.0.0/8``, covers a host that is given by its address."""
    try:
        return ipaddress.ip_address(host) in ipaddress.ip_network(entry.strip(), strict=False)
    except ValueError:  # one of them is a name
        return False
