# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The refusal matrix: one row per rule, each on real files, through the real way: facts, gather, judge.

A row makes its files in a workshop and says what it expects: a class of refusal, or the usage that is accepted.
"""

from __future__ import annotations

import hashlib
import json
import os
import ssl
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
import yaml
from harness import post_quantum_support
from key_files import converted_keys

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors, receipt_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import DeclaredUsageOnlyRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import (
    directory_certificates,
    eligibility,
    evidence_gathering,
    usages,
    vouched_certificates,
    vouched_evidence,
)

KT, KA = "key_transport", "key_agreement"
KU_ONE, MAIL_AND_CLIENT = "keyUsage = critical, keyEncipherment", "extendedKeyUsage = emailProtection, clientAuth"
EFS, APPLICATIONS = "extendedKeyUsage = 1.3.6.1.4.1.311.10.3.4", "1.3.6.1.4.1.311.21.10 = DER:"
#: What authorities issue for encryption beside the usual form. None of it lets a key sign: see test_no_form_signs.
ENCRYPTION_ONLY = {
    "EFS": [EFS],
    "EFS recovery": ["extendedKeyUsage = 1.3.6.1.4.1.311.10.3.4.1", "basicConstraints = CA:FALSE"],
    "EFS, both": [f"{EFS}, 1.3.6.1.4.1.311.10.3.4.1", f"{APPLICATIONS}30:0e:30:0c:06:0a:2b:06:01:04:01:82:37:0a:03:04"],
    "mail and clientAuth": [KU_ONE, MAIL_AND_CLIENT],
    "mail and clientAuth, data too": ["keyUsage = critical, keyEncipherment, dataEncipherment", MAIL_AND_CLIENT],
}
KU_RSA, KU_EC = "keyUsage = critical, keyEncipherment, dataEncipherment", "keyUsage = critical, keyAgreement"
DUAL_USE = "keyUsage = critical, keyEncipherment, digitalSignature"


@dataclass(frozen=True)
class Case:
    """What a row has made: the key, what the user says, and what else plays a part."""

    key: Path
    usage: str | None = None
    certificates: tuple[Path, ...] = ()
    accept: bool = False
    search: tuple[Path, ...] = ()
    authorized_keys: tuple[Path, ...] = ()
    registered: bool = False
    frozen: str | None = None
    vouched: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Row:
    name: str
    expected: str
    make: Callable = field(repr=False)


def judge(workshop, case: Case) -> str:
    """The way that archiving goes."""
    facts = key_file.read_facts(case.key.read_bytes())
    named = evidence_gathering.read_named_certificates([str(path) for path in case.certificates])
    subject = evidence_gathering.KeyToExamine(
        facts, str(case.key), case.usage, named, case.accept, vouched=case.vouched
    )
    places = workshop.places(*case.authorized_keys)
    gathered = evidence_gathering.gather([subject], str(workshop.state), [str(path) for path in case.search], places)
    usage = eligibility.check_archivable(gathered.evidence[0])
    eligibility.check_against_vault(facts.key_id, case.registered, case.frozen)
    return usage


# --- what the rows are made of ----------------------------------------------------------------------------------------


def key_of(algorithm: str, usage: str | None = None, **further: object) -> Callable:
    return lambda workshop: Case(workshop.key(algorithm), usage, **further)


def bound(algorithm: str, inside: str, usage: str | None = None, **further: object) -> Callable:
    """A key that carries a usage inside itself."""
    return lambda workshop: Case(workshop.bind(workshop.key(algorithm), inside), usage, **further)


def marked(algorithm: str, bits: str, *certified: str, usage: str | None = None, **further: object) -> Callable:
    """A key with another program's keyUsage attribute, a BIT STRING in hex, and perhaps a certificate beside it."""

    def make(workshop) -> Case:
        key = workshop.mark(workshop.key(algorithm), bytes.fromhex(bits))
        if certified:
            workshop.certificate(key, *certified)
        return Case(key, usage or (KA if algorithm == "ec" else KT), **further)

    return make


def openssh(kind: str, usage: str, *options: str) -> Callable:
    return lambda workshop: Case(workshop.openssh_key(kind, *options), usage, accept=True)


def converted_from_ssh(destination: str | None, passphrase: str | None = None) -> Callable:
    """An X25519 key whose original's public key or, with a passphrase, private key is at this path of the host."""

    def make(workshop) -> Case:
        private = workshop.openssh_key("ed25519")
        public = private.with_suffix(".pub")
        key = converted_keys.convert_file(private, workshop.keys / "key.pem")
        if passphrase is not None:
            workshop.run("ssh-keygen", "-p", "-a", 1, "-N", passphrase, "-f", private)
            private.rename(workshop.folder / destination)
        elif destination:
            public.rename(workshop.folder / destination)
        private.unlink(missing_ok=True)
        public.unlink(missing_ok=True)
        return Case(key, KA, accept=True)

    return make


def converted_from_certified(name: str, extension: str = "keyUsage = digitalSignature") -> Callable:
    """An X25519 key whose original has a certificate in the key's directory."""

    def make(workshop) -> Case:
        key = workshop.key("ed25519")
        workshop.certificate(key, extension, where=workshop.keys / name)
        return Case(converted_keys.convert_file(key, key), KA, accept=True)

    return make


def certified(algorithm: str, *extensions: str, usage: str = KT, named: bool = True, request: bool = False) -> Callable:
    """A key with one certificate (or request), named or lying in the key's own folder."""

    def make(workshop) -> Case:
        key = workshop.key(algorithm)
        path = (workshop.request if request else workshop.certificate)(key, *extensions)
        return Case(key, usage, (path,) if named else ())

    return make


def rsa(*extensions: str, **options: object) -> Callable:
    return certified("rsa", *extensions, **options)


def ec(*extensions: str, **options: object) -> Callable:
    return certified("ec", *extensions, usage=KA, **options)


def with_purpose(*purposes: str, **options: object) -> Callable:
    return rsa(KU_RSA, "extendedKeyUsage = " + ", ".join(purposes), **options)


def ssh_use(place: Callable) -> Callable:
    """A bound RSA key whose public key also stands where ``place(workshop, key)`` puts it."""

    def make(workshop) -> Case:
        key = workshop.bind(workshop.key("rsa"), KT)
        return Case(key, KT, authorized_keys=tuple(place(workshop, key) or ()))

    return make


def in_file(relative: str, before: str = "", after: str = "") -> Callable:
    def place(workshop, key: Path) -> None:
        path = workshop.folder / relative
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"# comment\n{before}{workshop.ssh_line(key).strip()}{after}\n")

    return place


