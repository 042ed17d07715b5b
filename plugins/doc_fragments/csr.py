# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of csr, and of the module that it runs for keys on tokens."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The keys and the paths of their CSRs.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description:
          - Key reference, an absolute path or the C(pkcs11:) URI of a key on a token, as in
            M(keyops.lifecycle.private_key).
        type: str
        required: true
      path:
        description: Absolute path of the CSR. Its directory is created if it is missing.
        type: path
        required: true
      usage:
        description:
          - The key's usage. Required if no usage is stored in the key. The key file is not modified.
          - Must match the usage stored in the key, if any.
          - Required for a signing key on a token, because tokens do not distinguish between the signing usages.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      passphrase:
        description: Passphrase of an encrypted key file.
        type: str
      pin:
        description: User PIN of the key's token, unless the URI has C(pin-source). It is tried only once.
        type: str
      subject:
        description:
          - The subject's distinguished name, either as an RFC 4514 string or as a dictionary whose attributes are in
            certificate order.
          - Dictionary keys are the attribute names of RFC 4514 and OpenSSL, such as C(CN), C(commonName), C(O), C(OU),
            C(C), C(DC), C(UID) and C(emailAddress), or dotted OIDs. A value may be a list. In a string, RFC 4514 puts
            the most specific name first.
          - In a dictionary, a value may contain commas. In a string, put such a value in double quotes. The format of
            C(openssl req -subj) is also accepted.
          - RFC 5280 limits the values. A common name has at most 64 characters, and C(emailAddress) and C(DC) are
            ASCII. Write domains in their C(xn--) form.
          - With O(keys[].certificate_authority), C({key_id}) in a value becomes the first 16 digits of the key's ID,
            so that each key of the CA has its own name.
          - If omitted, the CSR has an empty subject and O(keys[].subject_alt_name) is required.
        type: raw
      subject_alt_name:
        description:
          - Subject alternative names (SANs), in the forms C(DNS:name), C(email:name@domain), C(IP:address) and
            C(URI:uri).
          - Use C(UPN:user@domain) for C(smartcardLogon), and C(otherName:OID;DER:hexadecimal) for other name types,
            such as the principal of a Kerberos server.
          - If empty, a CSR for C(serverAuth) uses the common name as its SAN, provided that it is a fully qualified
            domain name or an IP address, because clients check only SANs. Any other CSR uses the subject's
            C(emailAddress).
          - A derived DNS name is in lower case, with A-labels and without a trailing dot. There is a warning if the
            list of a server omits its common name.
        type: list
        elements: str
        default: []
      extended_key_usage:
        description:
          - Extended key usages, by name or as dotted OIDs. The key's usage determines which are allowed.
          - C(emailProtection), C(msEFS), C(msEFSRecovery), C(msBitLocker) and C(msDocumentEncryption) for keys of the
            usages V(key_transport) and V(key_agreement).
          - C(codeSigning), C(emailProtection), C(timeStamping), C(OCSPSigning), C(documentSigning) and
            C(msDocumentSigning) for V(signature). C(timeStamping) must be the only one, and is critical.
          - C(serverAuth), C(clientAuth), C(ipsecIKE), C(secureShellClient), C(secureShellServer), C(pkinitClient),
            C(pkinitKdc) and C(smartcardLogon) for V(authentication).
          - All of them for V(certificate_signing), where they limit what the CA may issue.
          - Signing keys may also have OIDs that are not listed here.
        type: list
        elements: str
        default: []
      certificate_authority:
        description:
          - Whether to request a CA certificate (C(CA:TRUE)). Only for keys with the usage V(certificate_signing).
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
        description:
          - Values of the TLS Feature extension. Clients reject a server that does not provide these features.
            V(status_request) is OCSP Must-Staple. Only for keys with the usage V(authentication).
        type: list
        elements: str
        choices: [status_request, status_request_v2]
        default: []
      extensions:
        description:
          - Additional extensions, such as the template name for Active Directory Certificate Services.
          - Extensions that specify the key's usage are not allowed here. They are derived from the other options.
        type: list
        elements: dict
        default: []
        suboptions:
          oid:
            description: Dotted OID.
            type: str
            required: true
          value:
            description: DER-encoded value of the extension, as a quoted hexadecimal string, with or without colons.
            type: str
            required: true
          critical:
            description: Whether the extension is critical.
            type: bool
            default: false
      challenge_password:
        description:
          - The password with which SCEP and NDES authorize the enrolment.
          - The CSR contains it in plain text. The file is therefore created with mode V(0600) (at most V(0640) is
            allowed), and the CSR is not returned.
          - Changing the password regenerates the CSR, but does not cause the certificate to be replaced.
        type: str
      possession:
        description:
          - For a key that cannot sign (ML-KEM, X25519, X448), signs the CSR with another key of the same owner
            (RFC 9883). The CSR references that key's certificate. The CA decides whether to accept this statement of
            possession. The issuer C(authority) does not need it.
          - The subject of the CSR must match the subject of that certificate.
        type: dict
        suboptions:
          key:
            description:
              - Key reference of the signing key, an absolute path or a C(pkcs11:) URI.
              - Its type is RSA, P-256, P-384, P-521 or Ed25519.
            type: str
            required: true
          passphrase:
            description: Passphrase of that key, when it is an encrypted file.
            type: str
          pin:
            description: User PIN of the token of that key, unless C(pin-source) is in its URI.
            type: str
          certificate:
            description: Absolute path of its certificate in PEM.
            type: path
            required: true
      former_path:
        description: A path at which the CSR was before. A CSR that is still there is moved to O(keys[].path).
        type: path
        version_added: 3.0.0
      require_receipt:
        description:
          - Whether a nonsigning key must be archived before its CSR is written. The host must have a receipt and, if
            O(vault) is set, the vault must contain the archive that the receipt refers to.
          - In check mode a missing archive is only a warning, since the same run may archive the key.
        type: bool
        default: true
      mode:
        description:
          - Permissions of the CSR file, in octal or as V(u=rw,g=r,o=). Only the owner may have write permission.
          - If omitted, a new file has mode V(0644) and an existing file keeps its mode. An existing file also keeps its
            owner and group unless O(keys[].owner) or O(keys[].group) is set, and always keeps its ACL and other
            extended attributes.
        type: str
      owner:
        description:
          - Name or ID of the user that owns the CSR file. By default, a new file is owned by the user that runs the
            task.
        type: str
      group:
        description:
          - Name or ID of the group that owns the CSR file. By default, a new file has the system's default group.
        type: str
"""
