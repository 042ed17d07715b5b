# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about status, the audit and policies."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "key-violates-advisory-rule",
        Kind.ADVICE,
        "A key, CSR or certificate violates a rule of the policy that is not enforced",
        "Change the option that the message names",
        is_about_host=False,  # many hosts share an item
    ),
    Entry(
        "group-violates-advisory-rule",
        Kind.ADVICE,
        "The recovery groups violate a rule of the policy that is not enforced",
        "Change the groups with the playbook `agents`",
        is_about_host=False,
    ),
    Entry(
        "key-mode-violates-policy",
        Kind.PROBLEM,
        "The mode of an existing key file violates the policy, and the task leaves it unchanged",
        "Set `mode` in the key's item",
    ),
    Entry(
        "ca-key-violates-policy",
        Kind.PROBLEM,
        "A CA's key has signed a renewal, although it violates an enforced rule of your policy",
        "Replace the key with one that complies, or set `enforce: false` for the rule",
        is_acceptable=False,
    ),
    Entry(
        "ca-violates-advisory-rule",
        Kind.ADVICE,
        "A CA's key violates a rule that is not enforced for it: one with `enforce: false`, or a profile's",
        "Replace the key with one that complies",
        is_about_host=False,
    ),
    Entry(
        "recovery-violates-policy",
        Kind.ADVICE,
        "A key is recovered to the destination that you chose, although the policy forbids it: no policy applies to a "
        "recovery",
        "Afterwards, correct the file or replace the key with one that complies",
    ),
    Entry(
        "search-path-missing",
        Kind.PROBLEM,
        "`adopt` does not find a directory in which you asked it to search for keys",
        "Correct `keyops_audit_paths` for the host",
    ),
    Entry(
        "rotation-would-change-file",
        Kind.ADVICE,
        "A key that is proposed for adoption has an access, format or link that a rotation could not keep. Nothing is "
        "changed yet",
        "Review the key's item in the proposal before you use it",
    ),
    Entry(
        "edited-proposal-kept",
        Kind.ADVICE,
        "A proposal for adoption was edited, so the new one is written to another file",
        "Compare the two files",
        is_about_host=False,
    ),
)
