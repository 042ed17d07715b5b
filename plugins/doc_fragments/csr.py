# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of csr, and of the module that it runs for keys on tokens."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The keys, and where their requests go.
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
        description: Absolute path of the request. Its folder must exist.
        type: path
        required: true
      usage:
        description:
          - What the key is for. Required for a key that does not carry its usage inside itself. The key file stays as
            it is.
          - It must agree with the usage that the key carries.
          - Required for a key on a token that signs. The token does not know which of the signing usages it has.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      passphrase:
        description: Passphrase of an encrypted key file.
        type: str
      pin:
        description: User PIN of the token of a key, unless C(pin-source) is in its URI. It is tried once.
        type: str
      subject:
        description:
          - The distinguished name, either as a string in the form of RFC 4514, or as a dictionary in the order of the
            certificate.
          - Names in a dictionary are those of RFC 4514 and OpenSSL, such as C(CN), C(commonName), C(O), C(OU), C(C),
            C(DC), C(UID) and C(emailAddress), or dotted OIDs. A value may be a list. In a string, RFC 4514 puts the
            most specific name first.
          - In a dictionary, a value may contain commas. In a string, put such a value in double quotes. The form of
            C(openssl req -subj) is read, too.
          - RFC 5280 limits the values. A common name has at most 64 characters, and C(emailAddress) and C(DC) are
            ASCII. Write domains in their C(xn--) form.
          - Without it, the request has an empty subject, and needs O(keys[].subject_alt_name).
        type: raw
      subject_alt_name:
        description:
          - Further names, of the forms C(DNS:name), C(email:name@domain), C(IP:address) and C(URI:uri).
          - C(UPN:user@domain) is the name for C(smartcardLogon). Others are C(otherName:OID;DER:hexadecimal), such as
            the principal of a Kerberos server.
          - Without any, a request for C(serverAuth) gets the subject's common name as a DNS name, where it is a host's
            full name, or as an IP address. Clients check a server's name nowhere else. Any other request gets the
            subject's C(emailAddress).
        type: list
        elements: str
        default: []
      extended_key_usage:
        description:
          - Purposes by name or as dotted OIDs, limited to those that the key's usage allows.
          - C(emailProtection), C(msEFS), C(msEFSRecovery), C(msBitLocker) and C(msDocumentEncryption) for keys of the
            usages V(key_transport) and V(key_agreement).
          - C(codeSigning), C(emailProtection), C(timeStamping), C(OCSPSigning), C(documentSigning) and
            C(msDocumentSigning) for V(signature). C(timeStamping) must be the only one, and is critical.
          - C(serverAuth), C(clientAuth), C(ipsecIKE), C(secureShellClient), C(secureShellServer), C(pkinitClient),
            C(pkinitKdc) and C(smartcardLogon) for V(authentication).
          - All of them for V(certificate_signing), where they limit what the authority may issue.
          - For keys that sign, also dotted OIDs that have no name here.
        type: list
        elements: str
        default: []
      certificate_authority:
        description:
          - Ask for a certificate of an authority (C(CA:TRUE)). Only for keys of the usage V(certificate_signing).
        type: bool
        default: false
      tls_feature:
        description:
          - Features that a TLS server promises, so that clients reject it without them. V(status_request) is a stapled
            OCSP answer (must-staple). Only for keys of the usage V(authentication).
        type: list
        elements: str
        choices: [status_request, status_request_v2]
        default: []
      extensions:
        description:
          - Further extensions, such as the name of a template of Active Directory Certificate Services.
          - None of them may say what the key is for. Such extensions follow from the other options.
        type: list
        elements: dict
        default: []
        suboptions:
          oid:
            description: Dotted OID.
            type: str
            required: true
          value:
            description: Its value in DER, in hexadecimal and in quotes, with or without colons.
            type: str
            required: true
          critical:
            description: Whether it is critical.
            type: bool
            default: false
      challenge_password:
        description:
          - The password with which SCEP and NDES authorize the enrolment.
          - It stands in the CSR in plain text. So the file gets the mode V(0600), or at most V(0640), and no result
            contains the CSR.
          - Another password changes the CSR, and does not replace a certificate.
        type: str
      possession:
        description:
          - Signs the request of a key that cannot sign (X25519, X448) with another key of the same owner (RFC 9883).
            The request names the certificate of that key. The authority decides whether it accepts such a statement.
          - The subject of the request must be the subject of that certificate.
        type: dict
        suboptions:
          key:
            description:
              - Key reference of the key that signs, an absolute path or a C(pkcs11:) URI.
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
      require_receipt:
        description:
          - Whether a nonsigning key must be archived first. This host's receipt shows that and, with O(vault), the
            vault must have the archive that the receipt names.
          - In check mode a missing archive is only a warning, since the same run may archive the key.
        type: bool
        default: true
      mode:
        description:
          - Mode of the request in octal, in quotes. Nobody but its owner may write it.
          - Without it, a new file gets V(0644), and an existing file keeps its mode. The same holds for O(keys[].owner)
            and O(keys[].group), and always for the access control list and the other extended attributes.
        type: str
      owner:
        description:
          - Name or number of the user that the request belongs to. Without it, a new one belongs to the user that the
            task runs as.
        type: str
      group:
        description:
          - Name or number of the group that the request belongs to. Without it, the host chooses the group of a new
            one.
        type: str
"""
