# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A list or a certificate that people cannot rely on fails the run until it is corrected."""

import datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import help_desk, staff_list

TEXT = "id,name,email,left\n1,Jürgen Berg,j@example.com,\n"


@pytest.fixture(name="path")
def _path(tmp_path):
    return tmp_path / "staff.csv"


def read(path, content, domains=()):
    path.write_bytes(content)
    return problem_ends.call(lambda: messages.report(*staff_list.read(str(path), domains=domains).advice))


@pytest.mark.parametrize("name", [b"J?rgen", b"X'5a6fc3ab'", "MÃ¼ller".encode(), "£ukasz".encode(), b"S\xf8ren"])
def test_a_garbled_name_gets_no_certificate_and_delays_no_departure(path, name):
    rows = [
        b"1,%s,a@example.com," % name,
        b"2,%s,b@example.com,2020-01-31" % name,
        "3,JOÃO Groß,c@example.com,".encode(),
    ]
    path.write_bytes(b"\n".join([b"id,name,email,left", *rows]))
    people = staff_list.read(str(path))
    assert [row.id for row in people.rows] == ["2", "3"]
    assert [mistake.person_id for mistake in people.mistakes] == ["1"]


def test_a_cut_off_list_fails_until_it_is_exported_again(path):
    run = read(path, TEXT.encode()[:-3])
    problem_ends.check("list-cut-off", run, "Export the list again", lambda _problem: path.write_bytes(TEXT.encode()))


def test_domains_that_nobody_has_fail_until_they_are_corrected(path):
    domains = {"exmaple.com"}
    run = read(path, TEXT.encode(), domains)
    problem_ends.check("nobody-in-mail-domains", run, "Correct", lambda _problem: domains.add("example.com"))


def build_certificate(remaining_days):
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string("CN=Help desk")
    end = times.now() + datetime.timedelta(days=remaining_days)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, end - datetime.timedelta(days=365), end)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.DER)


def test_the_help_desks_certificate_fails_once_it_is_overdue():
    certificates = [build_certificate(20)]
    run = problem_ends.call(lambda: messages.report(*help_desk.check_expiry(certificates[-1], times.now())))
    assert run({}).succeeded
    certificates.append(build_certificate(10))

    def renew(_problem):
        certificates.append(build_certificate(365))

    problem_ends.check("help-desk-certificate-overdue", run, "Renew it", renew)


def test_a_misspelt_attribute_fails_until_it_is_corrected():
    people = [{"id": "a1", "name": "Anna Berg", "email": "anna@example.com", "terminationDate": "2020-01-31"}]
    columns = {"left": "terminatonDate"}

    run = problem_ends.call(lambda: messages.report(*staff_list.read(people, columns).advice))
    problem_ends.check("mapped-column-misspelt", run, "spelling", lambda _: columns.update(left="terminationDate"))


def test_a_status_that_was_not_requested_fails_until_it_is():
    person = {"id": "a1", "name": "Anna Berg", "email": "anna@example.com"}

    run = problem_ends.call(lambda: messages.report(*staff_list.read([person], {"enabled": "accountEnabled"}).advice))
    problem_ends.check(
        "mapped-status-absent", run, "Request that attribute", lambda _: person.update(accountEnabled=True)
    )


def test_an_attribute_with_another_number_is_no_misspelling():
    people = [{"id": "a1", "name": "Anna Berg", "email": "anna@example.com", "extensionAttribute2": "Sales"}]
    (message,) = staff_list.read(people, {"left": "extensionAttribute1"}).advice
    assert message.id == "mapped-column-absent"


def test_a_numeric_id_fails_until_it_is_in_quotes():
    person = {"id": 83, "name": "Anna Berg", "email": "anna@example.com"}

    run = problem_ends.call(lambda: messages.report(*staff_list.read([person]).advice))
    problem_ends.check("numeric-ids", run, "in quotes", lambda _: person.update(id="0123"))
