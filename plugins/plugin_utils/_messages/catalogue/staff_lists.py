# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about the list of people and its rows."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "list-not-unicode",
        Kind.ADVICE,
        "The list of people is not UTF-8, and was read as Windows-1252",
        "If names are wrong, save it as CSV UTF-8",
        is_about_host=False,
    ),
    Entry(
        "list-cut-off",
        Kind.ADVICE,
        "The last row of the list of people looks cut off",
        "Export the list again, or end it with a line break if it is complete",
        is_about_host=False,
    ),
    Entry(
        "list-without-departures",
        Kind.ADVICE,
        "The list has no column for departures, so those who have left do not return",
        "Name that column left, or map it in keyops_people_columns",
        is_about_host=False,
    ),
    Entry(
        "mapped-column-absent",
        Kind.ADVICE,
        "No item of the list has an attribute that `keyops_people_columns` names",
        "Check the spelling, and the attributes that you request",
        is_about_host=False,
    ),
    Entry(
        "numeric-ids",
        Kind.ADVICE,
        "Some IDs in the list are numbers, which have no leading zeros",
        "Put them in quotes",
        is_about_host=False,
    ),
    Entry(
        "garbled-names",
        Kind.ADVICE,
        "Some names in the list look garbled",
        "Export the list as Unicode, for example with Export-Csv -Encoding UTF8 or csvde -u",
        is_about_host=False,
    ),
    Entry(
        "names-too-long",
        Kind.ADVICE,
        "Some names do not fit a certificate, which gets the address instead",
        "Shorten them",
        is_about_host=False,
    ),
    Entry(
        "nobody-in-mail-domains",
        Kind.ADVICE,
        "No person who stays has an address in `keyops_people_domains`",
        "Check its spelling",
        is_about_host=False,
    ),
    Entry(
        "person-outside-mail-domains",
        Kind.ADVICE,
        "A person who has keys has no address in `keyops_people_domains`, and gets no more keys",
        "Correct the address or the domains, or give the row a departure",
        is_about_host=False,
    ),
    Entry(
        "person-no-longer-listed",
        Kind.ADVICE,
        "A person who has not left has no row, and gets no more keys",
        "For a departure, restore the row with a date in the column left",
        is_about_host=False,
    ),
    Entry(
        "person-returns",
        Kind.ADVICE,
        "A person who had left returns with new keys",
        "If that is wrong, correct the row",
        is_about_host=False,
    ),
    Entry(
        "person-of-other-station",
        Kind.ADVICE,
        "A row changes a person whom another station has served last",
        "If its list still has them, remove one of the two rows",
        is_about_host=False,
    ),
    Entry(
        "departed-person-listed",
        Kind.ADVICE,
        "A listed person gets no keys, because `compromise` has recorded their departure",
        "Give their row a date in the column left, or run compromise with keyops_departed_owner and "
        "keyops_returned=true",
        is_about_host=False,
    ),
    Entry(
        "new-id-of-leaver",
        Kind.ADVICE,
        "A new ID gets keys for the name and address of a person who has left",
        "Add the former ID to `former_owners`, or give the row a past date if its ID is damaged",
        is_about_host=False,
    ),
    Entry(
        "unknown-confirmed-id",
        Kind.ADVICE,
        "`keyops_people_confirm` names an ID that no row has",
        is_about_host=False,
    ),
    Entry(
        "former-upn-logs-in",
        Kind.PROBLEM,
        "A person's client certificate still logs in with their former UPN",
        "Once the new file is imported, run `people` with their ID in `keyops_people_confirm`, which revokes it",
    ),
)