def extra_file(workshop, key: Path) -> list[Path]:
    in_file("elsewhere/keys")(workshop, key)
    return [workshop.folder / "elsewhere/keys"]


def configured_file(workshop, key: Path) -> None:
    (workshop.sshd / "sshd_config").write_text("Port 22\nMatch User root\n  AuthorizedKeysFile none %h/.keys/%u\n")
    in_file("home/.keys/root")(workshop, key)


def ssh_certificate(workshop, key: Path) -> None:
    authority = workshop.folder / "ssh-ca"
    workshop.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", authority)
    public = workshop.folder / "user.pub"
    public.write_text(workshop.ssh_line(key))
    workshop.run("ssh-keygen", "-q", "-s", authority, "-I", "user", "-n", "root", public)
    (workshop.home / ".ssh/authorized_keys").write_bytes((workshop.folder / "user-cert.pub").read_bytes())


def lone_ssh_certificate(workshop, key: Path) -> None:
    """``id_rsa-cert.pub`` beside the key, and the public key gone."""
    ssh_certificate(workshop, key)
    (workshop.home / ".ssh/authorized_keys").unlink()
    (workshop.folder / "user-cert.pub").rename(workshop.keys / "key-cert.pub")


def linked_pub(workshop, key: Path) -> None:
    in_file("elsewhere/any")(workshop, key)
    (workshop.keys / "any.pub").symlink_to(workshop.folder / "elsewhere/any")


def lying_in(folder: str, link: bool = False) -> Callable:
    """A bound key whose file, or the file behind it, lies in this folder."""

    def make(workshop) -> Case:
        key = workshop.bind(workshop.key("rsa"), KT)
        moved = workshop.folder / folder / "any.key"
        moved.parent.mkdir(parents=True, exist_ok=True)
        key.rename(moved)
        if link:
            key.symlink_to(moved)
        return Case(key if link else moved, KT)

    return make


def receipt(algorithm: str, stated: str, usage: str | None = None) -> Callable:
    """A key without a usage of its own, for which this host has a receipt."""

    def make(workshop) -> Case:
        key = workshop.key(algorithm)
        key_id = key_file.read_facts(key.read_bytes()).key_id
        receipt_files.write_receipts(str(workshop.state), [Receipt(key_id, stated, "0" * 64, 0, "0" * 64)])
        return Case(key, usage)

    return make


def signing_receipt(workshop) -> Case:
    """Archiving never writes one."""
    key = workshop.key("rsa")
    key_id = key_file.read_facts(key.read_bytes()).key_id
    contents = {"format": "keyops-receipt/1", "key_id": key_id, "usage": "signature", "log_number": 0}
    digests = {"log_digest": "0" * 64, "sealed_key": "0" * 64}
    text = json.dumps({**contents, **digests}, sort_keys=True, separators=(",", ":"))
    (workshop.state / "receipts" / f"{key_id}.json").write_text(text)
    return Case(key, KT)


def foreign(workshop) -> Case:
    key, other = workshop.bind(workshop.key("rsa"), KT), workshop.key("rsa", "other.pem")
    return Case(key, KT, (workshop.certificate(other, KU_RSA),))


def chain(workshop) -> Case:
    """The certificate and that of its issuer in one file, as servers want them."""
    key = workshop.key("rsa")
    path = workshop.certificate(key, KU_RSA)
    path.write_bytes(path.read_bytes() + (workshop.folder / "ca.pem").read_bytes())
    return Case(key, KT, (path,))


def second_certificate(workshop) -> Case:
    """A good certificate is named; another one for the same key, beside it, signs."""
    key = workshop.key("rsa")
    workshop.certificate(key, "keyUsage = digitalSignature", where=workshop.keys / "zz-other.crt")
    return Case(key, KT, (workshop.certificate(key, KU_RSA),))


def in_the_key_file(workshop) -> Case:
    key = workshop.bind(workshop.key("rsa"), KT)
    certificate = workshop.certificate(key, "keyUsage = digitalSignature", where=workshop.folder / "one.pem")
    key.write_bytes(key.read_bytes() + certificate.read_bytes())
    return Case(key, KT)


def in_searched_folder(workshop) -> Case:
    key, folder = workshop.bind(workshop.key("rsa"), KT), workshop.folder / "certs"
    folder.mkdir()
    workshop.certificate(key, "keyUsage = digitalSignature", where=folder / "one.pem")
    return Case(key, KT, search=(folder,))


def behind_a_link(workshop) -> Case:
    """As certbot lays it out: the key is a link, and its certificate lies beside the file behind it."""
    key = workshop.bind(workshop.key("rsa"), KT)
    workshop.certificate(key, "keyUsage = digitalSignature")
    link = workshop.folder / "live" / "key.pem"
    link.parent.mkdir()
    link.symlink_to(key)
    return Case(link, KT)


def linked_certificate(workshop) -> Case:
    """The key is a file here, and its certificate a link to another folder."""
    key = workshop.bind(workshop.key("rsa"), KT)
    certificate = workshop.certificate(key, "keyUsage = digitalSignature", where=workshop.folder / "one.pem")
    (workshop.keys / "cert.pem").symlink_to(certificate)
    return Case(key, KT)


def beside(name: str, content: Callable) -> Callable:
    """A bound key, and a file in its folder with content that ``content(workshop, key)`` makes."""

    def make(workshop) -> Case:
        key = workshop.bind(workshop.key("rsa"), KT)
        (workshop.keys / name).write_bytes(content(workshop, key))
        return Case(key, KT, accept=True)

    return make


def certificate_of_another(workshop, form: str = "PEM") -> bytes:
    """What it says is no matter: it stands before something that hides the key's own."""
    path = workshop.certificate(workshop.key("ec", "other.pem"), KU_EC, where=workshop.folder / "other.crt")
    return workshop.run("openssl", "x509", "-in", path, "-outform", form)


LARGE = 1 << 20


def linked_large(workshop) -> Case:
    case = beside("cert.pem", lambda workshop, key: b"")(workshop)
    (workshop.keys / "cert.pem").unlink()
    (workshop.folder / "large.pem").write_bytes(certificate_of_another(workshop) + b"\n" * LARGE)
    (workshop.keys / "cert.pem").symlink_to(workshop.folder / "large.pem")
    return case


def links_to_no_files(workshop) -> Case:
    key = workshop.bind(workshop.key("rsa"), KT)
    for name, target in (("folder", "/usr"), ("none", "/nowhere"), ("device", "/dev/zero"), ("circle", "circle")):
        (workshop.keys / name).symlink_to(target)
    os.mkfifo(workshop.keys / "pipe")
    return Case(key, KT)


