# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect key files that another tool manages, by the tool's usual paths or by certmonger's tracking requests."""

from __future__ import annotations

import os
import re

from ..usage import untrusted_files

CERTMONGER_REQUESTS = "/var/lib/certmonger/requests"
_KEY_LOCATION_LINE = re.compile(rb"^key_storage_location=(/.+)$", re.MULTILINE)
_PATH_PATTERNS = {
    "certbot": r"/letsencrypt/|/archive/[^/]+/privkey[0-9]+\.pem$|_key-certbot\.pem$",
    "certmonger": r"/certmonger/",
    "acme.sh": r"/\.acme\.sh/",
    "dehydrated": r"/dehydrated/",
    "Caddy": r"/caddy/(?:certificates|acme|pki)/",
    "Kubernetes": r"/kubernetes/pki/|/kubelet/",
    "Puppet": r"/puppet/ssl/",
    "the package ssl-cert": r"/ssl-cert-snakeoil\.key$",
}


def read_certmonger_keys(problems: list[str]) -> frozenset[str]:
    """Return the real paths of the keys that certmonger tracks; add messages about unreadable files to ``problems``."""
    names = untrusted_files.list_directory(CERTMONGER_REQUESTS, problems)
    request_paths = [os.path.join(CERTMONGER_REQUESTS, name) for name in names]

    key_paths = set()
    for _path, content in untrusted_files.read_existing_files(request_paths, untrusted_files.MAX_SIZE, problems):
        for location in _KEY_LOCATION_LINE.findall(content):
            key_paths.add(os.path.realpath(os.fsdecode(location)))
    return frozenset(key_paths)


def find(path: str, certmonger_keys: frozenset[str]) -> str | None:
    """Return the name of the tool, such as certbot, that manages a key file, or None."""
    if os.path.realpath(path) in certmonger_keys:
        return "certmonger"
    for tool, pattern in _PATH_PATTERNS.items():
        if re.search(pattern, path):
            return tool
    return None
