# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Functions that transform PEM text in the ways in which editors, shells and templates save it."""

from __future__ import annotations

import re

FORMS = {
    "as openssl writes it": lambda text: text,
    "Notepad: a byte-order mark": lambda text: b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n"),
    "PowerShell 5's >": lambda text: text.decode().replace("\n", "\r\n").encode("utf-16"),
    "UTF-16 the other way round": lambda text: b"\xfe\xff" + text.decode().encode("utf-16-be"),
    "UTF-16 without a mark": lambda text: text.decode().encode("utf-16-le"),
    "UTF-16 BE without a mark": lambda text: text.decode().encode("utf-16-be"),
    "classic Mac": lambda text: text.replace(b"\n", b"\r"),
    "converted twice": lambda text: text.replace(b"\n", b"\r\r\n"),
    "blanks at the ends": lambda text: text.replace(b"\n", b"  \t\n"),
    "no newline at the end": lambda text: text.rstrip(b"\n"),
    "indented": lambda text: b"tls:\n  pem: |\n" + re.sub(rb"(?m)^", b"    ", text),
    "folded by YAML": lambda text: text.replace(b"\n", b" "),
    "one line of JSON": lambda text: b'{"pem": "' + text.replace(b"\n", b"\\n") + b'"}',
    "Bag Attributes": lambda text: (
        b"Bag Attributes\n    friendlyName: M\xc3\xbcller\nKey Attributes: <No Attributes>\n" + text
    ),
    "openssl s_client": lambda text: b"CONNECTED(00000003)\n---\n 0 s:CN = a\n" + text + b"---\nServer certificate\n",
}