def der_with_text(workshop) -> Case:
    key = workshop.bind(workshop.key("rsa"), KT)
    path = workshop.certificate(key, "keyUsage = digitalSignature")
    workshop.run("openssl", "x509", "-in", path, "-outform", "DER", "-out", workshop.keys / "cert.der")
    path.unlink()
    return Case(key, KT)


def microsoft_request(workshop) -> Case:
    """Microsoft's own attribute for the extensions that a request asks for, instead of PKCS#9's."""
    key = workshop.bind(workshop.key("rsa"), KT)
    path = workshop.request(key, "keyUsage = digitalSignature")
    data = workshop.run("openssl", "req", "-in", path, "-outform", "DER")
    path.write_bytes(workshop.with_microsoft_attribute(data))
    return Case(key, KT)


def broken_extension(workshop) -> Case:
    """Whoever breaks an extension does not hide the certificate that way."""
    key = workshop.bind(workshop.key("rsa"), KT)
    workshop.certificate(key, "keyUsage = DER:30:03:01:01:ff")
    return Case(key, KT)


def compressed_point(workshop) -> Case:
    """The same key in another spelling: a request whose public key is a compressed point."""
    key = workshop.key("ec")
    workshop.run("openssl", "ec", "-in", key, "-conv_form", "compressed", "-out", workshop.folder / "compressed.pem")
    workshop.request(workshop.folder / "compressed.pem", "keyUsage = digitalSignature")
    return Case(workshop.bind(key, KA), KA)


def certtool_request(workshop) -> Case:
    key = workshop.key("rsa")
    template = workshop.folder / "template"
    template.write_text('cn = "user"\nencryption_key\nsigning_key\n')
    path = workshop.keys / "request.pem"
    workshop.run("certtool", "--generate-request", "--load-privkey", key, "--template", template, "--outfile", path)
    return Case(key, KT, (path,))


