# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the certificate to which the pages with the passwords are encrypted."""

from __future__ import annotations

import datetime
from collections.abc import Iterable

from ....module_utils._base.errors import FileError, OptionError
from ....module_utils._base.formats import times, x509_loading
from ....module_utils._base.fs import safe_files
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._custody.sealing import agent_certificate
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ..._ansible import controller_paths
from ..._certificates import due_dates
from ..._state.ledger.person import Delivery, Person

_VARIABLE = "keyops_people_passwords_to"
_PLAINTEXT_VARIABLE = "keyops_people_plaintext_pages"
#: No path is longer. Such a value may be a pasted key, which a message must not quote.
_MAX_PATH_LENGTH = 1024


def read_recipient(passwords_to: str | None, plaintext_pages: bool) -> bytes | None:
    """Return the help desk's DER certificate, or None for plaintext pages.

    Args:
        passwords_to: A PEM certificate, or its path on the controller.

    Raises:
        OptionError: Both options are set, or neither; or the certificate is not valid for encryption today.
    """
    if passwords_to and plaintext_pages:
        raise OptionError(f"{_VARIABLE}: it contradicts {_PLAINTEXT_VARIABLE}: true; remove one of them")
    if plaintext_pages:
        return None
    if not passwords_to:
        raise OptionError(
            f"{_VARIABLE}: it is missing; set it to the help desk's encryption certificate, or set "
            f"{_PLAINTEXT_VARIABLE}: true to leave the passwords readable on the station"
        )

    is_pasted = "-----" in passwords_to or "\n" in passwords_to or len(passwords_to) > _MAX_PATH_LENGTH
    text = passwords_to if is_pasted else _read_file(controller_paths.resolve(passwords_to))
    certificate = agent_certificate.read_certificate(text, _VARIABLE, times.now())
    agent_certificate.check_can_encrypt(certificate, _VARIABLE)
    return certificate


def read_page_text(value: object) -> str:
    """Return the firm's own steps for the page; empty if it has none."""
    if value and not isinstance(value, str):
        raise OptionError("keyops_people_page_text: it must be text; in YAML, begin it with |")
    return str(value or "")


def check_expiry(recipient: bytes, now: datetime.datetime) -> list[Message]:
    """Return a message if the help desk's DER certificate is due or overdue."""
    certificate = x509_loading.load_certificate(recipient)
    start = agent_certificate.get_validity_time(certificate, "not_valid_before")
    expiry = agent_certificate.get_validity_time(certificate, "not_valid_after")
    if expiry - now > due_dates.DEFAULT_AHEAD:
        return []
    cause = (
        f"{_VARIABLE}: the help desk's certificate expires on {expiry:%Y-%m-%d}, and no file is delivered after that"
    )
    if due_dates.compute_overdue_time(start, expiry, due_dates.DEFAULT_AHEAD) <= now:
        return [Message("help-desk-certificate-overdue", cause, place=_VARIABLE)]
    return [Message("help-desk-certificate-expires", cause, place=_VARIABLE)]


def check_waiting_pages(recipient: bytes, deliveries: Iterable[tuple[Person, Delivery]]) -> list[Message]:
    """Return advice for each waiting page that the key of the help desk's DER certificate cannot decrypt."""
    key_id = key_id_of_certificate(recipient)
    advice = []
    for person, delivery in deliveries:
        is_waiting = delivery.page in delivery.waiting and not delivery.is_withdrawn
        if is_waiting and delivery.page_key_id not in ("", key_id):
            variable = "keyops_people_add_device" if delivery.is_history else "keyops_people_resend"
            cause = f"{person.id}: only the help desk's former key decrypts {delivery.page}"
            remedy = Remedy(f"If that key is lost, name the person in {variable}")
            advice.append(Message("page-for-former-key", cause, remedy, place=person.id))
    return advice


def _read_file(path: str) -> bytes:
    try:
        existing = safe_files.read_existing(path, follow_links=True)
    except FileError as error:
        raise OptionError(f"{_VARIABLE}: {error.cause}", error.remedy) from error
    if existing is None:
        raise OptionError(
            f"{_VARIABLE}: {path} does not exist on the controller; a relative path starts where Ansible was started"
        )
    return existing.content
