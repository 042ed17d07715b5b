# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate keys on a token without C_CopyObject and C_SetAttributeValue, such as AWS CloudHSM.

The pair has its final label and ID from the start, so the ID is random unless one is given. It is checked like a key on
a card, and destroyed if it fails. A killed run may leave a complete pair, whose attributes the next run checks.
"""

from __future__ import annotations

import os
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import AlgorithmError
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.key_pairs import CardDraft, NewKey


class FinalDraft(CardDraft):
    """A new key pair that is generated with its final label and ID."""

    def __init__(self, session: Any, new: NewKey) -> None:
        """Generate a key pair on the token with its final label and ID. The ID is random unless one is given."""
        object_id = new.object_id or os.urandom(20)
        super().__init__(session, replace(new, object_id=object_id))

    def _generate_pair(self, overrides: dict[str, Any]) -> tuple[Any, Any]:
        """Generate a key pair with its final label and ID, and return the public and private handles."""
        overrides = {**overrides, "LABEL": self.new.label, "ID": self.new.object_id}
        try:
            return super()._generate_pair(overrides)
        except AlgorithmError:
            # CloudHSM accepts some attributes only with their defaults. claims.py tests what can really be modified.
            return super()._generate_pair({**overrides, "MODIFIABLE": True, "PRIVATE": True})

    def _set_id_and_label(self) -> None:
        """Do nothing, because the pair already has its label and ID."""