REFUSED = [
    # 1. types that can only sign, whatever is declared
    Row("ed25519", "SigningOnlyTypeRefused", key_of("ed25519", KA, accept=True)),
    Row("converted, host key", "ConvertedKeyRefused", converted_from_ssh("ssh/ssh_host_ed25519_key.pub")),
    Row("converted, private host key", "ConvertedKeyRefused", converted_from_ssh("ssh/ssh_host_ed25519_key", "")),
    Row("converted, user key", "ConvertedKeyRefused", converted_from_ssh("home/.ssh/id_ed25519.pub")),
    Row("converted, encrypted user key", "ConvertedKeyRefused", converted_from_ssh("home/.ssh/work", "passphrase")),
    Row("converted, authorized key", "ConvertedKeyRefused", converted_from_ssh("home/.ssh/authorized_keys")),
    Row("converted, .pub in its directory", "ConvertedKeyRefused", converted_from_ssh("keys/old.pub")),
    Row("converted, certificate", "ConvertedKeyRefused", converted_from_certified("cert.pem")),
    Row("converted, mislabelled certificate", "ConvertedKeyRefused", converted_from_certified("cert.pem", KU_EC)),
    Row("converted, old certificate", "ConvertedKeyRefused", converted_from_certified("cert.pem.0123456789abcdef")),
    Row("ed448", "SigningOnlyTypeRefused", key_of("ed448", KA, accept=True)),
    Row("dsa", "SigningOnlyTypeRefused", lambda workshop: Case(workshop.dsa_key(), KT, accept=True)),
    Row("rsassa-pss", "SigningOnlyTypeRefused", key_of("rsassa-pss", KT, accept=True)),
    Row("ed25519, nothing declared", "SigningOnlyTypeRefused", key_of("ed25519")),
    Row("ed25519, OpenSSH format", "SigningOnlyTypeRefused", openssh("ed25519", KA)),
    # 2. OpenSSH's own format
    Row("rsa, OpenSSH format", "OpenSshKeyRefused", openssh("rsa", KT, "-b", "2048")),
    Row("ec-p256, OpenSSH format", "OpenSshKeyRefused", openssh("ecdsa", KA, "-b", "256")),
    Row("ec-p384, OpenSSH format", "OpenSshKeyRefused", openssh("ecdsa", KA, "-b", "384")),
    Row("ec-p521, OpenSSH format", "OpenSshKeyRefused", openssh("ecdsa", KA, "-b", "521")),
    # 3. SSH
    Row("authorized_keys", "SshUseRefused", ssh_use(in_file("home/.ssh/authorized_keys"))),
    Row("authorized_keys2", "SshUseRefused", ssh_use(in_file("home/.ssh/authorized_keys2"))),
    Row(
        "authorized_keys, options before it",
        "SshUseRefused",
        ssh_use(in_file("home/.ssh/authorized_keys", 'command="echo \\"a b\\"",no-pty ', " user@host")),
    ),
    Row("AuthorizedKeysFile", "SshUseRefused", ssh_use(configured_file)),
    Row("/etc/ssh/authorized_keys/user", "SshUseRefused", ssh_use(in_file("ssh/authorized_keys/user"))),
    Row("/etc/ssh/authorized_keys", "SshUseRefused", ssh_use(in_file("ssh/authorized_keys"))),
    Row("SSH host key", "SshUseRefused", ssh_use(in_file("ssh/ssh_host_rsa_key.pub"))),
    Row("SSH .pub file beside the key", "SshUseRefused", ssh_use(in_file("keys/key.pem.pub"))),
    Row("id_rsa-cert.pub without id_rsa.pub", "SshUseRefused", ssh_use(lone_ssh_certificate)),
    Row("any .pub file in the key's folder", "SshUseRefused", ssh_use(in_file("keys/any.pub"))),
    Row(".pub file that is a link", "SshUseRefused", ssh_use(linked_pub)),
    Row("key file in .ssh", "SshUseRefused", lying_in("home/.ssh")),
    Row("key file below .ssh", "SshUseRefused", lying_in("home/.ssh/keys")),
    Row("key file behind a link in .ssh", "SshUseRefused", lying_in("home/.ssh", link=True)),
    Row("key file below /etc/ssh", "SshUseRefused", lying_in("ssh/keys")),
    Row("SSH user certificate", "SshUseRefused", ssh_use(ssh_certificate)),
    Row("named authorized_keys file", "SshUseRefused", ssh_use(extra_file)),
    # 4. declared, bound or received signing usage
    *(Row(f"declared {usage}", "SigningUsageRefused", key_of("rsa", usage)) for usage in sorted(usages.SIGNING)),
    *(Row(f"bound {usage}", "SigningUsageRefused", bound("rsa", usage, KT)) for usage in sorted(usages.SIGNING)),
    Row("bound key_transport, declared signature", "SigningUsageRefused", bound("rsa", KT, "signature")),
    Row("receipt of a signature key", "SigningUsageRefused", signing_receipt),
    # 5. no usage known
    Row("rsa, no usage", "UnknownUsageRefused", key_of("rsa", accept=True)),
    Row("ec-p256, no usage", "UnknownUsageRefused", key_of("ec")),
    # 6. an algorithm that cannot have the usage
    Row("rsa, key_agreement", "UsageAlgorithmRefused", key_of("rsa", KA, accept=True)),
    Row("ec-p256, key_transport", "UsageAlgorithmRefused", key_of("ec", KT, accept=True)),
    Row("x25519, key_transport", "UsageAlgorithmRefused", key_of("x25519", KT, accept=True)),
    Row("secp256k1, key_agreement", "UsageAlgorithmRefused", key_of("secp256k1", KA, accept=True)),
    Row("ec-p256, bound key_transport", "UsageAlgorithmRefused", bound("ec", KT)),
    Row("ec-p256, receipt of key_transport", "UsageAlgorithmRefused", receipt("ec", KT)),
    # 7. declared, bound and receipt's usage differ; dual use
    Row("bound to several usages", "UsageConflictRefused", bound("rsa", "digitalSignature, keyEncipherment", KT)),
    Row("bound to both nonsigning usages", "UsageConflictRefused", bound("ec", "keyEncipherment, keyAgreement", KA)),
    # 8. a certificate or request that lets the key sign
    *(
        Row(f"{kind} with {bit}", "SigningCertificateRefused", rsa(f"{KU_RSA}, {bit}", request=kind == "request"))
        for kind in ("certificate", "request")
        for bit in ("digitalSignature", "nonRepudiation", "keyCertSign", "cRLSign")
    ),
    Row("certificate only signs", "SigningCertificateRefused", rsa("keyUsage = digitalSignature", named=False)),
    Row(
        "ec certificate, dual use", "SigningCertificateRefused", certified("ec", f"{KU_EC}, digitalSignature", usage=KA)
    ),
    Row(
        "x25519 certificate, dual use", "SigningCertificateRefused", certified("x25519", f"{KU_EC}, cRLSign", usage=KA)
    ),
    Row("bit beyond the standard", "SigningCertificateRefused", rsa("keyUsage = DER:03:03:05:20:20")),
    Row("second certificate beside the named one", "SigningCertificateRefused", second_certificate),
    Row("certificate inside the key file", "SigningCertificateRefused", in_the_key_file),
    Row("certificate in a searched folder", "SigningCertificateRefused", in_searched_folder),
    Row("certificate behind a link", "SigningCertificateRefused", behind_a_link),
    Row("certificate that is a link to another folder", "SigningCertificateRefused", linked_certificate),
    Row("DER certificate", "SigningCertificateRefused", der_with_text),
    Row("request with Microsoft's attribute", "SigningCertificateRefused", microsoft_request),
    Row("request with a compressed point", "SigningCertificateRefused", compressed_point),
    Row("request by certtool", "SigningCertificateRefused", certtool_request),
    # 9. no key usage
    Row("certificate without key usage", "NoKeyUsageRefused", rsa("basicConstraints = CA:FALSE")),
    Row("certificate with no bit set", "NoKeyUsageRefused", rsa("keyUsage = DER:03:01:00")),
    Row("request without extensions", "NoKeyUsageRefused", rsa(request=True)),
    Row("request without key usage", "NoKeyUsageRefused", rsa("subjectAltName = email:a@b.example", request=True)),
    Row("extended key usage alone", "NoKeyUsageRefused", rsa("extendedKeyUsage = emailProtection")),
    # EFS alone is accepted, as it limits the key; what takes the limit away is not
    *(
        Row(f"EFS without key usage, {name}", "NoKeyUsageRefused", rsa(*extensions))
        for name, extensions in {
            "and any purpose": [f"{EFS}, anyExtendedKeyUsage"],
            "and mail": [f"{EFS}, emailProtection"],
            "and BitLocker": [f"{EFS}, 1.3.6.1.4.1.311.67.1.1"],
            "an authority": [EFS, "basicConstraints = CA:TRUE"],
            "constraints that cannot be read": [EFS, "basicConstraints = DER:04:00"],
            "another application policy": [EFS, f"{APPLICATIONS}30:0c:30:0a:06:08:2b:06:01:05:05:07:03:02"],
        }.items()
    ),
    Row("EFS with no bit set", "NoKeyUsageRefused", rsa(EFS, "keyUsage = DER:03:01:00")),
    Row("EFS with a key usage that cannot be read", "NoKeyUsageRefused", rsa(EFS, "keyUsage = DER:04:00", named=False)),
    Row("EFS with an empty application policy", "NoKeyUsageRefused", rsa(EFS, f"{APPLICATIONS}30:00", named=False)),
    Row("EFS that signs", "SigningCertificateRefused", rsa(EFS, "keyUsage = digitalSignature, keyEncipherment")),
    Row("request for EFS without key usage", "NoKeyUsageRefused", rsa(EFS, request=True)),
    Row("key usage that cannot be read", "NoKeyUsageRefused", broken_extension),
    # 10. extended key usage
    *(
        Row(f"extended key usage {purpose}", "ExtendedKeyUsageRefused", with_purpose(purpose))
        for purpose in (
            *("anyExtendedKeyUsage", "serverAuth", "clientAuth", "codeSigning", "timeStamping", "OCSPSigning"),
            *("ipsecIKE", "msSmartcardLogin", "1.3.6.1.5.5.7.3.36", "1.3.6.1.5.5.7.3.21", "1.2.3.4.5"),
        )
    ),
    Row("one bad among good", "ExtendedKeyUsageRefused", with_purpose("emailProtection", "codeSigning")),
    # clientAuth is accepted beside emailProtection with keyEncipherment alone, where nobody can authenticate by it
    Row("clientAuth alone", "ExtendedKeyUsageRefused", rsa(KU_ONE, "extendedKeyUsage = clientAuth")),
    Row("clientAuth and EFS", "ExtendedKeyUsageRefused", rsa(KU_ONE, f"{EFS}, clientAuth")),
    Row("clientAuth, serverAuth", "ExtendedKeyUsageRefused", rsa(KU_ONE, f"{MAIL_AND_CLIENT}, serverAuth")),
    Row("clientAuth, any purpose", "ExtendedKeyUsageRefused", rsa(KU_ONE, f"{MAIL_AND_CLIENT}, anyExtendedKeyUsage")),
    Row("clientAuth by key agreement", "ExtendedKeyUsageRefused", ec(KU_EC, MAIL_AND_CLIENT)),
    Row("clientAuth that signs", "SigningCertificateRefused", rsa(f"{KU_ONE}, digitalSignature", MAIL_AND_CLIENT)),
    Row("clientAuth without key usage", "NoKeyUsageRefused", rsa(MAIL_AND_CLIENT)),
    Row("found, not named", "ExtendedKeyUsageRefused", with_purpose("clientAuth", named=False)),
    Row("request for clientAuth", "ExtendedKeyUsageRefused", with_purpose("clientAuth", request=True)),
    Row("empty extended key usage", "ExtendedKeyUsageRefused", rsa(KU_RSA, "extendedKeyUsage = DER:30:00")),
    # 11. another nonsigning usage in the certificate
    Row("rsa certificate for agreement", "UsageConflictRefused", rsa(KU_EC)),
    Row("ec certificate for transport", "UsageConflictRefused", ec(KU_RSA)),
    # 12. certificate for another key
    Row("certificate for another key", "ForeignCertificateRefused", foreign),
    # 13. what may be a certificate, and cannot be looked at
    Row(
        "large PEM beside the key",
        "EvidenceNotReadable",
        beside("all.pem", lambda workshop, key: certificate_of_another(workshop) + b"\n" * LARGE),
    ),
    Row(
        "large PEM with text before it",
        "EvidenceNotReadable",
        beside("all.pem", lambda workshop, key: b"text\n" * 999 + certificate_of_another(workshop) + b"\n" * LARGE),
    ),
    Row(
        "large DER beside the key",
        "EvidenceNotReadable",
        beside("all.der", lambda workshop, key: certificate_of_another(workshop, "DER") + b"\n" * LARGE),
    ),
    Row(
        "DER that is cut off",
        "EvidenceNotReadable",
        beside("cut.der", lambda workshop, key: certificate_of_another(workshop, "DER")[:-9]),
    ),
    Row(
        "PEM that is cut off",
        "EvidenceNotReadable",
        beside("cut.pem", lambda workshop, key: certificate_of_another(workshop)[:-40]),
    ),
    Row("link to a large PEM", "EvidenceNotReadable", linked_large),
    # 14. nothing but the user's word
    Row("declared only, rsa", "DeclaredUsageOnlyRefused", key_of("rsa", KT)),
    Row("declared only, ec-p256", "DeclaredUsageOnlyRefused", key_of("ec", KA)),
    # the vault's
    Row("in the signing register", "SigningRegisterRefused", bound("rsa", KT, registered=True)),
    Row("frozen", "FrozenRefused", bound("rsa", KT, frozen="a certificate with digitalSignature")),
    # another program's mark binds nothing: these are what openssl -keyex, Windows and .NET write
    *(
        Row(f"marked {bits}", "DeclaredUsageOnlyRefused", marked(algorithm, bits))
        for algorithm, bits in (("rsa", "03020410"), ("rsa", "03020010"), ("rsa", "03020520"), ("ec", "03020008"))
    ),
    Row("marked, nothing declared", "UnknownUsageRefused", bound("rsa", "dataEncipherment")),
    Row("marked as signing", "SigningUsageRefused", marked("rsa", "03020080", KU_RSA)),
    Row("marked for everything, user vouches", "DeclaredUsageOnlyRefused", marked("rsa", "03020090", accept=True)),
    Row("marked for everything, dual use", "SigningCertificateRefused", marked("rsa", "03020090", DUAL_USE)),
    Row("marked for nonRepudiation too", "UsageConflictRefused", marked("rsa", "030200d0", KU_RSA)),
    Row("marked for keyCertSign too", "UsageConflictRefused", marked("rsa", "03020094", KU_RSA)),
]

