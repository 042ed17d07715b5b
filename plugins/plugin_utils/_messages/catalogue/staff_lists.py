# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about the list of people and its rows."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "list-cut-off",
        Kind.PROBLEM,
        "The last row of the list of people looks cut off",
        "Export the list again, or end it with a line break if it is complete",
    ),
    Entry(
        "list-without-departures",
        Kind.PROBLEM,
        "The list has people who had left, but no column for departures, so nobody leaves or returns",
        "Name that column left, or map it in keyops_people_columns. Or remove the rows of those who have left",
    ),
    Entry(
        "mapped-column-absent",
        Kind.ADVICE,
        "A mapped attribute that may be empty, such as the last day, is empty for everyone, so the directory omits "
        "it. The run fails instead if it seems misspelt, if it is `enabled`, or if a listed leaver lacks their "
        "departure",
        "If it should have values, check the attributes that you request",
        is_about_host=False,
    ),
    Entry(
        "mapped-status-absent",
        Kind.PROBLEM,
        "No item of the list has the attribute that `keyops_people_columns` names for `enabled`, although every "
        "account has a status. So a disabled account goes unnoticed",
        "Request that attribute from the directory, or correct `keyops_people_columns`",
    ),
    Entry(
        "mapped-column-misspelt",
        Kind.PROBLEM,
        "No item of the list has an attribute that `keyops_people_columns` names, but some have one with a similar "
        "spelling, which is ignored",
        "Correct the spelling in `keyops_people_columns`",
    ),
    Entry(
        "numeric-ids",
        Kind.PROBLEM,
        "Some IDs in the list are numbers, so they may not be what was written: YAML reads 0123 as 83",
        "Put the IDs in quotes",
        is_about_host=False,
    ),
    Entry(
        "names-too-long",
        Kind.ADVICE,
        "Some names are longer than a certificate allows, so these people get valid certificates with their address "
        "as the common name",
        "Shorten them",
        is_about_host=False,
    ),
    Entry(
        "nobody-in-mail-domains",
        Kind.PROBLEM,
        "No person who stays has an address in `keyops_people_domains`, so nobody gets keys",
        "Correct keyops_people_domains",
    ),
    Entry(
        "person-outside-mail-domains",
        Kind.PROBLEM,
        "A person with a valid certificate has no address in `keyops_people_domains`, so it is neither revoked nor "
        "renewed",
        "Correct the address or the domains, or record the departure",
    ),
    Entry(
        "person-no-longer-listed",
        Kind.PROBLEM,
        "A person with a valid certificate has no row, so it is neither revoked nor renewed",
        "Restore the row, with a date in `left` if they have left, or run `compromise` with `keyops_departed_owner`",
    ),
    Entry(
        "person-returns",
        Kind.ADVICE,
        "The list no longer has a past date for a person who had left, so they return with new keys",
        "If that is wrong, correct the row",
        is_about_host=False,
    ),
    Entry(
        "person-of-other-station",
        Kind.ADVICE,
        "A row is applied to a person whom another station has served last, as after a move. If the two lists go on "
        "to contradict each other, the run fails",
        "If its list still has them, remove one of the two rows",
        is_about_host=False,
    ),
    Entry(
        "departed-person-listed",
        Kind.ADVICE,
        "A listed person gets no keys, because the operator has recorded their departure with `compromise`",
        "Give their row a date in the column left, or run compromise with keyops_departed_owner and "
        "keyops_returned=true",
        is_about_host=False,
    ),
    Entry(
        "new-id-of-leaver",
        Kind.ADVICE,
        "A new ID gets new keys, as the list asks. A person who has left had its name and address, and their old keys "
        "do not pass to it",
        "Add the former ID to `former_owners`, or give the row a past date if its ID is damaged",
        is_about_host=False,
    ),
    Entry(
        "unknown-confirmed-id",
        Kind.ADVICE,
        "`keyops_people_confirm` names an ID that this station does not know, which may be another station's. A row "
        "that still needs a confirmation fails the run",
        is_about_host=False,
    ),
    Entry(
        "former-upn-logs-in",
        Kind.PROBLEM,
        "A person's client certificate still logs in with their former UPN",
        "Once the new file is imported, run `people` with their ID in `keyops_people_confirm`, which revokes it",
    ),
)
