# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An Ansible module that makes the certificates in LDAP match the address book's encryption certificates.

A certificate belongs to each entry whose ``mail`` it names. Only certificates from ``issuers`` are ever removed.
The search filter is constant, and values are written in base64, so no name or address is read as syntax.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections import defaultdict
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

ATTRIBUTE = "usercertificate;binary"
SIZE_LIMIT_EXCEEDED = 4  # RFC 4511 section 4.1.9
OPTIONS = {
    "directory": {"type": "path", "required": True},
    "issuers": {"type": "list", "elements": "str", "required": True},
    "url": {"required": True},
    "base": {"required": True},
    "bind_dn": {"required": True},
    "password_file": {"type": "path", "required": True, "no_log": False},
}


def read_address_book(directory: Path) -> dict[bytes, set[bytes]]:
    """Return each encryption certificate in DER, with its addresses in lower case."""
    book = {}
    for path in directory.iterdir():
        if path.suffix != ".pem":
            continue
        certificate = x509.load_pem_x509_certificate(path.read_bytes())
        usage = certificate.extensions.get_extension_for_class(x509.KeyUsage).value
        if usage.key_encipherment or usage.key_agreement:
            names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            addresses = names.get_values_for_type(x509.RFC822Name)
            book[certificate.public_bytes(Encoding.DER)] = {address.encode().lower() for address in addresses}
    return book


def read_issuer(der: bytes) -> x509.Name | None:
    """Return the issuer's name, or None for a malformed certificate, which cannot be one of ours."""
    try:
        return x509.load_der_x509_certificate(der).issuer
    except ValueError, x509.InvalidVersion:
        return None


def read_entries(module: AnsibleModule, login: list[str]) -> list[dict[str, list[bytes]]]:
    """Return the attributes of all entries that have an address or a certificate."""
    command = ["ldapsearch", *login, "-LLL", "-o", "ldif-wrap=no", "-E", "pr=500/noprompt", "-b", module.params["base"]]
    command += ["(|(mail=*)(userCertificate=*))", "mail", ATTRIBUTE]
    status, output, error = module.run_command(command)
    if status == SIZE_LIMIT_EXCEEDED:
        module.fail_json(
            "Nothing was published or removed, because the server does not list all entries. In OpenLDAP, give "
            f"{module.params['bind_dn']} the limit size.prtotal=unlimited in the database's olcLimits."
        )
    if status != 0:
        module.fail_json(f"Nothing was published or removed, because ldapsearch has failed: {error.strip()}")

    entries = []
    for line in output.split("\n"):
        if not line or line.startswith("#"):
            continue
        name, text = line.split(":", 1)
        if name == "dn":
            entries.append(defaultdict(list))
        value = b64decode(text[1:]) if text.startswith(":") else text.strip().encode()
        entries[-1][name.lower()].append(value)
    return entries


def build_change(dn: bytes, withdrawn: set[bytes], new: set[bytes]) -> str:
    """Return LDIF that removes and adds single certificates."""
    lines = [f"dn:: {b64encode(dn).decode()}", "changetype: modify"]
    for operation, certificates in (("delete", withdrawn), ("add", new)):
        for der in certificates:
            lines += [f"{operation}: {ATTRIBUTE}", f"{ATTRIBUTE}:: {b64encode(der).decode()}", "-"]
    return "\n".join(lines)


def main() -> None:
    module = AnsibleModule(OPTIONS, supports_check_mode=True)
    options = module.params
    directory = Path(options["directory"])
    if not directory.exists():
        module.warn(f"Nothing was published or removed, because {directory} does not exist.")
        module.exit_json(changed=False, updated=[])
    book = read_address_book(directory)
    issuers = {x509.load_pem_x509_certificate(pem.encode()).subject for pem in options["issuers"]}
    login = ["-x", "-H", options["url"], "-D", options["bind_dn"], "-y", options["password_file"]]

    without_entry = set(book)
    updated = []
    problems = []
    for entry in read_entries(module, login):
        (dn,) = entry["dn"]
        addresses = {address.lower() for address in entry["mail"]}
        wanted = {der for der in book if book[der] & addresses}
        without_entry -= wanted
        present = set(entry[ATTRIBUTE])
        withdrawn = {der for der in present - wanted if read_issuer(der) in issuers}
        new = wanted - present
        if not (withdrawn or new):
            continue
        dry_run = ["-n"] if module.check_mode else []
        change = build_change(dn, withdrawn, new)
        status, _output, error = module.run_command(["ldapmodify", *login, *dry_run], data=change)
        if status == 0:
            updated.append(dn.decode())
        else:
            problems.append(f"{dn.decode()}: {error.strip()}")

    problems += sorted(f"add an LDAP entry with the address {min(book[der]).decode()}" for der in without_entry)
    if problems:
        module.fail_json("Not everything was published: " + "; ".join(problems), changed=bool(updated))
    module.exit_json(changed=bool(updated), updated=updated)


if __name__ == "__main__":
    main()