ACCEPTED = [
    Row("converted, original unknown", KA, converted_from_ssh(None)),
    Row("bound", KT, bound("rsa", KT)),
    Row("bound and declared", KA, bound("ec", KA, KA)),
    Row("another program's mark, certificate found", KT, marked("rsa", "03020410", KU_RSA)),
    Row("another program's mark, user vouches", KT, marked("rsa", "03020410", accept=True)),
    Row("marked for everything, certificate found", KT, marked("rsa", "03020090", KU_RSA)),
    Row("marked for everything, ec", KA, marked("ec", "03020090", KU_EC)),
    Row("x25519 without anything", KA, key_of("x25519")),
    Row("x448, declared", KA, key_of("x448", KA)),
    Row("declared, certificate named", KT, rsa(KU_RSA)),
    Row("declared, keyEncipherment only", KT, rsa("keyUsage = keyEncipherment")),
    *(
        Row(f"{name} without key usage", KT, rsa(*ENCRYPTION_ONLY[name]))
        for name in ("EFS", "EFS recovery", "EFS, both")
    ),
    Row("EFS without key usage, found", KT, rsa(EFS, named=False)),
    Row("EFS without key usage, ec", KA, ec(EFS)),
    Row("mail and clientAuth", KT, rsa(*ENCRYPTION_ONLY["mail and clientAuth"])),
    Row("mail and clientAuth, data too", KT, rsa(*ENCRYPTION_ONLY["mail and clientAuth, data too"])),
    Row("declared, certificate found", KT, rsa(KU_RSA, named=False)),
    Row("declared, request named", KT, rsa(KU_RSA, request=True)),
    Row("declared, ec request signed once", KA, ec(KU_EC, request=True)),
    Row("declared, encipherOnly", KA, ec(f"{KU_EC}, encipherOnly")),
    Row("x25519 certificate", KA, certified("x25519", KU_EC, usage=KA)),
    Row("chain in the named file", KT, chain),
    Row("receipt only", KT, receipt("rsa", KT)),
    Row("user vouches", KT, key_of("rsa", KT, accept=True)),
    *(
        Row(f"extended key usage {oid}", KT, with_purpose(oid))
        for oid in (
            *("emailProtection", "1.3.6.1.4.1.311.10.3.4", "1.3.6.1.4.1.311.10.3.4.1", "1.3.6.1.4.1.311.67.1.1"),
            "1.3.6.1.4.1.311.80.1",
        )
    ),
    Row("large text beside the key", KT, beside("log", lambda workshop, key: b"text\n" * LARGE)),
    Row("large other DER beside the key", KT, beside("x.der", lambda workshop, key: b"\x30\x84" + b"\x01" * 2 * LARGE)),
    Row("large binary beside the key", KT, beside("core", lambda workshop, key: b"\x7fELF" + b"\1" * 2 * LARGE)),
    Row("small other DER beside the key", KT, beside("y.der", lambda workshop, key: b"\x30\x82\x01\x01\x02\x01\x03")),
    Row("links that lead to no files", KT, links_to_no_files),
    Row(
        "another key's .pub file",
        KT,
        beside("o.pub", lambda workshop, key: workshop.ssh_line(workshop.key("ec", "o")).encode()),
    ),
    Row("commented out in authorized_keys", KT, ssh_use(in_file("home/.ssh/authorized_keys", "# "))),
]


