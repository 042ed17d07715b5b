# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of _people_keys, and its steps on the station.

Each delivery has a working directory, ``<state_dir>/people/work/<token>``. The steps of applied_keys and
key_recovery put its keys there, as ``*.key``. The steps below turn them into a file and a page, and hand those over.
"""

from __future__ import annotations

from typing import Any, TypedDict

from .common import ErrorRow, MessageRow, PolicyOptions, RecoveryGroupOptions, StateDirOptions
from .step import Step

#: The subdirectories of the option ``directory``.
FILES = "files"
PAGES = "pages"
CERTIFICATES = "certificates"
#: The table of the waiting deliveries in that directory, for spreadsheets and for programs.
CSV_TABLE = "waiting.csv"
JSON_TABLE = "waiting.json"
#: Part of the path of each key in a working directory.
WORK_DIRECTORY = "/people/work/"
_USES = {"signature": "signing", "authentication": "authentication", "certificate_signing": "CA"}


def name_use(usage: str) -> str:
    """Return the word by which a person knows a key's usage."""
    return _USES.get(usage, "encryption")


class Progress(TypedDict):
    """What the earlier tasks of a run have done. People are given by their IDs."""

    #: By the text of an event, the people to whom it has happened.
    events: dict[str, list[str]]
    #: By person, the problem for which later tasks skip them.
    problems: dict[str, ErrorRow]
    #: What the operator must tell the recovery agents.
    instructions: list[str]


class Totals(TypedDict):
    """The numbers of people, and of the files and pages that have not been taken."""

    listed: int
    with_keys: int
    left: int
    #: Those to whom anything has happened in this run.
    changed: int
    failed: int
    files: int
    pages: int


class OpenRevocations(TypedDict):
    """The PEM certificates to offer to the CAs."""

    to_revoke: list[str]
    #: Those that the vault notes as revoked.
    to_confirm: list[str]
    #: Those of both lists whose keys are stolen.
    compromised: list[str]


class Awaited(TypedDict):
    """The numbers of people whose files wait for others."""

    #: For a CA's approval.
    pending: int
    #: For the agents, who release their old keys.
    histories: int


class HistoryRequest(TypedDict):
    """The keys of one owner in a person's history, with the options of recovery_request and key_recovery."""

    person: str
    key_owner: str
    reason: str
    expires_in: str
    folder: str
    #: The option ``keys`` of recovery_request.
    wanted: list[dict[str, str]]


class HistoryResult(TypedDict):
    """The outcome of a HistoryRequest."""

    person: str
    key_owner: str
    #: Empty if there is no request, as in check mode.
    request_id: str
    letter_lines: list[str]
    #: Whether the request is in joint letters, which ``letter_lines`` then describes.
    is_joined: bool
    #: Whether the request is new, or lacks approvals. ``error`` then names those.
    awaits_agents: bool
    error: ErrorRow | None


class Options(RecoveryGroupOptions, StateDirOptions, PolicyOptions):
    """The module's options. The station receives only ``state_dir`` and ``directory``."""

    people: object
    columns: object
    domains: object
    keys: list[dict[str, Any]] | None
    issuer: object
    passwords_to: str | None
    plaintext_pages: bool
    page_text: object
    profile: object
    trusted_roots: object
    directory: str | None
    ahead: str
    before: str | None
    keep_valid: bool
    departures: int | None
    confirm: list[str]
    resend: list[str]
    new_device: list[str]
    add_device: list[str]
    lost_device: list[str]
    reason: str | None
    revoked_by_hand: list[str]
    obstacle: str | None
    previous: Progress | None
    issuer_problems: dict[str, ErrorRow] | None
    history_results: list[HistoryResult] | None
    revoked: list[dict[str, Any]] | None


class InspectRequest(TypedDict):
    """The paths of the files and pages that were still on the station at the last run."""

    waiting: list[str]
    #: Those of a station that has left the inventory. This one may be its replacement, or the same under a new name.
    inherited: list[str]


class Work(TypedDict):
    """The state of one working directory."""

    #: By path, the ID of the key in each key file; empty if the file is unreadable.
    keys: dict[str, str]
    #: The SHA-256 digest of the first file that PACK has written; empty if there is none, or if a file or the page is
    #: no longer intact. It remains after the release.
    digest: str
    #: Whether the release has begun, so that the file may have been taken.
    is_released: bool


