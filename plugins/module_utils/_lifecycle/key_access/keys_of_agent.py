# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load a recovery agent's keys on the agent's own machine, from the options in option_specs.AGENT_KEYS."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any, TypedDict, cast

from ..._base.errors import KeyopsError
from ..._base.locations.location import KeyLocation
from ..._custody.release import release
from ..._pki.keys import reference
from ..._protocol.agent_keys import AgentKeyOptions, PostQuantumKeyOptions
from . import key_files, personal_keys

_POST_QUANTUM_FILE_NAME = "post-quantum.key"


class _ExtraOptions(TypedDict, total=False):
    """The options that only some callers have: ``key_ring`` comes from keyops-agent."""

    allow_file: bool
    key_ring: personal_keys.KeyRing | None


@contextmanager
def open_keys(params: AgentKeyOptions) -> Iterator[release.AgentKeys]:
    """Yield a recovery agent's private keys. Keys on tokens are usable only within the block.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError, OptionError, TokenError: The message
            starts with the option's name.
    """
    options = ["encryption_key", "signing_key"]
    if params["wrapping_key"] is not None:
        options.append("wrapping_key")

    load = get_post_quantum_loader(params, "encryption_key")
    with ExitStack() as stack:
        keys = stack.enter_context(personal_keys.open_keys(params, options))
        allow_file = cast(_ExtraOptions, params).get("allow_file", False)
        yield release.build_agent_keys(params["agent"], *keys, allow_file=allow_file, load_post_quantum_key=load)


def get_post_quantum_loader(params: PostQuantumKeyOptions, other_option: str) -> Callable[[], Any] | None:
    """Return a caching function that loads a recovery agent's ML-KEM key, or None if the agent has no such key.

    Args:
        other_option: The option with another of the agent's keys, such as ``encryption_key``. By default, the ML-KEM
            key is the file post-quantum.key in that key's directory, and has the same passphrase.
    """
    by_name: Mapping[str, Any] = params  # the caller chooses the other option
    path = params["post_quantum_key"]
    passphrase = params["post_quantum_key_passphrase"]
    if path is None and KeyLocation.parse(by_name[other_option]).file is not None:
        other_path = reference.parse_path(by_name[other_option]).path
        default_path = os.path.join(os.path.dirname(other_path), _POST_QUANTUM_FILE_NAME)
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
    """Load an ML-KEM private key object from a file.

    Raises:
        FileError, KeyUnreadable, WrongPassphrase, MissingLibrary: The message starts with the option's name.
    """
    # Imported lazily: many agents have no such key.
    from ..._custody.sealing import post_quantum_keys

    try:
        return post_quantum_keys.read_file(key_files.read_content(path), passphrase)
    except KeyopsError as error:
        raise type(error)(f"post_quantum_key: {error.cause}", error.remedy) from error
