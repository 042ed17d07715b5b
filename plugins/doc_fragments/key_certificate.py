# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option keys of key_certificate."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The CSRs and the paths of their certificates.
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
      pin:
        description: >-
          User PIN of the key's token, unless the URI has C(pin-source). It is needed to answer a challenge, and to
          update a certificate on the token.
        type: str
        version_added: 1.2.0
      certificate_on_token:
        description:
          - Also store a new certificate on the key's token.
          - Without this option, a certificate that is already on the token is still kept current.
        type: bool
        default: false
        version_added: 1.2.0
      path:
        description: Absolute path of the CSR.
        type: path
        required: true
      certificate:
        description:
          - Absolute path of the certificate. If the issuer returns a chain, it follows in the same file. Otherwise the
            file's old chain is kept, if it matches the new certificate.
          - A new file has mode V(0644). An existing file keeps its mode, owner and group. A file that contains anything
            other than certificates is never modified.
          - If it is the same as O(keys[].key), the certificate is stored in the key's own PEM file or PKCS#12 keystore.
        type: path
        required: true
      issuer:
        description:
          - The issuer to use if the certificate is missing, in the same format as C(keyops_issuer) of the role
            P(keyops.lifecycle.certify#role). It is not sent to the host.
          - The module directly supports a CA whose key file is on the controller, the PKI secrets engine, AD CS, and an
            ACME server with C(webroot).
          - Other issuers require additional tasks, which that role provides. Their CSRs are returned in C(waiting).
        type: dict
      issued:
        description:
          - The CA's response as text, either certificates or PKCS#7, in PEM or Base64. The key's certificate and its
            chain are extracted from it, and may be in any order.
          - If omitted, the response is read on the host from the path O(keys[].certificate) with the suffix C(.issued),
            or from O(keys[].rotation_dir). That file may also be in DER format. It is removed once it has been used or
            refused.
          - If the certificate is missing, this option, that file or O(keys[].issuer) is required, except in check mode.
        type: str
      issued_by:
        description: >-
          The issuing CA's certificate, as PEM text. If set, it is used to verify the signature of the new certificate.
        type: str
      issuer_id:
        description: >-
          An arbitrary identifier of the issuer. The module warns if the existing certificate was installed with a
          different identifier.
        type: str
      keep_ca:
        description:
          - Replace another tool's certificate only with one from the same CA, or if both are publicly trusted.
          - The roles set this for the keys whose issuer is C(keyops_issuer).
        type: bool
        default: false
        version_added: 3.0.0
      terms:
        description: >-
          The issuer's settings that shape the certificate. The host records them, so that the role
          P(keyops.lifecycle.apply#role) renews the certificate after an edit of them.
        type: dict
        version_added: 3.0.0
      days:
        description: The requested validity period in days. The module warns if a new certificate's is shorter.
        type: int
      renew:
        description: Replace the certificate even if it is valid, and even if another tool installed it.
        type: bool
        default: false
      renew_days:
        description:
          - Renew the certificate with the same key this many days before it expires, but not before the last third of
            its validity period, or the last half of one that is shorter than ten days.
          - With V(0), the certificate is kept until it expires. For key files, it is better to replace the key together
            with the certificate, as the role P(keyops.lifecycle.rotate#role) does.
        type: int
        default: 0
      replace_placeholder:
        description:
          - Replace a valid self-signed certificate, instead of reporting it, if O(keys[].issuer_id) names another
            issuer than V(self_signed). The certificate of a key with O(keys[].usage=certificate_signing) is kept.
          - The roles set this for the keys that have a C(purpose).
        type: bool
        default: false
        version_added: 1.2.0
      urgent:
        description:
          - Send an ACME order even if a scheduled job is backing off, because the same order has failed recently.
          - This is implied if the current certificate is overdue.
        type: bool
        default: false
      replaces:
        description: For an ACME issuer, the identifier of the certificate that the new one replaces (RFC 9773).
        type: str
      rotation_dir:
        description:
          - Absolute path of a directory for the file with the suffix C(.issued), for a service that loads every file in
            the directory of its certificate.
          - The file's name is prefixed with the name of the certificate's directory, for example
            C(certs_site.pem.issued), unless the certificate is in this directory itself.
        type: path
        version_added: 1.1.0
      usage:
        description: The key's usage. The default is the usage in the CSR.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      subject:
        description:
          - The expected subject. This and the following options specify what the CSR must contain, as in
            M(keyops.lifecycle.csr). A CSR that differs is an error, so that a host cannot choose the names in its own
            certificate.
          - If neither O(keys[].subject) nor O(keys[].subject_alt_name) is set, the CSR is not compared.
        type: raw
      subject_alt_name:
        description: The expected subject alternative names.
        type: list
        elements: str
        default: []
      extended_key_usage:
        description: The expected extended key usages.
        type: list
        elements: str
        default: []
      certificate_authority:
        description: Whether the CSR is for a CA certificate.
        type: bool
        default: false
      path_length:
        description: For a CA, how many levels of CAs may be below it. With V(0), it cannot certify another CA.
        type: int
        version_added: 1.3.0
      name_constraints:
        description:
          - For a CA, the names that it may certify, such as C(example.com) with its subdomains, C(10.0.0.0/8),
            C(@example.com) and C(URI:example.com). A type of name that neither list has is not limited.
        type: dict
        version_added: 1.3.0
        suboptions:
          permitted:
            description: A name must match one of the entries of its type, if there are any.
            type: list
            elements: str
            default: []
          excluded:
            description: A name must match none of these.
            type: list
            elements: str
            default: []
      tls_feature:
        description: The expected values of the TLS Feature extension.
        type: list
        elements: str
        choices: [status_request, status_request_v2]
        default: []
      extensions:
        description: Additional extensions.
        type: list
        elements: dict
        default: []
        suboptions:
          oid:
            description: Dotted OID.
            type: str
            required: true
          value:
            description: DER-encoded value of the extension, in hexadecimal.
            type: str
            required: true
          critical:
            description: Whether the extension is critical.
            type: bool
            default: false
"""
