# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compute the key ID of a public key."""

from __future__ import annotations

DOCUMENTATION = r"""
name: key_id
short_description: Compute the key ID of a public key
version_added: 1.0.0
description:
  - Returns the ID that identifies a key throughout this collection, which is the SHA-256 digest of its DER
    SubjectPublicKeyInfo in lower-case hexadecimal. A key, its certificates and its CSRs have the same key ID.
  - A private key is rejected, because private keys must not leave their host.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: One public key, certificate or CSR in PEM format, or one line with an SSH public key.
    type: str
    required: true
"""

EXAMPLES = r"""
- name: Look up the archive record of a certificate's key
  keyops.lifecycle.key_archive_info:
    keys:
      - key_id: "{{ lookup('ansible.builtin.file', 'mail.pem') | keyops.lifecycle.key_id }}"
"""

RETURN = r"""
_value:
  description: The key ID.
  type: str
"""

from collections.abc import Callable

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.errors import FormatError
from ..module_utils._pki.keys import der, identity, pem
from ..module_utils._pki.usage import ssh

_EXPECTED = "give one public key, certificate or CSR in PEM format, or one line with an SSH public key"


def key_id(value: str) -> str:
    """Return the key ID (SHA-256 of the SubjectPublicKeyInfo) of a PEM public key, certificate or CSR, or SSH key.

    Raises:
        AnsibleTemplatePluginError: The value has no public key, several, or a private key. It is not quoted.
    """
    if not isinstance(value, str):
        raise AnsibleTemplatePluginError(f"key_id: expected a string; {_EXPECTED}")
    if pem.has_private_key_label(value):
        raise AnsibleTemplatePluginError("key_id: a private key must not be on the controller; use its public key")
    try:
        if pem.looks_like_pem(value):
            return _read_pem_key_id(value)
        return _read_ssh_key_id(value.encode("utf-8"))
    except (FormatError, UnicodeError) as error:
        raise AnsibleTemplatePluginError(f"key_id: {_EXPECTED} ({error})") from None


def _read_pem_key_id(text: str) -> str:
    """Return the SHA-256 digest of the SubjectPublicKeyInfo in a single PEM public key, certificate or CSR."""
    content = pem.read_single_block(text, (*pem.PUBLIC_KEY, *pem.CERTIFICATE, *pem.CSR))
    label = next(pem.split(text)).label
    if label in pem.PUBLIC_KEY:
        return identity.key_id(content)
    if label in pem.CERTIFICATE:
        return identity.key_id_of_certificate(content)
    return identity.key_id(_read_csr_public_key(content))


def _read_csr_public_key(request: bytes) -> bytes:
    """Return the SubjectPublicKeyInfo of a DER CSR (RFC 2986 section 4.1)."""
    parts = der.read_sequence(request)
    information = parts[0].expect(der.SEQUENCE).children() if parts else []
    if len(information) < 3:
        raise FormatError("not a valid CSR")
    return information[2].whole


def _read_ssh_key_id(data: bytes) -> str:
    """Return the SHA-256 digest of an SSH public key's SubjectPublicKeyInfo; ``data`` must hold exactly one key."""
    key_ids = ssh.read_key_ids(data)
    if len(key_ids) != 1:
        raise FormatError("expected exactly one SSH public key")
    return key_ids[0]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"key_id": key_id}
