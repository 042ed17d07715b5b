# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain an unknown option of an item of ``keyops_keys`` in one line.

Most are names from community.crypto or from the role linux-system-roles.certificate.
"""

from __future__ import annotations

from collections.abc import Collection

from ..._state.vault.suggestion import suggest

#: Each hint, with the options of other collections for which it is given.
_FOREIGN_OPTIONS = {
    "use algorithm, such as rsa-3072 or ec-p256": ("type", "size", "curve", "key_size", "key_type", "bits"),
    "use key for the path of the key file": ("privatekey_path", "name", "dest"),
    "use passphrase": ("privatekey_passphrase", "password"),
    "use request.path": ("csr_path", "csr"),
    "use names, or request.subject": ("common_name", "commonName", "CN", "cn"),
    "use request.subject, as in {CN: www.example.com, O: Example}": (
        "country_name",
        "state_or_province_name",
        "locality_name",
        "organization_name",
        "organizational_unit_name",
        "email_address",
        "subject_ordered",
    ),
    "use names, or request.subject_alt_name": ("dns", "ip", "email", "san", "sans", "subjectAltName"),
    "use purpose or usage, which determine the key usage": ("key_usage", "keyUsage"),
    "use purpose: ca": ("basic_constraints", "basicConstraints"),
    "use request.tls_feature: [status_request]": ("ocsp_must_staple",),
    "use issuer, such as self_signed": ("provider", "ca"),
    "use issuer.authority, with key and certificate": (
        "ownca_path",
        "ownca_privatekey_path",
        "ownca_privatekey_passphrase",
    ),
    "use days in the issuer's settings": ("days", "selfsigned_not_after", "ownca_not_after"),
    "use keyops_rotate_key_ids, or regenerate unless you run apply": ("force",),
    "use reload or restart": ("run_after", "notify"),
    "omit it: the collection chooses that itself": (
        "cipher",
        "digest",
        "select_crypto_backend",
        "key_usage_critical",
        "basic_constraints_critical",
        "subject_alt_name_critical",
        "extended_key_usage_critical",
        "use_common_name_for_san",
    ),
    "omit it: no task copies or returns a private key": ("backup", "return_content"),
}
#: For an item that has ``key``, in which ``name`` cannot be meant as the path.
_FOREIGN_OPTIONS_BESIDE_KEY = {"use names": ("name",), **_FOREIGN_OPTIONS}
#: For an item that has ``path`` instead of ``key``.
PATH_HINT = "path: use key for the path of the key file"
#: More options than these are not listed in a message.
_MOST_LISTED = 6


def explain(unknown: Collection[str], known: Collection[str], has_key: bool) -> str:
    """Return what follows the names of unknown options in a message: what to write instead of each."""
    suffix = ""
    unexplained = list(unknown)
    hints = _FOREIGN_OPTIONS_BESIDE_KEY if has_key else _FOREIGN_OPTIONS
    for hint, foreign in hints.items():
        names = [name for name in unexplained if name in foreign]
        if names:
            suffix += f"; {hint}" if len(names) == len(unknown) else f"; {', '.join(names)}: {hint}"
            unexplained = [name for name in unexplained if name not in names]
    if not unexplained:
        return suffix

    suggestions = "".join(suggest(name, known) for name in unexplained)
    if suggestions:
        return suggestions + suffix
    if len(known) <= _MOST_LISTED:
        return f"{suffix}; supported options: {', '.join(sorted(known))}"
    return f"{suffix}; docs/reference/keys.md lists the options"
