# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whether a certificate or certificate request is signed with the private half of a public key."""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import note_missing_library

try:
    from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa
except ImportError as error:
    note_missing_library(error)

#: Bytes: with MD5 and SHA-1, somebody can have made two certificates for one signature.
_DIGEST = 28


def is_signed_by(signed: Any, key: Any) -> bool:
    """Whether the signature verifies (RFC 5280 section 4.1.1.3); not when it cannot be read, or its hash is weak."""
    try:
        return _verify(signed, key)
    # The library's exceptions for what is malformed have no common class: some derive from Exception alone. Whatever
    # comes of somebody else's bytes, they are not signed by this key then.
    except Exception:  # noqa: BLE001
        return False


def _verify(signed: Any, key: Any) -> bool:
    """Verify or raise; False where there is nothing to verify with."""
    content = getattr(signed, "tbs_certificate_bytes", None) or signed.tbs_certrequest_bytes
    algorithm = signed.signature_hash_algorithm
    if algorithm is not None and algorithm.digest_size < _DIGEST:
        return False
    if isinstance(key, rsa.RSAPublicKey):
        used = getattr(signed, "signature_algorithm_parameters", None) or padding.PKCS1v15()
        key.verify(signed.signature, content, used, algorithm)
    elif isinstance(key, ec.EllipticCurvePublicKey):
        key.verify(signed.signature, content, ec.ECDSA(algorithm))
    elif isinstance(key, (ed25519.Ed25519PublicKey, ed448.Ed448PublicKey)):
        key.verify(signed.signature, content)
    else:
        return False
    return True
