# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the printable page that gives a person the password of their file.

Text from the list cannot begin a line, so only the page's own line begins with ``Password:``. The page ends with a
form feed, so that each of several pages is printed on a sheet of its own.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol._people_keys import PageText

_NEW_KEYS = "The file has your new private keys and their certificates."
_OLD_KEYS = "The file has your earlier decryption keys, which open old mail and files."
_INSTRUCTIONS = """\
Import the file on each of your devices, and type the password with its hyphens.

Windows and Outlook
  1. Double-click the file, choose Current User, and follow the wizard.
  2. For new keys, in classic Outlook: File > Options > Trust Center > Trust
     Center Settings > Email Security > Settings. Choose the new certificates.

Thunderbird
  1. Open Account Settings > End-To-End Encryption > Manage S/MIME
     Certificates > Your Certificates > Import, and choose the file.
  2. For new keys, select the new certificates in End-To-End Encryption.

macOS
  Double-click the file, and add it to the keychain "login".

iPhone and iPad
  1. Open the file, and install it under Settings > Profile Downloaded.
  2. For new keys, select the new certificates in the advanced settings of
     your mail account, under S/MIME.

Keep your old keys and certificates, even after they have expired. Mail and
files that were encrypted to an old key open only with that key.

Anyone with both the file and this page can use your keys. Keep them apart.
After the last import, delete the file and destroy this page. If you lose a
device, or if someone else may have seen this page, tell your help desk at once.
"""


def render(text: PageText, password: str) -> bytes:
    """Return a page in UTF-8."""
    lines = ["Your keys", "", f"For:      {to_plain_line(text['name'])}", f"ID:       {to_plain_line(text['id'])}"]
    lines += [f"Address:  {to_plain_line(address)}" for address in text["addresses"]]
    lines += [f"File:     {to_plain_line(text['file_name'])}", "", f"Password: {password}", ""]
    lines += [_OLD_KEYS if text["is_history"] else _NEW_KEYS, _INSTRUCTIONS]
    return "\n".join(lines).encode("utf-8") + b"\f"


def to_plain_line(text: str) -> str:
    """Return a text with spaces for line breaks, and for the characters that control a printer or terminal."""
    return "".join(character if character.isprintable() else " " for character in text)
