# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The certificate requests of nonsigning keys on tokens: signed while the key is made, and kept.

Such a key signs its own request while it is a session object, and never again (tokens.md). So the request is made
when the key is, and lies in ``<state folder>/certificate_requests/<key ID>.pem`` until module csr hands it out. It is
public, and no key is lost with it: only its own request is.
"""

from __future__ import annotations

import os

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING, can_only_agree
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import algorithm_of
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr_content import (
    PartialContentOptions,
    RequestOptions,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import signing
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.key_pairs import Draft
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import foreign_request, request_profiles

#: A request with thousands of names has less.
_LIMIT = 1024 * 1024


def check_request(request: RequestOptions, usage: str, algorithm: str) -> None:
    """Check the option ``request`` before there is a key.

    Raises:
        OptionError: it is wrong, or such keys have no request of this kind.
    """
    if usage not in NONSIGNING:
        raise OptionError(f"request: a key of the usage {usage} can sign a CSR at any time: use csr")
    if can_only_agree(algorithm):
        raise OptionError(
            f"request: a key of the type {algorithm} cannot sign a CSR; have its certificate issued from its public key"
        )
    read_wanted(request, usage, "0" * 64, algorithm)


def read_wanted(request: RequestOptions, usage: str, key_id: str, algorithm: str) -> request_profiles.Content:
    """What the options ask for.

    Raises:
        OptionError: one is wrong, or not allowed for the usage.
    """
    options = PartialContentOptions(
        subject=request.get("subject"),
        subject_alt_name=request.get("subject_alt_name") or [],
        extended_key_usage=request.get("extended_key_usage") or [],
        extensions=request.get("extensions") or [],
        certificate_authority=False,
    )
    return request_profiles.read_wanted(options, usage, key_id, algorithm)


class KeptRequests:
    """The requests in a state folder."""

    def __init__(self, state_dir: str) -> None:
        self._state_dir = state_dir

    def _find_path(self, key_id: str) -> str:
        return os.path.join(self._state_dir, "certificate_requests", f"{key_id}.pem")

    def sign(self, request: RequestOptions, draft: Draft) -> bytes:
        """The request of a key that can still sign.

        Raises:
            TokenError: the token does not sign it.
        """
        algorithm = algorithm_of(draft.public_key)
        content = read_wanted(request, draft.new.usage, draft.key_id, algorithm)

        def sign(message: bytes) -> bytes:
            return signing.sign(draft.private, algorithm, content.signature_hash, message)

        return foreign_request.write(content, draft.public_key, algorithm, sign)

    def keep(self, csrs: dict[str, bytes]) -> None:
        """Write them, by key ID, durably: before the key is kept, or it would have none for ever.

        Raises:
            FileError: the state folder cannot be used.
        """
        if not csrs:
            return
        safe_files.make_private_folder(self._state_dir)
        safe_files.make_private_folder(os.path.dirname(self._find_path("")))
        files = [safe_files.NewFile(self._find_path(key_id), pem) for key_id, pem in csrs.items()]
        safe_files.replace_all(files)

    def read(self, key_id: str) -> tuple[bytes, request_profiles.Content | None, str] | None:
        """The key's kept request, what it says (None when that does not verify), and its path; None without one.

        Raises:
            FormatError: there is something else in its place.
        """
        path = self._find_path(key_id)
        existing = safe_files.read_existing(path, _LIMIT)
        if existing is None:
            return None
        return existing.content, request_profiles.read(existing.content), path

    def forget(self, key_id: str) -> None:
        """Remove the request of a key that is gone."""
        path = self._find_path(key_id)
        if os.path.lexists(path):
            safe_files.remove(path)