class Station(TypedDict):
    """What the station has."""

    time: str
    #: The absolute form of the option ``directory``; by default ``<state_dir>/people``.
    directory: str
    #: The parent of the working directories.
    work_directory: str
    #: By token.
    work: dict[str, Work]
    #: Those of the requested paths that exist. If their directory is missing or cannot be read, the step fails or,
    #: below a state directory without working directories, finds none: a share that is not mounted is not emptied.
    #: An inherited path is also not found if this station has never created its directory.
    waiting: list[str]
    #: By FILES and PAGES, the directories of those paths that have the same real path as that subdirectory.
    directory_aliases: dict[str, list[str]]
    #: By file name, the SHA-256 fingerprint of each certificate in CERTIFICATES; empty if the file has none.
    certificates: dict[str, str]
    #: By the location of a key in a working directory, the path of the note that its certificate was refused.
    refusals: dict[str, str]
    #: By the ID of each key that has left this station, the path of its certificate. The name begins with the person.
    delivered: dict[str, str]
    #: By the name ``<person>_<key ID>.pem``, the SHA-256 fingerprint of each certificate that has left in a file.
    receipts: dict[str, str]
    #: By name, the SHA-256 digest of each existing table; empty if it is unreadable or has other permissions.
    tables: dict[str, str]


class PackedKey(TypedDict):
    """A key of a package. The file at ``key`` must be in the package's working directory, and have this key."""

    key: str
    key_id: str
    usage: str
    #: The path of the key's certificates and their chain, which need not exist for a recovered key.
    certificate: str
    #: Further PEM certificates: other ones of the key, and those of their CAs.
    more_certificates: list[str]


class PageText(TypedDict):
    """What a page states besides the password."""

    id: str
    name: str
    addresses: list[str]
    #: One name, or one for each key of the package, in their order.
    file_names: list[str]
    #: Whether the file has the person's old decryption keys, and no new key.
    is_history: bool
    is_for_added_device: bool
    is_after_loss: bool
    #: The keys whose certificates the person must select.
    current_key_ids: list[str]
    #: The firm's text in place of the steps, or empty.
    own_steps: str


class Package(TypedDict):
    """The content of a delivery's PKCS#12 files and their page."""

    token: str
    profile: str
    keys: list[PackedKey]
    page: PageText
    #: In PEM, the CAs that the inventory or an issuer has supplied. None is from the vault.
    ca_certificates: list[str]


class PackRequest(TypedDict):
    """The packages to write. One stays as it is if its keys, recipient, profile, ID and file name are the same."""

    #: The help desk's DER certificate in base64, or None for plaintext pages.
    recipient: str | None
    packages: list[Package]


class PackRow(TypedDict):
    """The outcome for one package."""

    token: str
    #: The SHA-256 digest of the first file, once all are read back and have their keys; empty after an error.
    digest: str
    error: ErrorRow | None
    #: What the file lacks, such as the chain of a certificate.
    advice: list[MessageRow]


class Release(TypedDict):
    """Where the written files and page of a working directory go. A repetition continues it, and copies nothing."""

    token: str
    files: list[str]
    page: str


class ChangeRequest(TypedDict, total=False):
    """Changes that involve no key file, in this order."""

    #: The paths of files and pages to delete.
    withdraw: list[str]
    #: The tokens of the working directories to delete. One that still has a key file is refused.
    clear: list[str]
    #: The tokens of the working directories to create.
    start: list[str]
    release: list[Release]
    #: The names of the files to delete from CERTIFICATES.
    unpublish: list[str]
    #: By file name, the PEM certificates to write to CERTIFICATES.
    publish: dict[str, str]
    #: By name, the text of the tables to write.
    tables: dict[str, str]


class ChangeReply(TypedDict):
    """By token, path or file name, the changes that have failed. All others are made."""

    errors: dict[str, ErrorRow]


INSPECT: Step[InspectRequest, Station, None] = Step("inspect")
PACK: Step[PackRequest, None, PackRow] = Step("pack")
CHANGE: Step[ChangeRequest, ChangeReply, None] = Step("change")
