# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write an item with ``purpose`` and ``names``.

Steps and checks see only the long form, so they also verify the usage and the paths that the product derives.
"""

from __future__ import annotations

from pathlib import Path

from simulation import locations

#: By usage and extended key usage.
_PURPOSES = {
    ("authentication", "serverAuth"): "tls_server",
    ("key_agreement", "emailProtection"): "smime_encryption",
    ("key_transport", "emailProtection"): "smime_encryption",
}


def shorten(item: dict) -> dict:
    """Return an item without the options that follow from its purpose. One without a known purpose stays as it is."""
    request = dict(item.get("request", {}))
    purpose = _PURPOSES.get((item["usage"], *request.pop("extended_key_usage", ())))
    if purpose is None or "certificate" not in item:
        return item

    short = {**item, "purpose": purpose}
    del short["usage"], short["request"]
    if purpose == "tls_server":
        common_name = request.pop("subject").removeprefix("CN=")
        short["names"] = [name.removeprefix("DNS:") for name in request.pop("subject_alt_name", [common_name])]

    certificate = Path(item["certificate"])
    if Path(request["path"]) == certificate.with_suffix(".csr"):
        del request["path"]
        if not locations.is_on_token(item["key"]) and Path(item["key"]) == certificate.with_suffix(".key"):
            del short["certificate"]
    if request:
        short["request"] = request
    return short
