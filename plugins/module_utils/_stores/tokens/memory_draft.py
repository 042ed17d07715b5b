# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate a decryption key in memory for private_key. The steps are those of memory_keys.py."""

from __future__ import annotations

from typing import cast

from ..._base import messages
from ..._base.errors import OptionError
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._lifecycle.archiving import presealed_keys
from ..._lifecycle.generation.store import KeySpec
from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._pki.keys import file as key_file
from ..._pki.keys.generate import generate
from ..._pki.tokens.key_pairs import Pair
from ..._pki.tokens.unwrapping import NewKey
from ..._pki.usage import csr_profiles
from ..._protocol.common import Presealing
from . import memory_keys, shared_csrs
from .generation_options import get_options
from .stored_csrs import StoredCsrs, build_csr_content


def is_needed(token: OpenToken, spec: KeySpec) -> bool:
    """Return whether a new key is generated in memory: its item allows that, and its token cannot wrap keys."""
    return get_options(spec).through_memory and not memory_keys.can_wrap(token)


def check(token: OpenToken, spec: KeySpec) -> None:
    """Raise an error unless a new key can be sealed and imported."""
    memory_keys.check_can_import(token, spec.new_algorithm)
    _get_presealing(spec)


def report_ignored_option(spec: KeySpec) -> None:
    """Report that the item of a key that is about to be imported has ``extractable``."""
    if get_options(spec).extractable:
        cause = (
            f"{spec.key}: extractable has no effect, because through_memory imports the key as unextractable. The "
            "vendor's backup may omit it, but the agents can recover it from its archive"
        )
        messages.report(Message("ignored-extractable", cause, offer("remove extractable", "correct"), place=spec.key))


def _get_presealing(spec: KeySpec) -> Presealing:
    if spec.presealing is None or spec.key not in spec.presealing["owners"]:
        raise OptionError(
            "through_memory: the key is sealed while it is generated; set keyops_recovery_groups, or give private_key "
            "the options recovery_groups and key_owner"
        )
    return spec.presealing


class MemoryDraft:
    """A new key that exists only in this process until ``keep`` is called."""

    def __init__(self, token: OpenToken, spec: KeySpec, state_dir: str) -> None:
        """Generate and seal a key."""
        self._token = token
        self._spec = spec
        self._state_dir = state_dir
        self._options = get_options(spec)
        (key,) = generate([(spec.new_algorithm, spec.usage)])
        self.key_id = key.facts.key_id
        self._private_key = key_file.to_cryptography(key)
        accepted = self._options.accept_findings
        self._presealed = memory_keys.preseal(key, spec.usage, spec.key, _get_presealing(spec), accepted)

        label = cast(str, self._options.uri.label)  # a new key without a label was refused
        object_id = self._options.uri.object_id or bytes.fromhex(self.key_id)[:20]
        self._new = NewKey(
            spec.usage, spec.new_algorithm, key.facts.public_key, label, object_id, unwraps=self._options.unwrap
        )

    def keep(self) -> Pair:
        """Store the sealed key and the CSR, and then import the key."""
        self._remove_earlier_attempts()
        presealed_keys.write(self._state_dir, self._presealed)  # 1
        self._store_csr()
        return memory_keys.import_key(self._token, self._new, self._private_key, self._options.accept_findings)  # 2, 3

    def _remove_earlier_attempts(self) -> None:
        """Remove the files of keys that never reached the token."""
        present_ids = {key.key_id for key in self._token.list_private_keys(None)}
        for key_id in presealed_keys.list_unimported(self._state_dir, self._spec.key, present_ids):
            StoredCsrs(self._state_dir).remove(key_id)
            presealed_keys.remove(self._state_dir, key_id)

    def _store_csr(self) -> None:
        """Sign and store the key's CSR, since it cannot sign in the token."""
        if self._options.request is None:
            return
        content = build_csr_content(self._options.request, self._new.usage, self.key_id, self._new.algorithm)
        csr = csr_profiles.write(content, self._private_key)
        StoredCsrs(self._state_dir).store({self.key_id: csr})
        if self._options.is_shared and self._token.capabilities.has_data_objects:
            shared_csrs.write(self._token, self._new.object_id.hex(), csr)
