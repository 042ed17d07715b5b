# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether the controller's system roots verify a chain. They stand in for the roots of public clients."""

from __future__ import annotations

from collections.abc import Sequence

from ...module_utils._base.errors import FormatError
from ...module_utils._base.formats import x509_loading
from ...module_utils._pki.ca import ca_replies, trusted_cas


def verify(ders: Sequence[bytes]) -> bool:
    """Return whether signatures lead from the first certificate, through the others, to a system root."""
    try:
        issuers = {issuer for _subject, issuer in map(ca_replies.hash_names, ders)}
        roots = [root for root in _read_roots() if ca_replies.hash_names(root)[0] in issuers]
        with x509_loading.translate_errors():
            chain = [x509_loading.load_certificate(der) for der in ders]
            return chain[0] in trusted_cas.list_under([x509_loading.load_certificate(root) for root in roots], chain)
    except FormatError:  # a certificate that cannot be parsed proves nothing
        return False


def _read_roots() -> list[bytes]:
    """Return the DER certificates in OpenSSL's default file, or in ``SSL_CERT_FILE``."""
    # Not at the top: importing ssl is slow, and a renewal by the same CAs does not need it.
    import ssl

    return ssl.create_default_context().get_ca_certs(binary_form=True)
