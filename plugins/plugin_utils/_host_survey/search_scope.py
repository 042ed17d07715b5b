# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide where a host is searched, so that the successors, predecessors and copies of its keys are found."""

from __future__ import annotations

import os

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import SearchOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation


def resolve(search: SearchOptions) -> SearchOptions:
    """Return the option ``search`` for the host, with directories and passphrases instead of ``near_keys``."""
    items = search.get("near_keys")
    if items is None:
        return search

    paths = list(search["paths"])
    passphrases = [given["passphrase"] for given in search["passphrases"]]
    for item in items:
        file = KeyLocation.parse(item["key"]).file
        if file and os.path.isabs(file):
            paths.append(os.path.dirname(file))
        if item["rotation_dir"]:
            paths.append(item["rotation_dir"])
        if item["passphrase"]:
            passphrases.append(item["passphrase"])

    resolved = search.copy()
    resolved["near_keys"] = None
    resolved["paths"] = list(dict.fromkeys(paths))
    resolved["passphrases"] = [{"passphrase": passphrase} for passphrase in dict.fromkeys(passphrases)]
    if search["missing_paths"] == "fail":
        resolved["missing_paths"] = "tell"
    return resolved
