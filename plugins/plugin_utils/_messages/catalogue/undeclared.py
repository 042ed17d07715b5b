# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about keys and volumes that the vault knows, and that a run has no item for."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "undeclared-key-due",
        Kind.ADVICE,
        "A key has no item in this run, and is left to another play. Neither its certificate nor its CRLs are known"
        " to be overdue",
        "Add it to `keyops_keys`, or run the play that has it. To stop managing it, run `apply` once with `state: "
        "unmanaged`",
    ),
    Entry(
        "undeclared-key-overdue",
        Kind.PROBLEM,
        "A key has no item in this run, and its certificate, its `crl_file` or the CRL of its CA is overdue",
        "Add it to `keyops_keys`, or run the play that has it. To stop managing it, run `apply` once with `state: "
        "unmanaged`",
    ),
    Entry(
        "lost-key-without-item",
        Kind.PROBLEM,
        "An archived key has no item in this run, and its file is gone",
        "Recover it. To give it up, run `apply` once with `state: unmanaged`",
    ),
    Entry(
        "undeclared-key-unrecoverable",
        Kind.PROBLEM,
        "An archived key has no item in this run, and today's agents cannot recover it",
        "Add it to `keyops_keys`, or run the play that has it. To stop managing it, run `apply` once with `state: "
        "unmanaged`",
    ),
    Entry(
        "undeclared-keys-not-checked",
        Kind.ADVICE,
        "This run was asked for no work on some keys of a host, as when another job declares them, and it lacks the "
        "access to look at them. `status` and the audit check those keys, and fail if they are in danger",
        "Correct the cause, and run this again",
    ),
    Entry(
        "undeclared-disk",
        Kind.ADVICE,
        "A volume has no item in this run, and is left to another play. Nothing shows that its disk key must be "
        "replaced",
        "List it, with retired: true if it has left this host",
    ),
    Entry(
        "undeclared-disk-needs-key",
        Kind.PROBLEM,
        "A volume has no item in this run, and its disk key is stale, compromised or released",
        "List it in keyops_disks, with retired: true if it has left this host",
    ),
)
