# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the PKCS#12 files and the page of a delivery into its working directory.

The password exists only in this process and on the page. A package that has been released is never written again.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from ..._base.errors import FileError, FormatError, OptionError, StateError
from ..._base.formats import canonical
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._custody.sealing import cms_seal
from ..._pki.discovery import describe
from ..._pki.keys import root_certificates
from ..._pki.usage import usages
from ..._protocol._people_keys import Package
from ..pkcs12 import passwords, pkcs12_mac, pkcs12_summary, pkcs12_write
from ..pkcs12.export_profiles import PROFILES, Profile
from . import packed_keys, pages
from .packed_keys import CheckedKey
from .work_directories import RESEND, Record, WorkDirectory

#: The provider that Windows chooses by default for an RSA key cannot sign with SHA-256.
_WINDOWS_PROVIDER = "Microsoft Software Key Storage Provider"
_UNKNOWN_ROOT = Message(
    "page-without-root",
    "the page has no fingerprint of the root, so the help desk must supply it unless devices already trust that root",
)
_MAX_NAME_LENGTH = 64


@dataclass(frozen=True)
class Outcome:
    """The digest of a package's first file, and whether this call has written it."""

    digest: str
    was_written: bool = False
    advice: list[Message] = field(default_factory=list)


def pack(package: Package, recipient: bytes | None, work: WorkDirectory, state_dir: str) -> Outcome:
    """Write a package, unless it is already written and intact.

    Args:
        recipient: The DER certificate to which the page is encrypted, or None for a plaintext page.
    """
    record = work.read_record()
    if record and record.is_released:
        repeat = offer("If another run has just done that, run this again", "repeat")
        raise StateError(
            f"{work.path}: its keys have been handed over, and are not written to another file",
            repeat + f"; otherwise {RESEND}",
        )
    request = _hash_request(package, recipient)
    if record and record.request == request and work.read_package(record):
        return Outcome(record.digest)

    profile = PROFILES.get(package["profile"])
    if profile is None:
        raise OptionError(f"profile: {package['profile']!r} is unknown; give one of {', '.join(PROFILES)}")
    keys, advice = packed_keys.read(package, work.path, state_dir)
    without_root = pages.list_without_root(package["page"], keys)
    if any(not root_certificates.is_root(key.certificates[0].der) for key in without_root):
        advice.append(_UNKNOWN_ROOT)
    password = passwords.generate()
    groups = [[key] for key in keys] if len(package["page"]["file_names"]) > 1 else [keys]
    files = [_encode_file(group, package["page"]["name"], password, profile) for group in groups]
    page = _protect_page(pages.render(package["page"], keys, password), recipient)

    for group, file, stored in zip(groups, files, work.write_package(files, page)):
        stored_ids = {key.key_id for key in pkcs12_summary.read(stored, password).keys}
        if stored != file or stored_ids != {key.key.facts.key_id for key in group}:
            raise FileError(f"{work.path}: a file does not read back as it was written; check the disk, and run again")

    digests = [canonical.hash_bytes(file) for file in files]
    # The paths of an interrupted release are kept, so that what it has staged is found and deleted.
    file_paths, page_path = (record.files, record.page) if record else ([], "")
    record = Record(request, digests, canonical.hash_bytes(page), file_paths, page_path)
    work.write_record(record)
    return Outcome(record.digest, was_written=True, advice=advice)


def _hash_request(package: Package, recipient: bytes | None) -> str:
    """Return a digest of what a written package must match: its keys, recipient, profile, person and file name."""
    text = package["page"]
    key_ids = sorted(item["key_id"] for item in package["keys"])
    parts = [key_ids, canonical.hash_bytes(recipient or b""), package["profile"], text["id"], *text["file_names"]]
    return canonical.hash_bytes(canonical.dumps(parts))


def _encode_file(keys: Sequence[CheckedKey], person_name: str, password: str, profile: Profile) -> bytes:
    """Return a PKCS#12 file with the keys, all their certificates, and those of their CAs."""
    entries = []
    chain: list[bytes] = []
    for key in keys:
        certificates = [certificate.der for certificate in key.certificates]
        first = certificates[0] if certificates else None
        name = _build_friendly_name(key, person_name)
        entries.append(pkcs12_write.Entry(key.key, first, name, _choose_provider(key, profile), certificates[1:]))
        chain += key.chain
    mac = pkcs12_mac.Mac(pkcs12_mac.HMAC, profile.mac_hash, profile.iterations)
    return pkcs12_write.write(entries, list(dict.fromkeys(chain)), password, profile, mac)


def _build_friendly_name(key: CheckedKey, person_name: str) -> str:
    """Return a name such as ``Anna Berg, signing 2027-01-31 (3fa9c2d1)``, which no other key of the person has."""
    # NSS reads what precedes a colon as a token's name, and a BMPString has only the Basic Multilingual Plane.
    characters = [character for character in pages.to_plain_line(person_name) if character <= "\uffff"]
    name = "".join(characters).replace(":", " ")[:_MAX_NAME_LENGTH].strip()
    words = [f"{name},", key.use]
    if key.certificates:
        not_before = describe.describe_certificate(key.certificates[0])["not_before"] or ""
        words.append(not_before.partition("T")[0])
    words.append(f"({key.key.facts.key_id[:8]})")
    return " ".join(words)


def _choose_provider(key: CheckedKey, profile: Profile) -> str | None:
    """Return the Windows provider for a key. Decryption keys, such as those of EFS, work in the default one."""
    if profile.name == "windows" and key.usage in usages.SIGNING:
        return _WINDOWS_PROVIDER
    return None


def _protect_page(page: bytes, recipient: bytes | None) -> bytes:
    """Encrypt a page to the help desk's certificate, if there is one."""
    if recipient is None:
        return page
    try:
        return cms_seal.seal_to_certificate(page, recipient)
    except FormatError as error:
        raise OptionError(f"keyops_people_passwords_to: {error.cause}", error.remedy) from error
