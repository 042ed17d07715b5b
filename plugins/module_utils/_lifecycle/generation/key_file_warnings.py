# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the properties of a key file that a rotation cannot safely give its successor, and therefore refuses.

Provisioning and adoption report them in the words of that refusal (_lifecycle/rotation/switch_obstacles.py).
"""

from __future__ import annotations

import stat

from ..._base.messages import Message
from ..._base.remedies import Remedy, offer


def list_messages(path: str, mode: int, links: int = 1, has_mode_option: bool = False) -> list[Message]:
    """Return the messages about a key file or keystore.

    Args:
        mode: The file's permission bits.
        links: The number of its hard links.
        has_mode_option: Whether its item sets ``mode``.
    """
    found = []
    if not has_mode_option and mode & (stat.S_IROTH | stat.S_IWOTH):
        found.append(explain_public_mode(path, mode))
    elif not has_mode_option and mode & (stat.S_IRWXO | stat.S_IXGRP):
        cause = f"{path}: its mode {mode:04o} is wider than 0660, and was not changed"
        found.append(Message("wide-key-file-mode", cause, Remedy("give mode: '0600' to restrict it"), place=path))
    if links > 1:
        found.append(explain_hard_links(path))
    return found


def explain_public_mode(path: str, mode: int) -> Message:
    """Return the problem of a key that every user can read or change. One that they can read is not rotated."""
    cause = f"{path}: its mode {mode:04o} gives every user access to the private key"
    if mode & stat.S_IROTH:
        cause += (
            ". A new key does not inherit that, and a service may rely on it, so "
            "a rotation refuses this key until its item has a mode"
        )
    remedy = offer("give mode: '0600', or mode: '0640' with the service's group as group", "correct")
    return Message("world-readable-key", cause, remedy, place=path)


def explain_hard_links(path: str) -> Message:
    """Return why a file with other hard links is not rotated."""
    cause = f"{path}: it has other hard links, which would keep the old content, so a rotation refuses this key"
    text = "List them with find -samefile, and remove them or replace them with symbolic links"
    return Message("hard-linked-key-file", cause, offer(text, "remove_links", path=path), place=path)
