# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign and store the CSRs of nonsigning keys on tokens while the keys are generated.

Such a key signs its own CSR while it is a session object, and never again (tokens.md). The CSR is therefore stored in
``<state directory>/certificate_requests/<key ID>.pem``, where the module csr finds it. A key that has come from a file
gets its last signed CSR stored there. The file is public, and losing it does not lose the key.
"""

from __future__ import annotations

import os

from ..._base.algorithms import NONSIGNING, cannot_sign
from ..._base.errors import OptionError
from ..._base.fs import safe_files
from ..._pki.keys.identity import read_algorithm_name
from ..._pki.tokens import signing
from ..._pki.tokens.key_pairs import Draft
from ..._pki.usage import csr_profiles, external_csr
from ..._protocol.csr_content import PartialContentOptions, RequestOptions

#: Even a CSR with thousands of names is smaller.
_MAX_CSR_SIZE = 1024 * 1024


def check_csr_options(request: RequestOptions, usage: str, algorithm: str) -> None:
    """Validate the option ``request``, which asks for a CSR to be signed while a key is generated on a token.

    Raise OptionError if its values are invalid, if ``usage`` is not that of an encryption key, or if the algorithm
    cannot sign.
    """
    if usage not in NONSIGNING:
        raise OptionError(f"request: a key of the usage {usage} can sign a CSR at any time: use csr")
    if cannot_sign(algorithm):
        raise OptionError(
            f"request: a key of the type {algorithm} cannot sign a CSR; have its certificate issued from its public key"
        )
    build_csr_content(request, usage, "0" * 64, algorithm)


def build_csr_content(request: RequestOptions, usage: str, key_id: str, algorithm: str) -> csr_profiles.Content:
    """Return the subject and extensions that the option ``request`` specifies for the CSR of a new token key.

    Raise OptionError if a value is invalid for ``usage``, the key's purpose.
    """
    options = PartialContentOptions(
        subject=request.get("subject"),
        subject_alt_name=request.get("subject_alt_name") or [],
        extended_key_usage=request.get("extended_key_usage") or [],
        extensions=request.get("extensions") or [],
        certificate_authority=False,
    )
    return csr_profiles.build_desired_content(options, usage, key_id, algorithm)


class StoredCsrs:
    """The CSRs in a state directory."""

    def __init__(self, state_dir: str) -> None:
        """Keep the CSRs that token keys sign at their generation in ``state_dir``, the host's state directory."""
        self._state_dir = state_dir

    def _build_path(self, key_id: str) -> str:
        """Return the path of the PEM file that holds the CSR of the key with this ID."""
        return os.path.join(self._state_dir, "certificate_requests", f"{key_id}.pem")

    def sign(self, request: RequestOptions, draft: Draft) -> bytes:
        """Return a PEM CSR signed by ``draft``, a new encryption key that is still a PKCS#11 session object.

        The key can no longer sign once it is stored on the token. Raise TokenError if the token refuses.
        """
        algorithm = read_algorithm_name(draft.public_key)
        content = build_csr_content(request, draft.new.usage, draft.key_id, algorithm)

        def sign(message: bytes) -> bytes:
            """Return the new token key's signature over ``message``, the CSR's to-be-signed bytes."""
            return signing.sign(draft.private, algorithm, content.signature_hash, message)

        return external_csr.write(content, draft.public_key, algorithm, sign)

    def store(self, csrs: dict[str, bytes]) -> None:
        """Write PEM CSRs, given by key ID, durably to the state directory.

        Call this before their keys become permanent token objects, which cannot sign, or they may never have a CSR.

        Raises:
            FileError: The state directory cannot be used.
        """
        if not csrs:
            return
        safe_files.create_private_directory(self._state_dir)
        safe_files.create_private_directory(os.path.dirname(self._build_path("")))
        files = [safe_files.NewFile(self._build_path(key_id), pem) for key_id, pem in csrs.items()]
        safe_files.replace_all(files)

    def read(self, key_id: str) -> tuple[bytes, csr_profiles.Content | None, str] | None:
        """Return the PEM, parsed content and path of the CSR saved when a token key was generated, or None.

        The content is None unless the CSR verifies.

        Raises:
            FormatError: The file is not a CSR.
        """
        path = self._build_path(key_id)
        existing = safe_files.read_existing(path, _MAX_CSR_SIZE)
        if existing is None:
            return None
        return existing.content, csr_profiles.read(existing.content), path

    def remove(self, key_id: str) -> None:
        """Delete the CSR file that was saved when the token key with this ID was generated, if there is one."""
        path = self._build_path(key_id)
        if os.path.lexists(path):
            safe_files.remove(path)
