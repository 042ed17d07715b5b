# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Perform the Thunderbird steps of a person's page, in its order and with only its values."""

from __future__ import annotations

import re
from pathlib import Path

from mail_office.thunderbird import Thunderbird

_SECTION = re.compile(r"(?m)^Thunderbird, in Account Settings > End-To-End Encryption\n((?:  .+\n)+)")
_IMPORT = "Import the file in Manage S/MIME Certificates > Your Certificates."
_TRUST = re.compile(
    r'Under Authorities, choose the root, and compare its fingerprint in View\. In Edit Trust, tick "(.+)"\.'
)
_SELECT = re.compile(
    r"Select the certificates? above for (.+?)\. If you are asked to use the same one for both, answer No\."
)


def follow(page: str, attachments: list[Path], device: Thunderbird) -> None:
    """Perform every step, and fail on an unknown one."""
    for lines in re.split(r"(?m)^  \d\. ", _SECTION.search(page)[1])[1:]:
        step = " ".join(lines.split())
        if step == _IMPORT:
            _import_files(page, attachments, device)
        elif match := _TRUST.fullmatch(step):
            name, fingerprint = re.search(r"CN=(.+)\n +SHA-256 +([0-9A-F:\s]+)", page).groups()
            device.perform("trustRoot", name, "".join(fingerprint.split()), match[1])
        elif match := _SELECT.fullmatch(step):
            device.perform("selectCertificates", {use: read_serial(page, use) for use in match[1].split(" and for ")})
        else:
            raise AssertionError(f"unknown step: {step}")


def read_serial(page: str, use: str) -> str:
    """Return the serial number of the certificate for ``signing`` or ``encryption``, as printed."""
    (serial,) = re.findall(rf"Certificate for {use} of mail.*\n +Serial +(\S+)", page)
    return serial


def _import_files(page: str, attachments: list[Path], device: Thunderbird) -> None:
    (password,) = re.findall(r"(?m)^Password: +(.+)$", page)
    files = {file.name: file for file in attachments}
    for name in re.findall(r"(?m)^File: +(.+)$", page):
        device.perform("importFile", str(files[name]), password)
