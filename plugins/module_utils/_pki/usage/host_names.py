# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give host names the form that clients compare (RFC 5280 section 7.2)."""

from __future__ import annotations

import unicodedata


def encode_host_name(text: str) -> str:
    """Return a host name in lower case, with A-labels and without a trailing dot. It is not validated."""
    # Python's codec "idna" maps a sharp s to "ss", unlike clients (IDNA2008). str.lower would add a final sigma.
    lowered = "".join(character.lower() for character in unicodedata.normalize("NFKC", text))
    labels = lowered.replace("\u3002", ".").removesuffix(".").split(".")
    return ".".join(_encode_label(label) for label in labels)


def _encode_label(label: str) -> str:
    """Return the A-label for a label of letters, marks, digits and hyphens (RFC 5890), and any other unchanged."""
    categories = {unicodedata.category(character)[0] for character in label.replace("-", "")}
    if label.isascii() or not categories <= {"L", "M", "N"}:
        return label
    return "xn--" + label.encode("punycode").decode("ascii")
