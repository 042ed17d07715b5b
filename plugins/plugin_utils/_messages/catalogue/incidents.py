# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about stolen keys, retired hosts and departures."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "crl-file-lacks-revocation",
        Kind.ADVICE,
        "After an incident, a `crl_file` may still accept a revoked certificate",
        "Run `apply` for its host",
        is_about_host=False,
    ),
    Entry(
        "incident-record-open",
        Kind.ADVICE,
        "The vault shows a stolen or retired key that the run has neither found nor removed",
        "If the key is not needed, give it an item with `state: absent`, and run `apply`",
        is_about_host=False,
    ),
    Entry(
        "key-holder-not-searched",
        Kind.ADVICE,
        "The vault shows a key of the incident on a host that the run has not searched",
        "Run the playbook again with the whole inventory",
        is_about_host=False,
    ),
    Entry(
        "other-vault-not-covered",
        Kind.ADVICE,
        "An incident does not cover the hosts that use another vault",
        "Repeat the command with `keyops_vault_of` set to one of these hosts",
        is_about_host=False,
    ),
    Entry(
        "offline-ca-not-searched",
        Kind.ADVICE,
        "The host of an offline CA was not searched for copies of stolen keys",
        "Audit it when it is online",
        is_about_host=False,
    ),
    Entry(
        "history-index-not-kept",
        Kind.ADVICE,
        "The controller cannot store the index of the vault's history, so the playbook is slower",
        is_about_host=False,
    ),
    Entry(
        "state-directory-kept",
        Kind.ADVICE,
        "The state directory of a retired host stays, because it contains other files",
        "Delete the directory once those files are not needed",
    ),
    Entry(
        "shared-token-key-kept",
        Kind.ADVICE,
        "A key that is to be removed stays on its token, because other hosts use it",
        "If the host has a separate token, delete that copy with the token's own tools",
    ),
    Entry(
        "shared-key-file-kept",
        Kind.PROBLEM,
        "`state: absent` has not removed a key file, because another host may use that very file",
        "Delete the item, or set `state: absent` on all its hosts. For a separate copy, set `destroy_unarchived: true`",
        is_acceptable=False,
    ),
)
