# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about stolen keys, retired hosts and departures."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "crl-file-lacks-revocation",
        Kind.PROBLEM,
        "After an incident, a `crl_file` has a CRL from `keyops_crls` that does not list a revoked certificate",
        "Put the CA's new CRL into `keyops_crls`, and repeat the playbook",
    ),
    Entry(
        "key-left-on-token",
        Kind.PROBLEM,
        "The vault shows a stolen key, or a retired host's key, on a token from which no run has removed it",
        "Give the key the item that the message describes, and repeat the playbook",
    ),
    Entry(
        "certificates-from-stolen-ca",
        Kind.PROBLEM,
        "Hosts or people still have certificates from a CA whose key is stolen",
        "Run `apply` for these hosts and `people` for these people, and repeat `compromise`",
    ),
    Entry(
        "key-holder-not-searched",
        Kind.PROBLEM,
        "The vault shows a key of a departed person on a host that the inventory lacks",
        "Repeat the playbook with the whole inventory, or retire the host if it no longer exists",
    ),
    Entry(
        "no-key-of-host-known",
        Kind.PROBLEM,
        "A compromised or vanished host declares keys, but the vault knows none, so nothing is banned or revoked",
        "Correct `keyops_vault`. If the host has never had these keys, remove its items",
    ),
    Entry(
        "other-vault-not-covered",
        Kind.PROBLEM,
        "A host of another vault was not searched for a stolen key, or declares a key of a departed person",
        "Include the host. For a departure, repeat the command with `keyops_vault_of`, and remove the item",
    ),
    Entry(
        "stolen-key-not-fully-revoked",
        Kind.PROBLEM,
        "A CA's records have another certificate of a stolen key, which is not revoked, or may not be",
        "Correct the cause that the message names, and run `compromise` for the key",
    ),
    Entry(
        "ca-not-asked-to-revoke",
        Kind.PROBLEM,
        "A declared CA may have a certificate to revoke, but it has failed, or its settings cannot be read",
        "Correct the cause that the message names, and repeat the revocation",
    ),
    Entry(
        "revocation-by-tasks-not-noted",
        Kind.ADVICE,
        "Your tasks have revoked a certificate. A later step of the run notes that in the vault, or else fails",
        is_about_host=False,
    ),
    Entry(
        "key-skipped-in-incident",
        Kind.ADVICE,
        "`compromise` leaves an invalid item or an unreadable key alone. If that key may be stolen, the run fails",
    ),
    Entry(
        "offline-ca-not-searched",
        Kind.ADVICE,
        "No run can search the host of an offline CA while it is off. The vault shows no stolen key among its keys",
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
        "A retired host's keys and records are removed. Its state directory stays, because other files are in it",
        "Delete the directory once those files are not needed",
    ),
    Entry(
        "shared-token-key-kept",
        Kind.ADVICE,
        "A host no longer uses a key, as was asked. Other hosts still need that key on a token, so the last of them "
        "destroys it. No run can check whether this host's token is a separate one",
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
