# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose among the chains that an ACME server offers for one certificate (RFC 8555 section 7.4.2).

As in certbot, a chain's name is the issuer's common name in its last certificate. The certificate exists at this
point, so a problem with another chain is only a warning.
"""

from __future__ import annotations

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError, KeyopsError, record_missing_library
from ....module_utils._base.formats import x509_loading
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._pki.keys import pem
from .acme_account import Account
from .acme_connection import AcmeResponse

try:
    from cryptography import x509

except ImportError as error:
    record_missing_library(error)

_MAX_ALTERNATES = 10


def choose(account: Account, download: AcmeResponse, preferred: str | None) -> bytes:
    """Return the first chain whose name is ``preferred``; otherwise the default in ``download``, with a warning."""
    if not preferred:
        return download.content

    offered = []
    for url in [None, *download.alternate_urls[:_MAX_ALTERNATES]]:
        try:
            chain = download.content if url is None else _fetch_alternate(account, url, download.content)
            name = _read_name(chain)
        except KeyopsError as error:
            offered.append(f"an unusable chain ({error})")
            continue
        if name == preferred:
            return chain
        offered.append(f"'{escape_controls(name[:64])}'")

    cause = (
        f"acme.preferred_chain: {account.server.url} offers no chain to '{preferred}', so its default chain is used; "
        f"it offers {', '.join(offered)}"
    )
    messages.report(Message("preferred-chain-not-offered", cause))
    return download.content


def _fetch_alternate(account: Account, url: str, default_chain: bytes) -> bytes:
    """Download another chain, or raise an error unless it begins with the same certificate as the default."""
    response = account.post_to_resource(url)
    response.require_success("its download")
    leaf = pem.read_contents(response.content, pem.CERTIFICATE)[0]
    if leaf != pem.read_contents(default_chain, pem.CERTIFICATE)[0]:
        raise FormatError("it begins with another certificate")
    return response.content


def _read_name(chain: bytes) -> str:
    """Return the issuer's common name in the last certificate of a PEM chain, or "" if it has none."""
    last = pem.read_contents(chain, pem.CERTIFICATE)[-1]
    try:
        with x509_loading.translate_errors():
            issuer = x509_loading.load_certificate(last).issuer
    except FormatError as error:
        raise FormatError("its last certificate is malformed") from error
    names = issuer.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    return str(names[0].value) if names else ""