POST_QUANTUM = [
    Row("ml-dsa-44", "SigningOnlyTypeRefused", key_of("ml-dsa-44")),
    Row("ml-dsa-65, mislabelled", "SigningOnlyTypeRefused", key_of("ml-dsa-65", KT, accept=True)),
    Row("ml-dsa-87, marked for encryption", "SigningOnlyTypeRefused", bound("ml-dsa-87", KT, KT)),
    Row("ml-dsa-87, certified for encryption", "SigningOnlyTypeRefused", certified("ml-dsa-87", KU_ONE)),
    Row("ml-kem, authentication", "SigningUsageRefused", key_of("ml-kem-768", "authentication")),
    Row("ml-kem, key_agreement", "UsageAlgorithmRefused", key_of("ml-kem-768", KA)),
    Row("ml-kem, dual use", "SigningCertificateRefused", certified("ml-kem-768", DUAL_USE, named=False)),
    Row("ml-kem, TLS", "ExtendedKeyUsageRefused", certified("ml-kem-1024", KU_ONE, "extendedKeyUsage = serverAuth")),
    Row("ml-kem, keyAgreement", "UsageConflictRefused", certified("ml-kem-1024", KU_EC)),
    Row("ml-kem-512", "KeyUnreadable", key_of("ml-kem-512", KT)),
    Row("ml-kem-768 without anything", KT, key_of("ml-kem-768")),
    Row("ml-kem-1024 certificate", KT, certified("ml-kem-1024", KU_ONE)),
]


@pytest.mark.needs("openssl-3.6")
@pytest.mark.parametrize("row", POST_QUANTUM, ids=lambda row: row.name)
def test_post_quantum_keys(workshop, row: Row) -> None:
    try:
        outcome = judge(workshop, row.make(workshop))
    except (errors.ArchiveRefusal, errors.KeyUnreadable) as error:
        outcome = type(error).__name__
    needs_newer_library = not post_quantum_support.IS_AVAILABLE and row.name != "ml-kem-512"
    assert outcome == ("AlgorithmUnavailable" if needs_newer_library else row.expected)


@pytest.mark.parametrize("row", REFUSED, ids=lambda row: row.name)
def test_refused(workshop, row: Row) -> None:
    with pytest.raises((errors.ArchiveRefusal, errors.KeyUnreadable)) as refused:
        judge(workshop, row.make(workshop))
    assert type(refused.value).__name__ == row.expected
    assert 40 < len(str(refused.value)) < 700


@pytest.mark.parametrize("row", ACCEPTED, ids=lambda row: row.name)
def test_accepted(workshop, row: Row) -> None:
    assert judge(workshop, row.make(workshop)) == row.expected


@pytest.mark.parametrize("name", ENCRYPTION_ONLY)
def test_no_form_signs(workshop, name: str) -> None:
    """openssl's own judgement of what the accepted forms are for.

    EFS: nothing that is not named may be done (RFC 5280 section 4.2.1.12). Mail and clientAuth: a client authenticates
    with digitalSignature or keyAgreement, and mail is signed with digitalSignature or nonRepudiation.
    """
    path = workshop.certificate(workshop.key("rsa"), *ENCRYPTION_ONLY[name])
    shown = workshop.run("openssl", "x509", "-in", path, "-noout", "-purpose").decode().splitlines()
    purposes = dict(line.split(" : ") for line in shown if " : " in line)
    signing = [
        "SSL client",
        "SSL server",
        "S/MIME signing",
        "Time Stamp signing",
        *(purpose for purpose in purposes if "CA" in purpose),
    ]
    # "Any" is a wildcard, and CRLs and OCSP are judged elsewhere: openssl looks at no extended key usage for them.
    assert {purposes[purpose] for purpose in signing if not purpose.startswith(("Any", "OCSP"))} == {"No"}


@pytest.mark.parametrize("what", ["file", "folder"])
def test_what_may_not_be_opened_is_refused(workshop, monkeypatch: pytest.MonkeyPatch, what: str) -> None:
    """As for a user other than root. Elsewhere a file does not count, and a folder that was asked for is an error."""
    case = beside("secret", lambda workshop, key: b"anything")(workshop)
    (workshop.folder / "far").mkdir(exist_ok=True)
    (workshop.folder / "far" / "secret").write_bytes(b"anything")
    real = os.open

    def forbidden(path: object, *rest: object, **more: object) -> object:
        if str(path).endswith("secret") or (what == "folder" and str(path) == closed):
            raise PermissionError(13, "Permission denied")
        return real(path, *rest, **more)

    monkeypatch.setattr(os, "open", forbidden)
    closed = str(workshop.keys)
    with pytest.raises(errors.EvidenceNotReadable, match="Permission denied"):
        judge(workshop, case)
    (workshop.keys / "secret").unlink()
    closed = str(workshop.folder / "far")
    far = replace(case, search=(workshop.folder / "far",))
    if what == "file":
        assert judge(workshop, far) == KT
    else:
        with pytest.raises(errors.OptionError, match=r"far.*Permission denied"):
            judge(workshop, far)


@pytest.mark.parametrize("name", ["certs ", "cert", "certs/one.pem", ""])
def test_a_folder_to_search_must_be_there(workshop, name: str) -> None:
    """Or nothing would be looked at, and this key, whose certificate signs, archived."""
    case = in_searched_folder(workshop)
    with pytest.raises(errors.OptionError, match="search"):
        judge(workshop, replace(case, search=(f"{workshop.folder}/{name}" if name else name,)))


@pytest.mark.parametrize("below", ["", "www", "www/2026"])
def test_folders_of_links_are_searched(workshop, below: str) -> None:
    """As certbot lays them out."""
    case, live = in_searched_folder(workshop), workshop.folder / "live"
    (live / below).mkdir(parents=True)
    (live / below / "cert.pem").symlink_to(workshop.folder / "certs/one.pem")
    with pytest.raises(errors.SigningCertificateRefused):
        judge(workshop, replace(case, search=(live,)))


def test_what_lies_below_a_searched_folder_and_is_not_looked_at_is_reported(workshop) -> None:
    folder = workshop.folder / "certs"
    (folder / "a" / "b").mkdir(parents=True)
    for number in range(9):
        (folder / "a" / "b" / f"{number}.txt").write_text("text")
    assert not directory_certificates.search([str(folder)], max_files=12).not_looked_at
    (problem,) = directory_certificates.search([str(folder)], max_files=8).not_looked_at
    assert "more than 8 files" in problem


