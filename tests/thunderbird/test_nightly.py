# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules of the nightly play in examples/people, with OpenBao, slapd and an SMTP server."""

from __future__ import annotations

import csv
import ssl
from pathlib import Path

from mail_office.office import Office

NAME_WITH_SYNTAX = '{{ 6 * 7 }} "Zoë", Bcc: *)(cn=*'
ADDRESS_WITH_SYNTAX = "b*@example.com"


def write_staff(office: Office, *rows: list[str]) -> None:
    with (office.repository / "staff.csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file).writerows([["id", "name", "email", "profile", "left"], *rows])


def read_certificate(directory: Path, pattern: str) -> bytes:
    (path,) = directory.glob(pattern)
    return ssl.PEM_cert_to_DER_cert(path.read_text().split("-----END")[0] + ssl.PEM_FOOTER)


def test_files_are_mailed_once_and_ldap_follows_the_address_book(office: Office) -> None:
    directory = office.directory
    book = office.people_dir / "certificates"
    foreign = read_certificate(office.repository, "helpdesk.pem")
    for number in range(500):  # OpenLDAP's default limit
        directory.add_person(f"other{number}", f"other{number}@example.com")
    directory.add_person("anna", "Anna@example.com", foreign)
    directory.add_person("ben", "ben@example.com")
    anna = ["1001", "Anna Berg", "anna@example.com", "mobile"]
    zoe = ["1003", NAME_WITH_SYNTAX, ADDRESS_WITH_SYNTAX, "", ""]
    mistake = ["1004", "Dan Eddy", "no address", "", ""]

    # A relay that does not answer is not tried for each file.
    write_staff(office, [*anna, ""], zoe, mistake)
    office.sink.hangs_up = True
    assert "1 more were not tried" in office.run_nightly(fails=True)
    assert office.sink.connections == 2
    office.sink.hangs_up = False

    # Neither a wrong row nor a refused recipient stops the other mail.
    office.sink.refused.add("anna@example.com")
    assert "mailbox unavailable" in office.run_nightly(fails=True)
    assert len(office.save_attachments(ADDRESS_WITH_SYNTAX)) == 1
    assert NAME_WITH_SYNTAX in office.print_page("1003")

    office.sink.refused.clear()
    office.run_nightly("--check", fails=True)
    assert office.sink.mailboxes == {}

    # Only the refused files are sent again. Zoë's address is not a pattern for Ben's.
    output = office.run_nightly(fails=True)
    files = office.save_attachments("anna@example.com")
    assert len(files) == len(set(files)) == 2
    assert f"add an LDAP entry with the address {ADDRESS_WITH_SYNTAX}" in output
    assert directory.read_certificates("ben") == set()

    # The wrong row alone fails the play, but only after it has published.
    directory.add_person("Zoë", ADDRESS_WITH_SYNTAX)
    office.run_nightly(fails=True)
    assert directory.read_certificates("anna") == {foreign, read_certificate(book, "1001_*encryption*")}

    write_staff(office, [*anna, "2020-01-31"], zoe)
    office.run_nightly()
    assert len(office.read_crl()) == 2
    assert directory.read_certificates("anna") == {foreign}
    assert directory.read_certificates("Zoë") == {read_certificate(book, "1003_*encryption*")}

    assert "changed=0" in office.run_nightly()
    assert office.sink.mailboxes == {}

    limited = "cn=limited,dc=example,dc=com"
    directory.add_account(limited)
    assert "size.prtotal=unlimited" in office.run_nightly("-e", f"ldap_bind_dn={limited}", fails=True)
