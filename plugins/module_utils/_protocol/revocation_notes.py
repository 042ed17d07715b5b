# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare how the controller passes the vault's notes of revocations to a CA. All of it is public."""

from __future__ import annotations

from typing import TypedDict

#: The relay from a CA that must compare its records and has done nothing yet. The controller then sends the notes.
NOTES_NEEDED = "notes needed"
#: The same from a CA that is about to use a former key. The IDs of its former keys follow, each after a space,
#: because the archiver may not list bans. The controller then sends the notes, and which of these keys are banned.
BANS_NEEDED = "bans needed"


class _Optional(TypedDict, total=False):
    #: The IDs of the CA's former keys that are banned.
    banned: list[str]
    #: Asks for the extra result ``revoked_keys``: the key ID of each revoked certificate, by serial number.
    lists_revoked: bool
    #: There is no vault at the task's path, so it is unknown which revocations it notes.
    lacks_vault: bool
    #: The vault does not answer, so the CA issues certificates and leaves its CRL as it is.
    withholds_crl: bool


class Notes(_Optional):
    """The relay to a CA. A task without a vault sends none."""

    #: The unexpired PEM certificates, of any CA, that the vault notes as revoked; None if they are not read yet.
    certificates: list[str] | None
    #: Changes with each new note. Empty if there is none, or if the notes matter only for a due CRL.
    digest: str


class LateRevocations(TypedDict):
    """An item of a CA's extra result ``late_revocations``: a new CRL adds what an earlier run recorded."""

    #: The IDs of the keys whose certificates those revocations concern.
    key_ids: list[str]
    serials: list[str]
    #: The CA's certificate and the CRL, in PEM.
    certificate: str
    crl: str
