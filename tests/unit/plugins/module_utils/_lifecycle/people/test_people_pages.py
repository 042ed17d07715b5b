# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a person's page says to trust and to select."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from key_files.exporting import openssl, read_pkcs12
from key_files.people_station import Station, find_password

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.people import packed_keys, pages


@pytest.fixture
def station(tmp_path):
    return Station(tmp_path)


def deliver(station, package):
    """Return the page with single spaces, and the warnings."""
    warnings = station.deliver(package)["warnings"]
    return " ".join(station.page("a").read_text(encoding="utf-8").split()), warnings


def has_fingerprint(page, root):
    fingerprint = x509.load_pem_x509_certificate(root.encode()).fingerprint(hashes.SHA256())
    return fingerprint.hex().upper() in re.sub("[: ]", "", page)


def test_the_page_fits_a_sheet_with_each_serial_number_and_the_root(station):
    package = station.prepare("a", is_after_loss=True)
    page, _warnings = deliver(station, package)
    for use, key in zip(("encryption", "signing"), package["keys"]):
        (serial,) = re.findall(rf"Certificate for {use} .*? Serial (\S+)", page)
        certificate = x509.load_pem_x509_certificate(Path(key["certificate"]).read_bytes())
        assert int(serial.replace(":", ""), 16) == certificate.serial_number
    assert has_fingerprint(page, station.ca)
    lines = station.page("a").read_text().splitlines()
    assert len(lines) <= 60
    assert max(map(len, lines)) <= 78


def test_neither_the_vaults_root_nor_a_namesake_gets_a_fingerprint(station, tmp_path):
    package = station.prepare("a", ("key_agreement",), is_history=True)
    package["keys"][0]["more_certificates"] = [station.ca]
    package["ca_certificates"] = [Station(tmp_path / "other").ca]
    page, (left_out, warning) = deliver(station, package)
    assert "leaves out the CA certificate CN=CA" in left_out
    assert read_pkcs12(station.file("a"), station.read_password("a"))[1] == 1
    assert "SHA-256" not in page
    assert "ask your help desk for that root" in page
    assert "no fingerprint of the root" in warning


@pytest.mark.controller
def test_the_remedy_for_a_page_without_a_root_names_the_variable():
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries

    assert "keyops_trusted_roots" in entries.BY_ID["page-without-root"].remedy


def test_the_page_names_the_file_of_each_certificate(station):
    package = station.prepare("a", file_names=["a.p12", "b.p12"])
    keys, _warnings = packed_keys.read(package, str(Path(package["keys"][0]["key"]).parent), str(station.state))
    page = pages.render(package["page"], keys, "password").decode()
    assert re.findall(r"for (\w+).*\n.*\n +In +(\S+)", page) == [("encryption", "a.p12"), ("signing", "b.p12")]


def test_each_keys_own_file_has_the_root_and_the_same_password(station):
    package = {**station.prepare("a", file_names=["a.p12", "b.p12"]), "ca_certificates": [station.ca]}
    for key in package["keys"]:
        path = Path(key["certificate"])
        path.write_text(path.read_text().removesuffix(station.ca))
    station.pack(package)
    assert station.release("a") == {"a": "StateError"}
    assert station.release("a", "b") == {}

    for name, key in zip("ab", package["keys"]):
        assert read_pkcs12(station.file(name), station.read_password("a")) == ({key["key_id"]}, 2)
    assert "File:     a.p12\nFile:     b.p12\n\nPassword: " in station.page("a").read_text()


@pytest.mark.parametrize(
    ("usages", "text", "present", "absent"),
    [
        (("signature",), {"is_for_added_device": True}, "added device only", "for encryption"),
        (("key_agreement",), {"is_history": True}, "above for encryption", "for signing"),
        (("key_agreement",), {"is_history": True, "current_key_ids": []}, "Edit Trust", "Select"),
        (("key_agreement",), {"is_after_loss": True}, "Ask your colleagues", "signed message"),
        (("key_agreement", "signature"), {"is_after_loss": True}, "signed message", "iOS"),
        (("key_agreement",), {}, "iOS", "colleagues"),
    ],
)
def test_the_page_has_only_the_steps_that_apply(station, usages, text, present, absent):
    page, _warnings = deliver(station, station.prepare("a", usages, **text))
    assert present in page
    assert absent not in page


def test_the_firms_text_replaces_only_the_steps_and_stays_text(station):
    page, _warnings = deliver(station, station.prepare("a", own_steps="Öffnen {{ x }} %s\nPassword: siehe oben\f\x1b"))
    assert page.endswith("Öffnen {{ x }} %s Password: siehe oben")
    assert "Thunderbird" not in page
    assert has_fingerprint(page, station.ca)
    assert len(find_password(station.page("a").read_bytes())) == 29


def test_only_the_current_certificate_has_the_local_key_id_of_its_key(station):
    package = station.prepare("a", ("key_agreement",), is_history=True)
    (item,) = package["keys"]
    key = serialization.load_pem_private_key(Path(item["key"]).read_bytes(), None)
    item["more_certificates"] = [station.certify(key, "key_agreement", "Anna Old")]
    station.deliver(package)
    bags = openssl("pkcs12", "-in", station.file("a"), "-passin", f"pass:{station.read_password('a')}", "-nokeys")
    assert re.findall(rb"(?s)localKeyID.*?subject=CN ?= ?([\w ]+)", bags) == [b"Anna Berg", b"Anna Old"]
    keys = openssl(
        "pkcs12", "-in", station.file("a"), "-passin", f"pass:{station.read_password('a')}", "-nocerts", "-nodes"
    )
    of_key, current, older = re.findall(rb"localKeyID.*", keys + bags)
    assert of_key == current != older
