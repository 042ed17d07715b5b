# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate a departed key owner's encrypted mail and files with openssl, in parallel, and keep their plaintexts.

    sent_mail.py CERTIFICATES FOLDER COUNT [VOLUME]

CERTIFICATES holds the owner's certificates, one ``.pem`` per generation of keys. The directory FOLDER receives:

- ``mail/maildir`` and ``mail/archive.mbox``: COUNT messages, encrypted to each generation in turn;
- ``files``: CMS files in DER and PEM;
- ``VOLUME``, if given (requires root): an NTFS image with EFS files for the owner's RSA keys;
- ``expected.json``: the plaintexts by container and number or path, and the numbers of the undecryptable messages.

One message in a hundred is corrupted, and five more are encrypted to an unrelated recipient.
"""

from __future__ import annotations

import base64
import json
import os
import random
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from encrypted_data.efs_image import CIPHERS as EFS_CIPHERS
from encrypted_data.efs_image import EfsFile, build_content, create_image

CIPHERS = ("-aes-256-cbc", "-aes-128-cbc", "-des3", "-aes-256-gcm")
#: Every third message is stored in the mbox file.
MBOX_INTERVAL = 3
#: Every tenth message is signed by its sender before it is encrypted.
SIGNED_INTERVAL = 10


def openssl(*arguments: object, stdin: bytes = b"") -> bytes:
    """Run openssl and return its standard output."""
    return subprocess.run(["openssl", *map(str, arguments)], input=stdin, capture_output=True, check=True).stdout


class Sender:
    """The sender of the mail. Every message is also encrypted to the sender's own certificate.

    Attributes:
        stranger: The certificate of an unrelated recipient.
    """

    def __init__(self, folder: Path, recipients: list[Path]) -> None:
        """Create keys and certificates in ``folder`` for a mail sender and for an unrelated recipient.

        ``recipients`` are the certificates to which mails are encrypted in turn.
        """
        self.recipients = recipients
        self.key = folder / "sender.key"
        self.certificate = folder / "sender.pem"
        self.stranger = folder / "stranger.pem"
        for key, certificate in ((self.key, self.certificate), (folder / "stranger.key", self.stranger)):
            names = ["-subj", f"/CN={certificate.stem}", "-keyout", key, "-out", certificate]
            openssl("req", "-x509", "-newkey", "rsa:2048", "-noenc", *names)

    def content(self, number: int) -> bytes:
        """Return the MIME content of a message. Every seventh message has an attachment."""
        rng = random.Random(number)
        text = "".join(f"line {line} of message {number}: {rng.getrandbits(160):040x}\r\n" for line in range(10))
        plain = f"Content-Type: text/plain; charset=utf-8\r\n\r\n{text}".encode()
        if number % 7:
            return plain

        attachment = base64.encodebytes(rng.randbytes(20_000)).replace(b"\n", b"\r\n")
        header = b'Content-Type: multipart/mixed; boundary="b%d"\r\n\r\n--b%d\r\n' % (number, number)
        attachment_header = (
            b"\r\n--b%d\r\nContent-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n\r\n" % number
        )
        return header + plain + attachment_header + attachment + b"--b%d--\r\n" % number

    def message(self, number: int, stranger: bool) -> tuple[bytes, bytes]:
        """Return the test mail with this number, encrypted with S/MIME, and its plaintext.

        With ``stranger``, it is encrypted to an unrelated certificate instead of one of the regular recipients.
        """
        content = self.content(number)
        if number % SIGNED_INTERVAL == 0:
            signer = ["-signer", self.certificate, "-inkey", self.key]
            content = openssl("cms", "-sign", "-nodetach", "-outform", "SMIME", *signer, stdin=content)
            content = content.replace(b"\r\n", b"\n").replace(b"\n", b"\r\n")  # as it will be encrypted
        headers = ["-from", "sender@example.org", "-to", "alice@example.com", "-subject", f"Message {number}"]
        sealed = openssl("cms", "-encrypt", "-outform", "SMIME", *headers, *self._to(number, stranger), stdin=content)
        return b"Message-ID: <%d@example.org>\nDate: Mon, 2 Nov 2026 10:00:00 +0000\n" % number + sealed, content

    def file(self, number: int) -> tuple[bytes, bytes]:
        """Return an encrypted CMS file (DER for odd numbers, otherwise PEM) and its plaintext."""
        content = random.Random(-number).randbytes(50_000)
        form = "DER" if number % 2 else "PEM"
        return openssl("cms", "-encrypt", "-binary", "-outform", form, *self._to(number, False), stdin=content), content

    def _to(self, number: int, stranger: bool) -> list:
        """Return the ``openssl cms`` arguments for the cipher, recipients and padding of the test mail ``number``.

        With ``stranger``, an unrelated certificate replaces the regular recipient.
        """
        recipient = self.stranger if stranger else self.recipients[number % len(self.recipients)]
        options = ["-recip", recipient]
        if number % 2 and b"rsaEncryption" in recipient.with_suffix(".txt").read_bytes():
            options += ["-keyopt", "rsa_padding_mode:oaep", "-keyopt", "rsa_oaep_md:sha256"]
        return [CIPHERS[number % len(CIPHERS)], "-recip", self.certificate, *options]


def corrupt_message(message: bytes, number: int) -> bytes:
    """Corrupt a message. Depending on ``number``, truncate it, damage the CMS header, or flip ciphertext bits."""
    header, separator, body = message.partition(b"\n\n")
    lines = body.splitlines(keepends=True)
    if number % 3 == 0:
        return header + separator + b"".join(lines[: len(lines) // 2])
    index = 0 if number % 3 == 1 else len(lines) * 3 // 4
    lines[index] = lines[index].swapcase()
    return header + separator + b"".join(lines)


def create_efs_volume(image: Path, certificates: list[Path]) -> dict[str, str]:
    """Create an NTFS image with one encrypted file per certificate and cipher; return base64 plaintexts by path."""
    files = []
    for certificate in certificates:
        for cipher in EFS_CIPHERS:
            path = f"Users/alice/{certificate.stem}/{cipher}.bin"
            content = build_content(f"{certificate.stem} {cipher}", 30_000)
            files.append(EfsFile(path, content, [certificate.read_text()], (), cipher))
    create_image(image, files)
    return {file.path: base64.b64encode(file.content).decode() for file in files}


def create_mail_and_files(certificates: Path, folder: Path, count: int, volume: str = "") -> dict:
    """Create ``count`` encrypted mails and some CMS files in ``folder``, for the certificates in a directory.

    If ``volume`` is given, also create an NTFS image of that name with EFS files.

    Returns:
        The plaintexts and the numbers of the undecryptable mails, which are also written to ``expected.json``.
    """
    for name in ("mail/maildir/cur", "mail/maildir/new", "mail/maildir/tmp", "files", "sender"):
        (folder / name).mkdir(parents=True)
    recipients = sorted(certificates.glob("*.pem"))
    sender = Sender(folder / "sender", recipients)
    for certificate in [*recipients, sender.stranger]:
        certificate.with_suffix(".txt").write_bytes(openssl("x509", "-in", certificate, "-noout", "-text"))

    numbers = range(count)
    # All these messages use AES-GCM, which detects the corruption.
    corrupted = {number for number in numbers if number % 100 == 51}
    foreign = {number for number in numbers if number % (count // 5) == 7}
    with ThreadPoolExecutor(2 * (os.cpu_count() or 1)) as pool:
        messages = list(pool.map(lambda number: sender.message(number, number in foreign), numbers))
        files = list(pool.map(sender.file, range(12)))

    expected: dict[str, dict] = {"maildir": {}, "mbox": {}, "files": {}}
    failing: dict[str, list] = {"maildir": [], "mbox": []}
    with (folder / "mail/archive.mbox").open("wb") as mbox:
        for number, (message, content) in enumerate(messages):
            kind = "mbox" if number % MBOX_INTERVAL == 0 else "maildir"
            if number in corrupted:
                message = corrupt_message(message, number)
            if kind == "mbox":
                mbox.write(b"From sender@example.org Mon Nov  2 10:00:00 2026\n" + message.rstrip(b"\n") + b"\n\n")
            else:
                (folder / f"mail/maildir/cur/{number:04}.host:2,S").write_bytes(message)
            if number in corrupted | foreign:
                failing[kind].append(number)
            else:
                expected[kind][number] = base64.b64encode(content).decode()

    for number, (encrypted, content) in enumerate(files):
        extension = "p7m" if number % 2 else "pem"
        (folder / f"files/report-{number}.{extension}").write_bytes(encrypted)
        expected["files"][number] = base64.b64encode(content).decode()
    if volume:
        with_rsa = [path for path in recipients if b"rsaEncryption" in path.with_suffix(".txt").read_bytes()]
        expected["volume"] = create_efs_volume(folder / volume, with_rsa)
    known = {"expected": expected, "failing": failing}
    (folder / "expected.json").write_text(json.dumps(known))
    return known


if __name__ == "__main__":
    create_mail_and_files(Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]), *sys.argv[4:])
