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
        Kind.ADVICE,
        "A CA's key violates an enforced rule of your policy. It still signs renewals",
        "Replace the key with one that complies, or set `enforce: false` for the rule",
        is_about_host=False,
    ),
    Entry(
        "ca-violates-advisory-rule",
        Kind.ADVICE,
        "A CA's key violates a profile's rule, or one that is not enforced",
        "Replace the key with one that complies",
        is_about_host=False,
    ),
    Entry(
        "recovery-violates-policy",
        Kind.ADVICE,
        "A key is recovered to a destination that the policy forbids",
        "Afterwards, correct the file or replace the key with one that complies",
    ),
    Entry(
        "recovery-policy-invalid",
        Kind.ADVICE,
        "A recovery is not compared with the policy, which is invalid",
        "Correct the policy",
        is_about_host=False,
    ),
    Entry(
        "search-path-missing",
        Kind.ADVICE,
        "A directory that is to be searched for keys does not exist",
        "Correct `keyops_audit_paths` for the host",
    ),
    Entry(
        "rotation-would-change-file",
        Kind.ADVICE,
        "A rotation could not keep the access, format or links of a key that is proposed for adoption",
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
