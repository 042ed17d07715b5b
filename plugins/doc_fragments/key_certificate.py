# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option keys of key_certificate, which provisioned_keys shares."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The requests, and where their certificates go.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description: Key reference.
        type: str
      passphrase:
        description: Passphrase of the key file, or password of the keystore.
        type: str
      path:
        description: Absolute path of the request.
        type: path
        required: true
      certificate:
        description:
          - Absolute path of the certificate. If the issuer returns a chain, it follows in the same file.
          - A new file gets the mode V(0644). An existing file keeps mode, owner and group. A file with anything but
            certificates is never changed.
          - If it is the same as O(keys[].key), the certificate goes into the key's own PEM file or PKCS#12 keystore.
        type: path
        required: true
      issuer:
        description:
          - Who issues the certificate if it is missing, in the form of C(keyops_issuer) of the role
            P(keyops.lifecycle.certify#role). It stays on the controller.
          - The task itself calls a CA whose key is a file on the controller, the PKI engine, and an ACME server with
            C(webroot).
          - The other issuers need tasks of their own, which that role has. The task returns their CSRs as C(waiting).
        type: dict
      issued:
        description:
          - The CA's reply as a text, which is certificates or PKCS#7 in PEM or base64. The certificate of the key and
            its chain are picked from it, in whatever order they are.
          - Without it, the file on the host at the path of O(keys[].certificate) with C(.issued) at the end. That file
            may also be DER, and is removed once it is used or refused.
          - A missing certificate needs one of them or O(keys[].issuer), except in check mode.
        type: str
      issued_by:
        description: The issuer's own certificate, a text in PEM. Then its signature is verified.
        type: str
      issuer_id:
        description: Any text that identifies the issuer. A warning reports a certificate installed under another one.
        type: str
      days:
        description: The validity period that was requested. A warning reports a new certificate with a shorter one.
        type: int
      renew:
        description: Replace the certificate even if it is valid, whoever installed it.
        type: bool
        default: false
      renew_days:
        description:
          - How many days before its end a certificate is replaced by another one for the same key, but not before the
            last third of its time.
          - With V(0) it stays until it has ended. For keys in files, better replace the key together with its
            certificate, as the role P(keyops.lifecycle.rotate#role) does.
        type: int
        default: 0
      replaces:
        description: For an ACME issuer, the identifier of the certificate that the new one replaces (RFC 9773).
        type: str
      usage:
        description: The key's usage. The default is the usage in the request.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      subject:
        description:
          - This and the following options say what the request must ask for, as in M(keyops.lifecycle.csr). A request
            that asks for anything else is an error, because otherwise the host would choose the names in its
            certificate.
          - Without O(keys[].subject) and O(keys[].subject_alt_name) the request is not compared.
        type: raw
      subject_alt_name:
        description: Further names.
        type: list
        elements: str
        default: []
      extended_key_usage:
        description: Purposes.
        type: list
        elements: str
        default: []
      certificate_authority:
        description: Whether the certificate is an authority's.
        type: bool
        default: false
      tls_feature:
        description: Features of TLS.
        type: list
        elements: str
        choices: [status_request, status_request_v2]
        default: []
      extensions:
        description: Further extensions.
        type: list
        elements: dict
        default: []
        suboptions:
          oid:
            description: Dotted OID.
            type: str
            required: true
          value:
            description: Its value in DER, in hexadecimal.
            type: str
            required: true
          critical:
            description: Whether it is critical.
            type: bool
            default: false
"""
