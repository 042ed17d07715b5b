# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate keys under their final label, on a token that cannot relabel them or only appears to.

The pair is checked like a key on a card, and destroyed if it fails. A killed run may leave a complete pair that is
untested, so the caller notes the label first (_lifecycle/key_access/untested_keys.py).
"""

from __future__ import annotations

from typing import Any

from ..._base.errors import AlgorithmError
from .key_pairs import CardDraft


class FinalDraft(CardDraft):
    """A new key pair that is generated with its final label and ID. Without an ID, the token must choose one."""

    def _generate_pair(self, overrides: dict[str, Any]) -> tuple[Any, Any]:
        """Generate a key pair with its final label and ID, and return the public and private handles."""
        overrides = {**overrides, "LABEL": self.new.label}
        if self.new.object_id:
            overrides["ID"] = self.new.object_id
        try:
            return super()._generate_pair(overrides)
        except AlgorithmError:
            # CloudHSM accepts some attributes only with their defaults. claims.py tests what can really be modified.
            return super()._generate_pair({**overrides, "MODIFIABLE": True, "PRIVATE": True})

    def _set_id_and_label(self) -> None:
        """Do nothing, because the pair already has its label and ID."""