def test_every_class_of_refusal_has_a_row() -> None:
    classes = {cls.__name__ for cls in errors.ArchiveRefusal.__subclasses__()}
    decided_on_the_controller = {"DestroyedRefused", "HandoverDeclinedRefused", "RecoveryGroupRefused"}
    assert classes - {row.expected for row in REFUSED} == decided_on_the_controller


def test_a_csr_does_not_confirm_a_key_that_windows_marked_for_all_uses(workshop):
    key = workshop.mark(workshop.key("rsa"), bytes.fromhex("03020090"))
    csr = workshop.request(key, KU_RSA)

    with pytest.raises(DeclaredUsageOnlyRefused, match="Windows has marked"):
        judge(workshop, Case(key, KT, certificates=(csr,)))


@pytest.mark.parametrize("step", [1, -1], ids=["last", "first"])
@pytest.mark.parametrize(
    ("extensions", "refusal"),
    [
        (["keyUsage = digitalSignature"], errors.SigningCertificateRefused),
        (["basicConstraints = CA:FALSE"], errors.NoKeyUsageRefused),
        ([KU_EC, "extendedKeyUsage = codeSigning"], errors.ExtendedKeyUsageRefused),
        ([KU_ONE], errors.UsageConflictRefused),
    ],
)
def test_an_acceptable_certificate_does_not_hide_a_refused_one(workshop, extensions, refusal, step):
    key = workshop.key("ec")
    acceptable = workshop.certificate(key, KU_EC, where=workshop.folder / "acceptable.pem")
    refused = workshop.certificate(key, *extensions, where=workshop.folder / "refused.pem")

    with pytest.raises(refusal, match=r"refused\.pem"):
        judge(workshop, Case(key, KA, certificates=(acceptable, refused)[::step]))


# --- certificates that the operator vouches for -----------------------------------------------------------------------

ENCIPHER_ONLY, CA = "keyUsage = critical, encipherOnly", "basicConstraints = critical, CA:TRUE"


def sign_itself(workshop, key: Path, *extensions: str, name: str = "cert.pem", digest: str = "-sha256") -> Path:
    path, settings = workshop.keys / name, workshop.folder / "own.cnf"
    settings.write_text("\n".join(["[req]", "distinguished_name = name", "[name]", "[own]", *extensions, ""]))
    content = ("-subj", "/CN=application", "-config", settings, "-extensions", "own")
    workshop.run("openssl", "req", "-x509", "-new", "-key", key, *content, digest, "-out", path)
    return path


def read_fingerprint(certificate: Path) -> str:
    return hashlib.sha256(ssl.PEM_cert_to_DER_cert(certificate.read_text())).hexdigest()


def vouched(*extensions: str, then: Callable | None = None, algorithm: str = "rsa", **changes: object) -> Callable:
    """A declared key whose self-signed certificate is listed. ``then`` gets both files, and adds further evidence."""

    def make(workshop) -> Case:
        key = workshop.key(algorithm)
        certificate = sign_itself(workshop, key, *extensions)
        entries = frozenset({read_fingerprint(certificate), "encipherOnly"})
        if then:
            then(workshop, key, certificate)
        return replace(Case(key, KA if algorithm == "ec" else KT, accept=True, vouched=entries), **changes)

    return make


def issue_certificate(workshop, key: Path, certificate: Path, subject: str = "/CN=server") -> Path:
    path, public_key = workshop.keys / "issued.pem", workshop.public_key(workshop.key("ec", "server.pem"))
    content = ("-subj", subject, "-force_pubkey", public_key)
    workshop.run("openssl", "x509", "-new", *content, "-CA", certificate, "-CAkey", key, "-out", path)
    return path


def append_to_key(workshop, key: Path, certificate: Path) -> None:
    key.write_bytes(key.read_bytes() + certificate.read_bytes())


def move_into_key(workshop, key: Path, certificate: Path) -> None:
    append_to_key(workshop, key, certificate)
    certificate.unlink()


def combine_in_another_file(workshop, key: Path, certificate: Path) -> None:
    (workshop.keys / "zz-combined.pem").write_bytes(key.read_bytes() + certificate.read_bytes())


def combine_with_mark(workshop, key: Path, certificate: Path) -> None:
    move_into_key(workshop, workshop.bind(key, KT), certificate)


def add_second_silent(workshop, key: Path, certificate: Path) -> None:
    sign_itself(workshop, key, CA, name="second.pem")


def add_sibling(workshop, key: Path, certificate: Path) -> None:
    """Shibboleth's other key has a certificate with the same subject."""
    sign_itself(workshop, workshop.key("ec", "other.pem"), name="other-cert.pem")


def add_public_ssh_key(workshop, key: Path, certificate: Path) -> None:
    key.chmod(0o600)
    key.with_suffix(".pub").write_bytes(workshop.run("ssh-keygen", "-y", "-f", key))


def listed_from_ca(workshop) -> Case:
    key = workshop.key("rsa")
    return Case(key, KT, accept=True, vouched=frozenset({read_fingerprint(workshop.certificate(key))}))


def listed_from_namesake_ca(workshop) -> Case:
    """The certificate's issuer equals its subject, but another key has signed it."""
    authority = workshop.key("rsa")
    issued = issue_certificate(workshop, authority, sign_itself(workshop, authority, CA), "/CN=application")
    return Case(workshop.keys / "server.pem", KA, accept=True, vouched=frozenset({read_fingerprint(issued)}))


def listed_with_sha1(workshop) -> Case:
    key = workshop.key("rsa")
    certificate = sign_itself(workshop, key, digest="-sha1")
    return Case(key, KT, accept=True, vouched=frozenset({read_fingerprint(certificate)}))


