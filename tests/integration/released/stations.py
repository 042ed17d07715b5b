# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read anna's files and the CA's certificates in a recorded scenario of the playbook ``people``."""

from __future__ import annotations

import re
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.serialization import pkcs12
from plays.host_side import openssl
from simulation.staff import accept_unrevocable

from .recordings import Recording


def list_on_station(old: Recording, kind: str) -> list[Path]:
    return sorted(old.directory.glob(f"station/state/people/{kind}/anna_*"))


def list_issued(old: Recording) -> set[x509.Certificate]:
    paths = old.directory.glob("ca/ca-records/*/issued/*.pem")
    return {x509.load_pem_x509_certificate(path.read_bytes()) for path in paths}


def list_revoked(old: Recording) -> set[x509.Certificate]:
    serials = {entry.serial_number for entry in x509.load_pem_x509_crl(old.find_crl().read_bytes())}
    return {certificate for certificate in list_issued(old) if certificate.serial_number in serials}


def is_for_signing(certificate: x509.Certificate) -> bool:
    return certificate.extensions.get_extension_for_class(x509.KeyUsage).value.digital_signature


def read_certificates(old: Recording, file: Path) -> set[x509.Certificate]:
    """Open a waiting file with the password on its page, and return the person's certificates in it."""
    delivery = re.sub(r"-(encryption|signing)-\d+$", "", file.stem)  # the profile mobile has several files for a page
    page = file.parents[1] / "pages" / f"{delivery}.txt.p7m"
    key = old.directory / "help-desk.key"
    text = openssl("cms", "-decrypt", "-binary", "-inform", "DER", "-in", page, "-inkey", key)
    password = re.search(rb"Password: +(\S+)", text)[1]
    _key, first, others = pkcs12.load_key_and_certificates(file.read_bytes(), password)
    return {certificate for certificate in (first, *others) if certificate.subject != certificate.issuer}


def state_missing_crls(old: Recording) -> None:
    """Take the porting guide's step for a station whose CAs name no CRL in their certificates."""
    shared = old.facts["shared"]
    if "authority" in shared["keyops_issuer"]:
        shared["keyops_issuer"]["authority"]["crl_url"] = False
    entries = old.facts["hosts"]["station"]["keyops_people_keys"]
    if any("tasks" in entry.get("issuer", shared["keyops_issuer"]) for entry in entries):
        shared["keyops_audit_accepted"] = [*shared.get("keyops_audit_accepted", ()), *accept_unrevocable(old.now)]
