# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Stand in for the controller in tests that call only the host's side of private_key."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import removal_evidence


def confirm(sealed_keys: dict[str, str]) -> dict:
    """Return the relay to the step ``confirmed`` for these archives, given as digests by key ID."""
    archives = [removal_evidence.RecoverableArchive(key_id, digest, ()) for key_id, digest in sealed_keys.items()]
    return {"confirmed": removal_evidence.encode(archives)}
