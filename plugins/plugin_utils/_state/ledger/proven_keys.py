# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find all keys whose possession a host has proven. Only these may be banned or revoked because of that host.

The vault has no index by host, so history_index.py supplies the candidates.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Collection, Iterable, Iterator
from itertools import chain

from ....module_utils._base.errors import FormatError, RecoveryError
from ....module_utils._base.formats import paths
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements import request_statement
from ..vault import paging
from ..vault.contract import Vault
from . import holdings, records, signing_register

_PAGE_SIZE = 1000
_ID = re.compile("[0-9a-f]{64}")


def find_noted(vault: Vault, host: str, candidates: Iterable[str]) -> set[str]:
    """Return the keys that a host has archived or registered, among those in its notes and the ``candidates``.

    The cost does not grow with the vault.
    """
    key_ids = select_ids(holdings.list_current_keys(vault, host).union(candidates))
    proven = signing_register.find_proven_by(vault, key_ids, [host])[host]
    revisions = chain.from_iterable(records.read_valid(vault, key_ids).values())
    return proven | {revision.key_id for revision in revisions if revision.host == host}


def select_keyless_hosts(vault: Vault, unproven: Collection[str]) -> list[str]:
    """Return those hosts without a proven key of which the vault knows no copy of a key either."""
    uncertified = [host for host, known in holdings.find_certificates(vault, unproven).items() if not known]
    without_copies = [host for host, copies in holdings.find_archived_keys(vault, uncertified).items() if not copies]
    return [host for host in without_copies if not holdings.find_token_keys(vault, host).current]


def iterate_requester_keys(vault: Vault, request_ids: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield the host of each recovery request, and the ID of the key that has signed it."""
    request_paths = map(paths.recovery_request, request_ids)
    for path, content in paging.read_each(vault, request_paths, _PAGE_SIZE):
        with contextlib.suppress(FormatError, RecoveryError):  # the status report lists invalid recovery requests
            request_id = path.partition("/")[2]
            recovery_request = request_statement.verify(content, request_id)
            yield recovery_request.host, key_id_of_certificate(recovery_request.requester_certificate)


def list_ids(vault: Vault, prefix: str) -> list[str]:
    """Return the IDs directly below a prefix, such as ``signing/``, without listing the notes further down."""
    return select_ids(vault.list_level(prefix))


def select_ids(names: Iterable[str]) -> list[str]:
    """Return the names that have the form of a key ID or a request ID."""
    return [name for name in names if _ID.fullmatch(name)]