NO_KEY_USAGE, CONFLICTING = "NoKeyUsageRefused", "UsageConflictRefused"
VOUCHED = [
    Row("silent", KT, vouched()),
    Row("silent with CA:TRUE", KT, vouched(CA)),
    Row("silent, EC", KA, vouched(algorithm="ec")),
    Row("silent, SHA-1", KT, listed_with_sha1),
    Row("another key with the same subject", KT, vouched(then=add_sibling)),
    Row("encipherOnly", KT, vouched(ENCIPHER_ONLY, CA, vouched=frozenset({"encipherOnly"}))),
    Row("encipherOnly in the key's file", KT, vouched(ENCIPHER_ONLY, then=move_into_key)),
    Row("not listed", NO_KEY_USAGE, vouched(vouched=frozenset({"encipherOnly", "0" * 64}))),
    Row("encipherOnly not listed", CONFLICTING, vouched(ENCIPHER_ONLY, vouched=frozenset())),
    Row("encipherOnly, EC", CONFLICTING, vouched(ENCIPHER_ONLY, algorithm="ec")),
    Row("keyAgreement, RSA", CONFLICTING, vouched(KU_EC)),
    Row("usage not accepted", "DeclaredUsageOnlyRefused", vouched(accept=False)),
    Row("encipherOnly, usage not accepted", "DeclaredUsageOnlyRefused", vouched(ENCIPHER_ONLY, accept=False)),
    Row("no usage", "UnknownUsageRefused", vouched(usage=None)),
    Row("declared for signing", "SigningUsageRefused", vouched(usage="signature")),
    Row("signing bit", "SigningCertificateRefused", vouched(DUAL_USE)),
    Row("encipherOnly and keyCertSign", "SigningCertificateRefused", vouched(f"{ENCIPHER_ONLY}, keyCertSign")),
    Row("purpose TLS", NO_KEY_USAGE, vouched("extendedKeyUsage = serverAuth")),
    Row("purpose mail", NO_KEY_USAGE, vouched("extendedKeyUsage = emailProtection")),
    Row("empty purposes", NO_KEY_USAGE, vouched("extendedKeyUsage = DER:30:00")),
    Row("unreadable purposes", NO_KEY_USAGE, vouched("extendedKeyUsage = DER:04:00")),
    Row("application policies", NO_KEY_USAGE, vouched(ENCRYPTION_ONLY["EFS, both"][1])),
    Row("encipherOnly with a purpose", CONFLICTING, vouched(ENCIPHER_ONLY, "extendedKeyUsage = emailProtection")),
    Row("empty key usage", NO_KEY_USAGE, vouched("keyUsage = DER:03:01:00")),
    Row("unreadable key usage", NO_KEY_USAGE, vouched("keyUsage = DER:30:03:01:01:ff")),
    Row("issued by a CA", NO_KEY_USAGE, listed_from_ca),
    Row("issued by a CA of the same name", NO_KEY_USAGE, listed_from_namesake_ca),
    Row("second silent certificate", NO_KEY_USAGE, vouched(then=add_second_silent)),
    Row("silent CSR", NO_KEY_USAGE, vouched(then=lambda workshop, key, _: workshop.request(key))),
    Row("used for SSH", "SshUseRefused", vouched(then=add_public_ssh_key)),
    Row("has issued a certificate", NO_KEY_USAGE, vouched(CA, then=issue_certificate)),
    Row("encipherOnly, has issued one", CONFLICTING, vouched(ENCIPHER_ONLY, CA, then=issue_certificate)),
    Row("only in the key's file", NO_KEY_USAGE, vouched(then=move_into_key)),
    Row("also in the key's file", NO_KEY_USAGE, vouched(then=append_to_key)),
    Row("with a copy of the key", NO_KEY_USAGE, vouched(then=combine_in_another_file)),
    Row("in the file of a marked key", NO_KEY_USAGE, vouched(then=combine_with_mark)),
    Row("marked for signing", "SigningUsageRefused", vouched(then=lambda shop, key, _: shop.bind(key, "signature"))),
    Row(
        "marked for all uses",
        "DeclaredUsageOnlyRefused",
        vouched(then=lambda workshop, key, _: workshop.mark(key, bytes.fromhex("03020490"))),
    ),
    Row("registered", "SigningRegisterRefused", vouched(registered=True)),
    Row("frozen", "FrozenRefused", vouched(frozen="certified for signing")),
]


@pytest.mark.parametrize("row", VOUCHED, ids=lambda row: row.name)
def test_vouching_removes_no_other_evidence(workshop, row: Row) -> None:
    try:
        outcome = judge(workshop, row.make(workshop))
    except errors.ArchiveRefusal as error:
        outcome = type(error).__name__
    assert outcome == row.expected


@pytest.mark.parametrize(("then", "expected"), [(combine_with_mark, True), (move_into_key, False)])
def test_only_a_recovered_key_may_share_its_file_with_a_silent_certificate(workshop, then, expected):
    case = vouched(then=then)(workshop)
    subject = evidence_gathering.KeyToExamine(
        key_file.read_facts(case.key.read_bytes()), str(case.key), KT, vouched=case.vouched
    )
    (evidence,) = evidence_gathering.gather([subject], str(workshop.state), [], workshop.places()).evidence
    evidence = replace(evidence, receipt_usage=KT)
    assert vouched_evidence.is_ignored(evidence, evidence.own_certificates[0]) is expected


def read_refusal(workshop, case: Case) -> str:
    with pytest.raises(errors.ArchiveRefusal) as refused:
        judge(workshop, case)
    return str(refused.value)


@pytest.mark.parametrize(
    "make", [vouched(), vouched(ENCIPHER_ONLY), vouched(then=add_second_silent)], ids=["silent", "encipherOnly", "two"]
)
def test_the_line_in_the_refusal_admits_the_key_and_keeps_other_entries(workshop, make):
    case = replace(make(workshop), vouched=frozenset({"1" * 64}))
    message = read_refusal(workshop, case)
    assert read_fingerprint(workshop.keys / "cert.pem") in message
    assert "only decrypts and never signs" in message

    printed = json.dumps(message)[:-1]
    variables = yaml.safe_load(printed[printed.index("keyops_vouched_certificates:") :])
    entries = vouched_certificates.parse(variables["keyops_vouched_certificates"])
    assert entries > case.vouched
    assert judge(workshop, replace(case, vouched=entries)) == KT


@pytest.mark.parametrize("entries", [(), ("1" * 64,)])
def test_the_refusal_says_that_no_listed_fingerprint_matches(workshop, entries):
    message = read_refusal(workshop, vouched(vouched=frozenset(entries))(workshop))
    assert ("None of the listed entries matches it" in message) == bool(entries)


def test_a_long_list_is_not_repeated_in_the_refusal(workshop):
    message = read_refusal(workshop, vouched(vouched=frozenset(str(digit) * 64 for digit in range(10)))(workshop))
    assert message.endswith(f"for all hosts: '{read_fingerprint(workshop.keys / 'cert.pem')}'")


@pytest.mark.parametrize(
    "make",
    [
        vouched(CA, then=issue_certificate),
        vouched(then=move_into_key),
        vouched(then=lambda workshop, key, _: workshop.request(key)),
        vouched("extendedKeyUsage = serverAuth"),
        listed_from_ca,
    ],
    ids=["CA", "key file", "CSR", "purpose", "issued"],
)
def test_vouching_is_not_offered_where_it_would_not_help(workshop, make):
    assert "keyops_vouched_certificates" not in read_refusal(workshop, replace(make(workshop), vouched=frozenset()))


def test_a_task_without_the_option_does_not_offer_vouching(workshop):
    assert "vouch" not in read_refusal(workshop, vouched(vouched=None)(workshop)).partition("cert.pem")[2]
