# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store a journal of the hosts that have had a key on a shared HSM, for each HSM name and key identity.

The hosts' own journals (token_users.py) state which key that is today, so a rotation, a recovery or a removal need not
update this one. Its entries are unverified claims.
"""

from __future__ import annotations

import json

from .....module_utils._base.formats import paths
from ...vault import journal
from ...vault.contract import Vault
from . import notes


def read(vault: Vault, hsm: str, identity: str) -> frozenset[str]:
    """Return the hosts that have ever been listed for a shared key."""
    name = _name_journal(hsm, identity)
    return frozenset(journal.read(vault, paths.shared_key_hosts, [name])[name].entries)


def add(vault: Vault, hsm: str, identity: str, host: str) -> None:
    """List a host for a shared key. The host's own journal must already have the key."""
    entry = {host: {"shares": True}}
    name = _name_journal(hsm, identity)
    journal.update(vault, paths.shared_key_hosts, name, lambda table: {**table.entries, **entry})


def _name_journal(hsm: str, identity: str) -> str:
    return notes.hash_host(json.dumps([hsm, identity]))
