# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the option ``possession`` of a CSR whose key has yet to be generated, as csr does afterwards."""

from __future__ import annotations

import os

from ..._base.algorithms import DEFAULT_BY_USAGE
from ..._base.locations.location import KeyLocation
from ..._pki.usage import csr_profiles
from ..._protocol import csr, private_key
from . import csr_keys
from .store import ProvingStore


def check_possession(
    item: csr.KeyItem, options: csr.PossessionOption, key: private_key.KeyItem, key_files: ProvingStore
) -> None:
    """Raise an error if the key in ``options`` could not sign the CSR.

    A signing key on a token is not opened, because a wrong PIN would then be tried twice.
    """
    csr_keys.check_secrets(options)
    csr_keys.check_possession(options, _predict_algorithm(key))
    if KeyLocation.parse(options["key"]).file is None:
        return
    statement = csr_keys.load_statement(options, key_files)
    if key["usage"]:
        statement.adapt_content(csr_profiles.build_desired_content(item, key["usage"], "", ""))


def _predict_algorithm(key: private_key.KeyItem) -> str | None:
    """Return the key's algorithm, or None if the item names none and the key may exist."""
    file = KeyLocation.parse(key["key"]).file
    if key["algorithm"] or file is None or os.path.lexists(file):
        return key["algorithm"]
    return DEFAULT_BY_USAGE.get(key["usage"] or "")
