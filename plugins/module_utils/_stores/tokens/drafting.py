# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose how a new key is kept out of use until it has passed its tests.

- A token that copies objects has it in the session.
- A token that cannot relabel, or only appears to, has it under its final label, which the host notes as untested.
- Any other token has it under a temporary label. So does every token while the key to replace has the final one.
"""

from __future__ import annotations

import contextlib
import os
from dataclasses import replace

from ..._base.errors import TokenMisbehaved, UnsafeTokenRefused
from ..._lifecycle.generation.store import ExistingKey, KeySpec
from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._lifecycle.key_access.untested_keys import UntestedKeys
from ..._pki.tokens import objects, probe
from ..._pki.tokens.final_draft import FinalDraft
from ..._pki.tokens.key_pairs import CardDraft, Draft, NewKey
from . import generation_checks
from .generation_options import get_options, get_pair

with contextlib.suppress(ImportError):  # opening a token reports a missing library first
    from pkcs11 import PKCS11Error


def generate(token: OpenToken, new: NewKey, signs: bool, state_dir: str, cleanup: contextlib.ExitStack) -> Draft:
    """Generate a provisional key pair. With ``signs``, a nonsigning key in a session can sign its own CSR."""
    relabelling = token.capabilities.relabelling
    if token.capabilities.can_copy:
        return Draft(token.session, new, signs)
    if relabelling in ("in_place", "by_id") or token.list_private_keys(new.label):
        return CardDraft(token.session, new)

    untested = UntestedKeys(state_dir, token.facts)
    untested.add(new.label)
    cleanup.callback(_forget_discarded_key, token, untested, new.label)
    # Where labels are apparent, so is a long ID. The device's own cannot be lost.
    if relabelling == "none" and not new.object_id:
        new = replace(new, object_id=os.urandom(20))
    return FinalDraft(token.session, new)


def _forget_discarded_key(token: OpenToken, untested: UntestedKeys, label: str) -> None:
    """Remove the note of a label without a key, or it would apply to a key that another tool puts there."""
    if label not in untested:
        return
    with contextlib.suppress(PKCS11Error):  # the key may still exist, so its note stays for the next run
        if all(key.label != label for key in objects.list_names(token.session, "private_key")):
            untested.remove(label)


def check_untested_key(token: OpenToken, spec: KeySpec, key: ExistingKey) -> None:
    """Run the tests of a new key on one that a killed run has left under its final label.

    Raises:
        TokenMisbehaved: The key does not have the required attributes.
        UnsafeTokenRefused: The token lets the key do what its usage forbids.
    """
    remedy = "An interrupted run has left this key, and it is not used. Remove it with state: absent"
    faults = generation_checks.list_attribute_faults(spec, key, token)
    if faults:
        raise TokenMisbehaved(f"the key is not as {spec.usage} requires: {'; '.join(faults)}. {remedy}")

    private = get_pair(key).private
    accepted = get_options(spec).accept_findings
    failure = probe.check_usage_enforcement(private.handle, spec.usage, private.key_type == "RSA")
    if failure is not None and failure.name not in accepted:
        raise UnsafeTokenRefused(
            f"the token does not enforce the usage {spec.usage}: {failure.detail}. {remedy}, or accept this with "
            f"{probe.format_acceptance(accepted, [failure])}"
        )
