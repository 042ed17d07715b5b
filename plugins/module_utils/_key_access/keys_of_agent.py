# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of a recovery agent on its own machine, from the options of _options.AGENT_KEYS."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any, TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_files, personal_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import (
    AgentKeyOptions,
    PostQuantumKeyOptions,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import release

_NAME = "post-quantum.key"


class _ExtraOptions(TypedDict, total=False):
    """The options that only some callers have: ``key_ring`` comes from keyops-agent."""

    allow_file: bool
    key_ring: personal_keys.KeyRing | None


@contextmanager
def opened(params: AgentKeyOptions) -> Iterator[release.AgentKeys]:
    """The agent's keys. Those on tokens can be used within the block only.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError, OptionError, TokenError: with the
            option's name in front.
    """
    options = ["encryption_key", "signing_key"]
    if params["wrapping_key"] is not None:
        options.append("wrapping_key")

    load = choose_post_quantum_key(params, "encryption_key")
    with ExitStack() as stack:
        keys = stack.enter_context(personal_keys.opened(params, options))
        allow_file = cast(_ExtraOptions, params).get("allow_file", False)
        yield release.read_agent_keys(params["agent"], *keys, allow_file=allow_file, load_post_quantum_key=load)


def choose_post_quantum_key(params: PostQuantumKeyOptions, other_option: str) -> Callable[[], Any] | None:
    """What loads the ML-KEM key object, once; None for an agent without such a key.

    Args:
        other: the option of another key. Where the task names none, it is the file that the role agent made beside that
            one, with the same passphrase.
    """
    by_name: Mapping[str, Any] = params  # the caller chooses the other option
    path = params["post_quantum_key"]
    passphrase = params["post_quantum_key_passphrase"]
    if path is None and not reference.is_token(by_name[other_option]):
        other_path = reference.parse_path(by_name[other_option]).path
        default_path = os.path.join(os.path.dirname(other_path), _NAME)
        if os.path.lexists(default_path):
            path = default_path
    if passphrase is None:
        passphrase = by_name[f"{other_option}_passphrase"]

    load = None
    if path:
        load = functools.cache(functools.partial(_load_post_quantum_key, path, passphrase))

    ring = cast(_ExtraOptions, params).get("key_ring")
    if ring:
        return ring.keys.setdefault("post_quantum_key", load)
    return load


def _load_post_quantum_key(path: str, passphrase: str | None) -> Any:
    """The ML-KEM key object of a key file.

    Raises:
        FileError, KeyUnreadable, WrongPassphrase, MissingLibrary: with the option's name in front.
    """
    # Not at the top: many agents have no such key.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys

    try:
        return post_quantum_keys.read_file(key_files.read_content(path), passphrase)
    except KeyopsError as error:
        raise type(error)(f"post_quantum_key: {error}") from error
