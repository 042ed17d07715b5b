# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the properties of a key file that a rotation cannot safely give its successor, and therefore refuses.

Provisioning and adoption warn in the words in which the rotation refuses (_lifecycle/rotation/switch_obstacles.py).
"""

from __future__ import annotations

import stat

from ..._base.playbook_names import choose


def list_warnings(mode: int, links: int = 1, has_mode_option: bool = False) -> list[str]:
    """Return the warnings about a key file or keystore, each without the file's path.

    Args:
        mode: The file's permission bits.
        links: The number of its hard links.
        has_mode_option: Whether its item sets ``mode``.
    """
    warnings = []
    if not has_mode_option and mode & stat.S_IROTH:
        warnings.append(explain_public_mode(mode))
    elif not has_mode_option and mode & (stat.S_IRWXO | stat.S_IXGRP):
        warnings.append(
            f"its mode {mode:04o} is wider than 0660, and was not changed; give mode: '0600' to restrict it"
        )
    if links > 1:
        warnings.append(explain_hard_links())
    return warnings


def explain_public_mode(mode: int) -> str:
    """Return why a key that every user can read is not rotated, and the remedy."""
    return (
        f"its mode {mode:04o} gives every user access to the private key. A new key does not inherit that, and a "
        f"service may rely on it, so {choose('rotate', 'a rotation')} refuses this key until its item has a mode: "
        "give mode: '0600', or mode: '0640' with the service's group as group"
    )


def explain_hard_links() -> str:
    """Return why a file with other hard links is not rotated, and the remedy."""
    return (
        f"it has other hard links, which would keep the old content, so {choose('rotate', 'a rotation')} refuses this "
        "key. List them with find -samefile, and remove them or replace them with symbolic links"
    )
