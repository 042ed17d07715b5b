# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Play everyone in this scenario but the operator.

office.py DIRECTORY create                 enrol the agents, start the vault, and create the CA's and help desk's keys
office.py DIRECTORY certify_ca MINUTES     install the CA on its host, with a new certificate that lasts this long
office.py DIRECTORY observe STEP           hand over the station's files and pages, and print the outcome as JSON
office.py DIRECTORY approve OWNER REQUEST  two of the three agents approve a recovery request
office.py DIRECTORY destroy                stop the vault, and remove the directory
"""

from __future__ import annotations

import datetime
import json
import shutil
import subprocess
import sys
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(CHECKOUT / "tests/lib"), str(CHECKOUT / ".build/collections")]

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.serialization import pkcs12
from encrypted_data.mail_device import MailDevice, open_page
from plays import host_side, story
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import Server

STATION = "host1"
CA_HOST = "host2"
PEOPLE = "/var/lib/keyops/people"
PEM = serialization.Encoding.PEM


def run_on(host: str, command: str, stdin: bytes = b"") -> bytes:
    """Run a shell command as root on an SSH host, and return its output."""
    ssh = ["ssh", "-F", str(CHECKOUT / ".build/fleet-people/ssh_config"), host, "sudo", command]
    return subprocess.run(ssh, input=stdin, stdout=subprocess.PIPE, check=True).stdout


def create(directory: Path) -> None:
    directory.mkdir(mode=0o700)
    for name in ("certificates", "devices", "mail"):
        (directory / name).mkdir()
    scene = story.create_scene(directory)
    (directory / "groups.json").write_text(json.dumps(scene.groups()))
    _start_vault(scene)

    usages = {"root": "keyCertSign,cRLSign", "ca": "keyCertSign,cRLSign", "helpdesk": "keyEncipherment"}
    for name, usage in usages.items():
        files = ("-keyout", directory / f"{name}.key", "-out", directory / f"{name}.pem")
        content = ("-subj", f"/CN=Example {name}", "-days", "3650", "-addext", f"keyUsage=critical,{usage}")
        host_side.openssl("req", "-x509", "-newkey", "rsa:3072", "-noenc", *files, *content)
    # No certificate begins before its root, and openssl does not backdate.
    (directory / "root.pem").write_bytes(_certify(directory, "root", datetime.timedelta(days=3650)))


def _start_vault(scene: story.Scene) -> None:
    """Start OpenBao. Each duty and each agent gets a token with only its own policy from the role vault."""
    cluster = Cluster(scene.folder / "cluster")
    cluster.up(1)
    server = Server(cluster, scene.agents)
    vaults = {agent.name: server.log_in(agent.name) for agent in scene.agents}
    logins = {duty: {"token": server.log_in(duty)["token"]} for duty in ("archiver", "restorer")}
    address = {"backend": "openbao", "url": cluster.nodes[0].url, "ca_cert": str(cluster.ca_cert)}
    vaults["operator"] = {**address, "auth_method": "token", "logins": logins}
    (scene.folder / "vaults.json").write_text(json.dumps(vaults))


def certify_ca(directory: Path, minutes: str) -> None:
    certificate = _certify(directory, "ca", datetime.timedelta(minutes=int(minutes)))
    run_on(CA_HOST, "install -D -m 600 /dev/null /srv/ca/ca.key")
    run_on(CA_HOST, "dd status=none of=/srv/ca/ca.key", (directory / "ca.key").read_bytes())
    run_on(CA_HOST, "dd status=none of=/srv/ca/ca.pem", certificate + (directory / "root.pem").read_bytes())


def _certify(directory: Path, name: str, lifetime: datetime.timedelta) -> bytes:
    """Return a PEM certificate from the root that is like a CA's self-signed one, and valid since yesterday."""
    root = _read_certificate(directory / "root.pem")
    root_key = serialization.load_pem_private_key((directory / "root.key").read_bytes(), None)
    template = _read_certificate(directory / f"{name}.pem")
    now = datetime.datetime.now(datetime.UTC)
    builder = x509.CertificateBuilder(
        issuer_name=root.subject,
        subject_name=template.subject,
        public_key=template.public_key(),
        serial_number=x509.random_serial_number(),
    )
    builder = builder.not_valid_before(now - datetime.timedelta(days=1)).not_valid_after(now + lifetime)
    for kind in (x509.BasicConstraints, x509.KeyUsage, x509.SubjectKeyIdentifier):
        extension = template.extensions.get_extension_for_class(kind)
        builder = builder.add_extension(extension.value, extension.critical)
    return builder.sign(root_key, hashes.SHA256()).public_bytes(PEM)


def _read_certificate(path: Path) -> x509.Certificate:
    return x509.load_pem_x509_certificate(path.read_bytes())


