# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load key files, combined files and keystores for csr and key_certificate."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from ..._lifecycle.certification.loaded_keys import LoadedKey
from ..._lifecycle.certification.store import ProvingStore
from ..._lifecycle.key_access import key_bundles
from ..._lifecycle.key_access.key_files import read_content, read_private_key
from ..._pki.keys import reference
from ..._protocol.csr import KeyAccess

if TYPE_CHECKING:
    from ..._pki.usage.possession_statement import Signer


class FileKeys(ProvingStore):
    """The ``ProvingStore`` for keys in files."""

    def find_proving_key(self, access: KeyAccess) -> LoadedKey | None:
        """Load the key in an item's file, or return None if there is no file."""
        path = reference.parse_path(access["key"]).path
        if not os.path.lexists(path):
            return None
        key = key_bundles.load(read_content(path), access["passphrase"])
        return LoadedKey(key.facts, key)

    def load_possession_signer(self, access: KeyAccess) -> Signer:
        """Return the signer for the key file that the option ``possession`` names, which is not a keystore."""
        # Not at the top: most keys sign their own CSRs.
        from ..._pki.usage import possession_statement

        return possession_statement.build_signer(
            read_private_key(access["key"], access["passphrase"], "possession.key")
        )
