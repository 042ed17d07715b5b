# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about variables, and about the machines that a run uses."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "invalid-acceptance",
        Kind.PROBLEM,
        "An entry of `keyops_audit_accepted` is invalid, or the list comes from a host's facts",
        "Correct the list in the inventory. Until then, it accepts nothing",
        is_acceptable=False,
    ),
    Entry(
        "secret-in-collection",
        Kind.PROBLEM,
        "The lookup `password` has written a secret into the installed collection, where an upgrade deletes it",
        "Move the file into your project, and give the lookup that absolute path",
        is_acceptable=False,
    ),
    Entry(
        "encryption-with-secret-in-collection",
        Kind.REFUSAL,
        "A key would be encrypted with a secret that is stored in the installed collection",
        "Move the file into your project, and give the lookup that absolute path",
        is_acceptable=False,
    ),
    Entry(
        "sudo-logs-secrets",
        Kind.PROBLEM,
        "sudo's input log records the PINs and passphrases that a host receives",
        "Exempt Ansible's account in sudoers. If earlier runs were logged, change those secrets",
    ),
    Entry(
        "sudo-logs-input",
        Kind.ADVICE,
        "sudo logs its input on a host whose variables have no PIN or passphrase",
        "Exempt Ansible's account in sudoers before you add one",
    ),
)