def observe(directory: Path, step: str) -> None:
    """Print what people have after a run. A certificate is named PERSON/STEP/USAGE, after its first delivery.

    files: The keys in each new file.
    subjects: The names and addresses in the new certificates.
    address_book: The certificates in the station's address book.
    revoked: By reason, the certificates in the CA's CRL.
    readable: By person, the mail that their device decrypts. Each encryption certificate has received one.
    left_on_station: The files that have a private key or a password, once the files and pages have been taken.
    """
    taken = directory / "taken" / step
    _take_files(taken)
    files = []
    for path in sorted(taken.glob("files/*")):
        page = open_page(taken / "pages" / f"{path.stem}.txt.p7m", directory / "helpdesk.key")
        assert page["File"] == path.name
        files.append(_receive_file(directory, step, path, page["ID"], page["Password"]))

    names = _name_certificates(directory)
    address_book = [names[_read_certificate(path).serial_number] for path in taken.glob("certificates/*")]
    outcome = {
        "files": files,
        "subjects": sorted({_format_subject(path) for path in directory.glob(f"certificates/*/{step}/*")}),
        "address_book": sorted(address_book),
        "revoked": _read_revocations(directory, names),
        "readable": {path.name: _list_readable_mail(directory, path.name) for path in directory.glob("devices/*")},
        "left_on_station": _list_secret_files(),
    }
    print(json.dumps(outcome))


def _take_files(taken: Path) -> None:
    """Move the files and pages off the station, and copy its address book."""
    taken.mkdir(parents=True)
    archive = run_on(STATION, f"tar -c -C {PEOPLE} files pages certificates")
    subprocess.run(["tar", "-x", "-C", taken], input=archive, check=True)
    run_on(STATION, f"find {PEOPLE}/files {PEOPLE}/pages -type f -delete")


def _receive_file(directory: Path, step: str, path: Path, person: str, password: str) -> list[str]:
    """Import a file on its person's device, use its new keys, and return the names of all its keys' certificates."""
    device = MailDevice(directory / "devices" / person, directory / "root.pem")
    device.import_file(path, password)

    content = pkcs12.load_pkcs12(path.read_bytes(), password.encode())
    names = set()
    for entry in filter(None, [content.cert, *content.additional_certs]):
        certificate = entry.certificate
        usage = certificate.extensions.get_extension_for_class(x509.KeyUsage).value
        if usage.key_cert_sign:
            continue
        name = _name_certificates(directory).get(certificate.serial_number)
        if name is None:
            name = f"{person}/{step}/{'signing' if usage.digital_signature else 'encryption'}"
            _write(directory / "certificates" / name, certificate.public_bytes(PEM))
        if usage.digital_signature:
            assert certificate in device.list_signers(), f"NSS does not sign with {name}"
        elif not (directory / "mail" / name).exists():
            _send_mail(directory, name)
        names.add(name)
    return sorted(names)


def _write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("xb") as file:
        file.write(content)


def _send_mail(directory: Path, name: str) -> None:
    """Encrypt a certificate's name to that certificate."""
    options = ("-encrypt", "-binary", "-aes256", "-outform", "DER")
    mail = host_side.openssl("cms", *options, directory / "certificates" / name, stdin=name.encode())
    _write(directory / "mail" / name, mail)


def _name_certificates(directory: Path) -> dict[int, str]:
    """Return the names of all delivered certificates, by serial number."""
    base = directory / "certificates"
    return {_read_certificate(path).serial_number: str(path.relative_to(base)) for path in base.glob("*/*/*")}


def _format_subject(path: Path) -> str:
    certificate = _read_certificate(path)
    (name,) = certificate.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    alternative_names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    (address,) = alternative_names.get_values_for_type(x509.RFC822Name)
    return f"{name.value} <{address}>"


def _read_revocations(directory: Path, names: dict[int, str]) -> dict[str, list[str]]:
    text = run_on(CA_HOST, "find /srv/ca -name crl.pem -exec cat {} +")
    if not text:
        return {}
    crl = x509.load_pem_x509_crl(text)
    assert crl.is_signature_valid(_read_certificate(directory / "ca.pem").public_key())
    revoked: dict[str, list[str]] = {}
    for entry in crl:
        reason = entry.extensions.get_extension_for_class(x509.CRLReason).value.reason
        revoked.setdefault(reason.value, []).append(names[entry.serial_number])
    return {reason: sorted(certificates) for reason, certificates in revoked.items()}


def _list_readable_mail(directory: Path, person: str) -> list[str]:
    device = MailDevice(directory / "devices" / person, directory / "root.pem")
    texts = [device.decrypt(path) for path in directory.glob("mail/*/*/*")]
    return sorted(text for text in texts if text is not None)


def _list_secret_files() -> list[str]:
    """Return the station's keys, PKCS#12 files and pages, except the key that signs its recovery requests."""
    by_name = "-name '*.p12' -o -name '*.p7m'"
    by_content = "-exec grep -qE 'PRIVATE KEY|^Password:' {} ';'"
    command = f"find /var/lib/keyops -type f ! -name requester.key '(' {by_name} -o {by_content} ')' -print"
    return run_on(STATION, command).decode().splitlines()


def approve(directory: Path, owner: str, request_id: str) -> None:
    vaults = json.loads((directory / "vaults.json").read_text())
    for name in ("agent-1", "agent-3"):
        agent = story.Agent(name, directory / "agents" / name)
        agent.approve(story.Scene(directory).vault_path, request_id, owner, vault=vaults[name])


def destroy(directory: Path) -> None:
    if directory.exists():
        Cluster(directory / "cluster").down()
        shutil.rmtree(directory)


def main(directory: str, action: str, *arguments: str) -> None:
    actions = {"create": create, "certify_ca": certify_ca, "observe": observe, "approve": approve, "destroy": destroy}
    actions[action](Path(directory), *arguments)


if __name__ == "__main__":
    main(*sys.argv[1:])
