# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about the vault, and about archiving in it."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "missing-vault",
        Kind.REFUSAL,
        "There is no SQLite vault at `vault.path`",
        "Correct the path, or restore a backup. The playbook `vault` creates a new vault, which recovers no old key",
        is_acceptable=False,
    ),
    Entry(
        "host-has-another-vault",
        Kind.PROBLEM,
        "A host has archived other keys, and the task's vault has none of them",
        "Correct `keyops_vault`. If the other vault is lost, accept this one with the playbook `merge`",
    ),
    Entry(
        "vault-on-network-file-system",
        Kind.REFUSAL,
        "A SQLite vault would be created on a network file system, where it can be corrupted. An existing one is used, "
        "but fails the run",
        "Keep the file on a local disk, or use a vault server",
    ),
)
