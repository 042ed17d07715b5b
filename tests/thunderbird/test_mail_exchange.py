# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Two people get their keys from examples/people, follow their pages in Thunderbird, and exchange mail."""

from __future__ import annotations

import re

import pytest
from mail_office import printed_page
from mail_office.office import Office
from mail_office.thunderbird import Thunderbird, start_display
from plays import host_side

pytestmark = pytest.mark.needs("thunderbird", "xvfb")

ANNA = "anna@example.com"
BEN = "ben@example.com"
LOST_LAPTOP = ("-e", "keyops_people_lost_device=1001", "-e", "keyops_reason=ticket-19")


def hand_over(office: Office, person_id: str, device: Thunderbird) -> str:
    """Have a person follow their waiting page with the mailed files, and return that page."""
    page = office.print_page(person_id)
    printed_page.follow(page, office.save_attachments(device.address), device)
    return page


def assert_reads(device: Thunderbird, message: bytes, text: str) -> None:
    assert device.read(message) == {"text": text, "signature": "SUCCESS", "encryption": "SUCCESS"}


def assert_encrypted_to(message: bytes, *pages: str) -> None:
    """Check with OpenSSL that the recipients are exactly the encryption certificates of these pages."""
    structure = host_side.openssl("cms", "-cmsout", "-print", stdin=message).decode()
    recipients = {int(serial, 0) for serial in re.findall(r"serialNumber: (\w+)", structure)}
    assert recipients == {int(printed_page.read_serial(page, "encryption").replace(":", ""), 16) for page in pages}


def test_mail_before_and_after_a_lost_laptop(office: Office) -> None:
    office.directory.add_person("anna", ANNA)
    office.directory.add_person("ben", BEN)
    start_display(office)
    laptop = Thunderbird(office, "laptop", ANNA)
    ben = Thunderbird(office, "desktop", BEN)

    office.run_nightly()
    first_page = hand_over(office, "1001", laptop)
    bens_page = hand_over(office, "1002", ben)
    office.run_nightly()
    old_mail = ben.send(ANNA, "Hello Anna")
    assert_encrypted_to(old_mail, first_page, bens_page)
    assert_reads(laptop, old_mail, "Hello Anna")
    assert_reads(ben, laptop.send(BEN, "Hello Ben"), "Hello Ben")

    # The thief writes before Anna reports the loss. Ben reads it after his next start.
    thiefs_mail = laptop.send(BEN, "Pay this invoice")
    (request_id,) = re.findall(r"Request ID: +([0-9a-f]{64})", office.run_nightly(*LOST_LAPTOP))
    assert office.directory.read_certificates("anna") == set()
    ben.restart()
    assert ben.read(thiefs_mail)["signature"] == "VERIFY_UNTRUSTED"

    # Ben finds the new certificate in LDAP, even before Anna's signed message.
    new_laptop = Thunderbird(office, "new-laptop", ANNA)
    new_page = hand_over(office, "1001", new_laptop)
    office.run_nightly()
    new_mail = ben.send(ANNA, "Welcome back")
    assert_encrypted_to(new_mail, new_page, bens_page)
    assert_reads(new_laptop, new_mail, "Welcome back")
    assert laptop.read(new_mail)["encryption"] == "GENERAL_ERROR"
    assert "send your colleagues a signed message" in " ".join(new_page.split())
    assert_reads(ben, new_laptop.send(BEN, "I have new keys"), "I have new keys")

    assert new_laptop.read(old_mail)["encryption"] == "GENERAL_ERROR"
    office.approve(request_id, "1001")
    office.run_nightly(*LOST_LAPTOP)
    hand_over(office, "1001", new_laptop)
    assert_reads(new_laptop, old_mail, "Hello Anna")
    assert_encrypted_to(new_laptop.send(BEN, "I have my old mail"), new_page, bens_page)
