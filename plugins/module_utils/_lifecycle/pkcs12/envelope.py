# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encrypt a file to its owner's certificate, as bare CMS or as the attachment of an S/MIME mail.

- ``cms``: AuthEnvelopedData with AES-256-GCM, like everything that this collection seals. ``openssl cms`` decrypts it.
- ``eml``: S/MIME (RFC 8551) with EnvelopedData, AES-256-CBC, and RSA PKCS#1 v1.5 or ECDH, because most mail programs
  support neither GCM nor OAEP. The attachment has its own password and MAC, so the unauthenticated envelope reveals
  nothing and allows no undetected change.

The mail's header is not encrypted, and names no key.
"""

from __future__ import annotations

import base64
import os
import re
from dataclasses import dataclass

from ..._base import fips
from ..._base.errors import OptionError, record_missing_library
from ..._custody.sealing import cms_parts, cms_seal
from ..._pki.keys import der

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
    from cryptography.hazmat.primitives import padding
    from cryptography.hazmat.primitives.asymmetric import padding as rsa_padding
    from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
except ImportError as error:
    record_missing_library(error)

_ENVELOPED_DATA = der.oid("1.2.840.113549.1.7.3")
_AES256_CBC = der.oid("2.16.840.1.101.3.4.1.42")
_RSA = der.write(der.SEQUENCE, der.oid("1.2.840.113549.1.1.1"), der.write(der.NULL))
_PRINTABLE = re.compile(r"[ -~]*")
_SAFE_FILE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}")


@dataclass(frozen=True)
class MailHeader:
    """The header of a mail. Sender and recipient may be empty; ``attachment_name`` is the attachment's file name."""

    sender: str
    recipient: str
    subject: str
    attachment_name: str


def check_mail_header(mail: MailHeader) -> None:
    """Raise OptionError unless each header field is short, printable ASCII, so that it stays on its own line."""
    for option, text in (("from", mail.sender), ("to", mail.recipient), ("subject", mail.subject)):
        if not _PRINTABLE.fullmatch(text) or len(text) > 200:
            raise OptionError(f"encrypt_to.{option}: it must be at most 200 printable ASCII characters")


def encrypt_as_cms(content: bytes, certificate: bytes) -> bytes:
    """Encrypt content to a DER certificate, and return the DER CMS message.

    Raises:
        FormatError: The certificate is not suitable for encryption.
    """
    return cms_seal.seal_to_certificate(content, certificate)


def encrypt_as_mail(content: bytes, certificate: bytes, mail: MailHeader, media_type: str) -> bytes:
    """Return an S/MIME mail that is encrypted to a DER certificate, and has the content as its attachment.

    Raises:
        FormatError: The certificate is not suitable for encryption.
    """
    file_name = mail.attachment_name if _SAFE_FILE_NAME.fullmatch(mail.attachment_name) else "key.p12"
    attachment_lines = [
        f'Content-Type: {media_type}; name="{file_name}"',
        "Content-Transfer-Encoding: base64",
        f'Content-Disposition: attachment; filename="{file_name}"',
        "",
        _encode_base64_lines(content),
        "",
    ]
    attachment = "\r\n".join(attachment_lines).encode("ascii")
    enveloped = _encode_enveloped(attachment, certificate)

    header = {"From": mail.sender, "To": mail.recipient, "Subject": mail.subject}
    lines = [f"{name}: {text}" for name, text in header.items() if text]
    lines += [
        "MIME-Version: 1.0",
        'Content-Type: application/pkcs7-mime; smime-type=enveloped-data; name="smime.p7m"',
        "Content-Transfer-Encoding: base64",
        'Content-Disposition: attachment; filename="smime.p7m"',
        "",
        _encode_base64_lines(enveloped),
        "",
    ]
    return "\r\n".join(lines).encode("ascii")


def _encode_enveloped(content: bytes, certificate: bytes) -> bytes:
    """Encrypt content to a certificate, and return a DER ContentInfo with EnvelopedData (RFC 5652 section 6.1)."""
    recipient = cms_parts.read_certificate_recipient(certificate)
    content_key = os.urandom(32)
    iv = os.urandom(16)
    if recipient.is_rsa:
        try:
            encrypted_key = recipient.public_key.encrypt(content_key, rsa_padding.PKCS1v15())
        except (ValueError, InternalError, UnsupportedAlgorithm) as error:
            alternative = "export as CMS, or to a recipient with an EC certificate"
            raise OptionError(fips.explain("RSA PKCS#1 v1.5 encryption", alternative)) from error
        recipient_info = cms_parts.encode_transport_recipient(recipient, encrypted_key, _RSA)
        version = 0  # key transport with issuer and serial number
    else:
        recipient_info = cms_seal.wrap_key_with_ecdh(content_key, recipient)
        version = 2  # key agreement

    padder = padding.PKCS7(128).padder()
    padded = padder.update(content) + padder.finalize()
    encryptor = Cipher(algorithms.AES(content_key), modes.CBC(iv)).encryptor()
    ciphertext = encryptor.update(padded) + encryptor.finalize()

    algorithm = der.write(der.SEQUENCE, _AES256_CBC, der.write(der.OCTET_STRING, iv))
    encrypted_content_info = der.write(der.SEQUENCE, cms_parts.DATA, algorithm, der.write(0x80, ciphertext))
    recipient_infos = der.write(der.SET, recipient_info)
    enveloped_data = der.write(der.SEQUENCE, der.write_integer(version), recipient_infos, encrypted_content_info)
    return der.write(der.SEQUENCE, _ENVELOPED_DATA, der.write(0xA0, enveloped_data))


def _encode_base64_lines(content: bytes) -> str:
    """Encode content as base64 in CRLF-separated lines of 64 characters."""
    text = base64.b64encode(content).decode("ascii")
    return "\r\n".join(text[start : start + 64] for start in range(0, len(text), 64))
