#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report public information and usage evidence for private keys."""

from __future__ import annotations

DOCUMENTATION = r"""
module: private_key_info
short_description: Report public information and usage evidence for private keys
version_added: 1.0.0
description:
  - Reports each key's ID, algorithm, usage, container and file, but never private key material.
  - Collects the usage evidence on the host, namely certificates and CSRs for the same public key, SSH files, and the
    key's receipt. Reports whether the key can be archived and, if not, why.
  - With O(search), discovers private keys and certificates in the given directories.
  - The module does not fail for a key that is missing or cannot be read. Check RV(results[].exists) and
    RV(results[].error). A rejected PIN fails the task, unless O(search) is set. A token of O(tokens) then has an item
    in RV(results) with that error.
options:
  keys:
    description: The keys to report.
    type: list
    elements: dict
    default: []
    suboptions:
      key:
        description:
          - Key reference, an absolute path or the C(pkcs11:) URI (RFC 7512) of a key on a token.
          - To select one of several keys in a PKCS#12 file, append C(#) and its friendly name or the first digits of
            its key ID (C(/srv/anna.p12#2019)).
        type: str
        required: true
      passphrase:
        description: Passphrase of an encrypted key file or PKCS#12 file.
        type: str
      pin:
        description:
          - User PIN of the token, unless the URI has C(pin-source). It is tried once. The module logs in once per
            token, so it is enough to specify the PIN in one item, or in O(tokens).
          - Without a login, a token shows no private keys.
        type: str
      format:
        description: >-
          V(age) for an age identity file. A search also reports the identities after the first.
        type: str
        choices: [age]
        version_added: 1.1.0
      usage:
        description:
          - The usage that would be declared when the key is archived.
          - Only needed to see how M(keyops.lifecycle.key_archive) would evaluate a key that does not contain its usage.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      certificate:
        description: >-
          Path of the key's certificate, which need not exist. It counts only for C(may_have_encrypted) and
          RV(installed_certificates).
        type: path
        version_added: 1.1.0
      certificates:
        description: Paths of certificates and CSRs for this key on the host.
        type: list
        elements: path
        default: []
      chain:
        description: A file with the CA certificates. Their expiry counts if O(keys[].certificate) has no chain.
        type: path
        version_added: 1.1.0
      fullchain:
        description: A file with the certificate and its chain, which counts like O(keys[].chain).
        type: path
        version_added: 1.1.0
      rotation_dir:
        description: The directory of the key's successor and predecessors, if it has one, for RV(kept_files).
        type: path
        version_added: 1.1.0
      match:
        description: A shell pattern, with which O(keys[].key) is a directory. Each matching file gets a result.
        type: str
        version_added: 1.6.0
  search:
    description:
      - Discovers private keys, certificates and CSRs in directories, by content rather than by file name. Also reports
        the entries of C(authorized_keys) files, and the successors and predecessors of the O(keys) on tokens.
      - Private keys are found in PEM (several in a file, and inside other text such as configuration files), DER,
        PKCS#12, OpenSSH's and PuTTY's formats and Java keystores (JKS), encrypted ones too. Certificates are found in
        PEM, DER, PKCS#7, PKCS#12 and Java keystores.
      - Symbolic links are not followed, a file with several hard links is read once, and only regular files are opened.
        Only the beginning of a file over 1 MiB is read. RV(not_looked_at) lists everything that was skipped.
      - At most 500 keys are returned per file, of which at most 16 are unreadable ones.
    type: dict
    suboptions:
      paths:
        description: Absolute paths of directories on the host.
        type: list
        elements: path
        required: true
      missing_paths:
        description:
          - What to do if one of O(search.paths) is not a directory on the host. V(fail) fails without searching.
            V(tell) searches the other paths and reports it in RV(not_looked_at).
          - V(ignore) searches the other paths and does not report paths that do not exist.
        type: str
        choices: [fail, tell, ignore]
        default: fail
      recursive:
        description: Whether to search subdirectories.
        type: bool
        default: true
      exclude:
        description:
          - Absolute paths of directories and files to skip. Within a path component, C(*) matches any text and C(?)
            matches one character, so V(/srv/*/cache) matches C(cache) in every subdirectory of C(/srv).
          - A name without a slash excludes every directory and file of that name.
        type: list
        elements: str
        default: []
      one_file_system:
        description:
          - Whether to stay on the file system of each of the O(search.paths).
          - If V(false), network file systems are also searched. Kernel file systems (C(/proc), C(/sys)) never are.
        type: bool
        default: true
      max_files:
        description: Maximum number of files to read. The records of this collection's CAs do not count.
        type: int
        default: 1000000
      max_seconds:
        description:
          - Maximum duration of the search. When it is reached, the results so far are returned and
            RV(searched.complete) is V(false).
        type: int
        default: 300
      max_results:
        description:
          - Maximum number of rows in each of RV(results), RV(certificates), RV(certificate_requests) and
            RV(authorized_keys). Further rows are counted in RV(not_looked_at), and RV(searched.complete) is V(false).
          - Certificates and CSRs that this collection accumulates, such as a CA's records, only fill the remaining
            rows, the newest first. The rest are counted in RV(not_looked_at), and the search is still complete.
          - A row is about 1 kB. Ansible takes 0.2 seconds to process a result of 1 MB, and 2.7 seconds for 10 MB.
        type: int
        default: 5000
      contents:
        description:
          - Whether to return complete certificates and CSRs, in RV(certificates[].content). The fleet audit uses them
            to verify signatures.
        type: bool
        default: false
      propose:
        description:
          - Whether to return RV(proposals). Java's default password C(changeit) and the empty one are then
            tried, too.
        type: bool
        default: false
      near_keys:
        description:
          - Keys whose successors, predecessors and copies must be found. Their directories are added to
            O(search.paths), and their passphrases to O(search.passphrases).
          - For a key on a token that is also in O(keys), all keys on that token are reported.
          - These directories need not exist, so with this option O(search.missing_paths=fail) acts like V(tell).
          - You can pass C(keyops_keys). The other options of its items are ignored.
        type: list
        elements: dict
        version_added: 1.2.0
        suboptions:
          key:
            description: Key reference. A key that is not in a file has no directory.
            type: str
            required: true
          passphrase:
            description: Passphrase of the key.
            type: str
          rotation_dir:
            description: The directory of the key's successor and predecessors, if it has one.
            type: path
          match:
            description: With it, O(search.near_keys[].key) is itself the directory of the keys.
            type: str
            version_added: 1.6.0
      passphrases:
        description:
          - Passphrases to try on the PKCS#12 files and encrypted keys that are found, in order to read their public
            information.
          - The owner of such a file can make each attempt take up to a second, so the attempts run last and share the
            remainder of O(search.max_seconds).
        type: list
        elements: dict
        default: []
        suboptions:
          passphrase:
            description: One passphrase.
            type: str
            required: true
      _files:
        description: Internal. Further files to search, if they exist. Links to them are followed.
        type: list
        elements: str
        default: []
        version_added: 1.6.0
  tokens:
    description:
      - PKCS#11 tokens on which all private keys are discovered. Certificates on a token are evidence for all keys.
      - You can pass the C(tokens) of M(keyops.lifecycle.hsm_info), whose C(probe) is ignored.
      - Requires python-pkcs11 on the host.
    type: list
    elements: dict
    default: []
    suboptions:
      uri:
        description:
          - The C(pkcs11:) URI of the token, with C(module-path), and C(token) or C(serial) if you give a PIN.
        type: str
        required: true
      pin:
        description: User PIN of the token, unless C(pin-source) is in the URI. It is tried once.
        type: str
  authorized_keys:
    description:
      - Additional files on the host in C(authorized_keys) format. Keys listed in these files cannot be archived.
      - The files of C(AuthorizedKeysFile) of the local users, C(/etc/ssh/authorized_keys*) and the host keys are always
        checked.
    type: list
    elements: path
    default: []
  volumes:
    description:
      - Read the headers of LUKS volumes, which needs no passphrase and changes nothing.
      - With O(vault), the volumes that have a disk key of this host are included. Nothing else uses O(vault).
    type: dict
    version_added: 1.1.0
    suboptions:
      devices:
        description: Paths of devices or image files, or C(UUID=...).
        type: list
        elements: str
        default: []
      declared_as:
        description:
          - The name of a variable in the form of C(keyops_disks). Only C(device) and C(retired) are evaluated.
        type: str
      crypttab:
        description: A file in the format of C(/etc/crypttab). Its plain, swap and temporary volumes are skipped.
        type: path
  spool:
    description:
      - Whether to store the rows in a temporary file on the controller for M(keyops.lifecycle.fleet_audit), instead of
        returning them. Registered rows of a large fleet need gigabytes of memory.
      - Of the return values, only RV(searched) and RV(spool_id) remain. Pass the whole result to
        M(keyops.lifecycle.fleet_audit) in the same run, which reads the file once and removes it.
      - The file has mode 0600 and is in Ansible's local temporary directory, which Ansible removes on exit. It is also
        written in check mode.
    type: bool
    default: false
  _for_audit:
    description: Internal. Whether to validate the host's variables of the role C(audit) first.
    type: bool
    default: false
    version_added: 1.7.0
  _people:
    description: Internal. Whether the role C(audit) checks the files and pages of the playbook C(people) on this host.
    type: bool
    default: false
    version_added: 1.4.0
  vault:
    version_added: 1.1.0
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.private_key
  - module: keyops.lifecycle.key_archive
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check whether the mail key can be archived
  keyops.lifecycle.private_key_info:
    keys:
      - key: /etc/keyops/mail.key
        certificates:
          - /etc/keyops/mail.pem
  register: mail_key

- name: Discover keys and certificates on the host
  keyops.lifecycle.private_key_info:
    search:
      paths:
        - /etc
        - /srv
  register: discovered

- name: Discover keys and certificates on a large file server
  keyops.lifecycle.private_key_info:
    search:
      paths:
        - /
      one_file_system: false
      exclude:
        - /srv/media
        - node_modules
      max_seconds: 900
      passphrases:
        - passphrase: "{{ keystore_passphrase }}"
  register: discovered

- name: Discover the keys on the host's token
  keyops.lifecycle.private_key_info:
    tokens:
      - uri: pkcs11:token=ops?module-path=/usr/lib/softhsm/libsofthsm2.so
        pin: "{{ ops_pin }}"
  register: on_token

- name: List the keys that cannot be archived, with the reasons
  ansible.builtin.debug:
    msg: "{{ item.key }}: {{ item.refusal.message }}"
  loop: "{{ discovered.results | selectattr('refusal') }}"
  loop_control:
    label: "{{ item.key }}"
"""

RETURN = r"""
results:
  description: One item per item of O(keys), in the same order, followed by one per key that O(search) found.
  returned: success
  type: list
  elements: dict
  contains:
    key:
      description: The key reference. Non-printable bytes in the path of a discovered key are escaped.
      type: str
      returned: always
    found:
      description: Whether the key was found by O(search).
      type: bool
      returned: always
    part:
      description:
        - Position of the private key in its file, starting at 1. V(null) if the file holds only one key.
        - M(keyops.lifecycle.key_archive) requires files with one key.
      type: int
      returned: always
    embedded:
      description: Whether O(search) found the key as a PEM block within other text, such as a configuration file.
      type: bool
      returned: always
      version_added: 1.1.0
    exists:
      description: Whether there is anything at this reference.
      type: bool
      returned: always
    key_id:
      description: The key ID, which is the SHA-256 of the public key. V(null) when the key cannot be read.
      type: str
      returned: always
      sample: 4d6a0b0b1ab3f5e3fd0c9a7f3b0d4a0b2e9e4c0a7f6b5d1d2c3b4a5968778695
    algorithm:
      description: The key's algorithm. V(null) for an unreadable key, except an unsupported ML-DSA or ML-KEM key.
      type: str
      returned: always
      sample: rsa-3072
    usage:
      description:
        - The usage stored in the key, or implied by its attributes on a token, or V(null).
        - On a token, every key that can sign is reported as V(signature), because the attributes do not distinguish the
          three signing usages.
        - V(conflict) if the key contains several usages, or one that cannot be read.
      type: str
      returned: always
      sample: key_transport
    container:
      description:
        - V(pkcs8), V(encrypted-pkcs8), V(traditional), V(openssh), V(pkcs12) or V(token). V(null) when the key cannot
          be read.
        - For keys found by O(search), also V(putty), V(jks), V(jceks), V(openpgp) and V(ssh1). Keys in Java keystores
          are identified by their certificates.
        - The search also returns V(age), V(age-embedded) for an age identity in a comment or in other text,
          V(wireguard), and V(tss2) for a key that is bound to a TPM.
        - V(openpgp), V(ssh1), a V(pkcs12) file that no passphrase decrypts, and a keystore that cannot be read
          completely each yield a row without a key ID. RV(results[].error) then reports that the file was not opened.
      type: str
      returned: always
    encrypted:
      description: Whether the private key is encrypted. V(null) when that is unknown.
      type: bool
      returned: always
    public_key:
      description: The public key in PEM format. It can be used to issue a certificate for a key that cannot sign a CSR.
      type: str
      returned: always
    mode:
      description: The file's mode.
      type: str
      returned: always
      sample: '0600'
    owner:
      description: The file's owner.
      type: str
      returned: always
    group:
      description: The file's group.
      type: str
      returned: always
    uid:
      description: The numeric ID of the file's owner.
      type: int
      returned: always
    gid:
      description: The numeric ID of the file's group.
      type: int
      returned: always
    modified:
      description: When the file was last modified. V(null) if it cannot be read.
      type: str
      returned: always
      sample: '2026-01-01T00:00:00Z'
    hard_links:
      description: Number of hard links to the file. Only the first one found is reported.
      type: int
      returned: always
    token:
      description: The location and attributes of a key on a token. V(null) for a file.
      type: dict
      returned: always
      contains:
        label:
          description: Label of the token.
          type: str
          returned: always
        serial:
          description: Serial number of the token.
          type: str
          returned: always
        manufacturer:
          description: Manufacturer of the token.
          type: str
          returned: always
        model:
          description: Model of the token.
          type: str
          returned: always
        object:
          description: Label of the key. V(null) when there is none.
          type: str
          returned: always
        id:
          description: ID of the key (C(CKA_ID)) in hex.
          type: str
          returned: always
        key_type:
          description: The PKCS#11 key type.
          type: str
          returned: always
          sample: RSA
        attributes:
          description:
            - The key's attributes on the token, in lower case. A key with C(sign) or C(sign_recover) is a signing key
              and cannot be archived, regardless of its declared usage.
            - A key with C(modifiable) is not bound to a usage, because its attributes can still be changed.
          type: dict
          returned: always
          sample: {decrypt: true, extractable: true, modifiable: false, sensitive: true, sign: false}
    evidence:
      description: The evidence of the key's usage. V(null) if the key cannot be read.
      type: dict
      returned: always
      contains:
        certificates:
          description:
            - The specified certificates and CSRs, followed by those that the search found for this key, at most 32.
          type: list
          elements: dict
          returned: success
          contains:
            source:
              description: Path of the file.
              type: str
              returned: always
            kind:
              description: V(certificate) or V(certificate request).
              type: str
              returned: always
            named:
              description: Whether it was named in O(keys[].certificates).
              type: bool
              returned: always
            for_this_key:
              description: Whether its public key is that of this key.
              type: bool
              returned: always
            key_usage:
              description:
                - The bits of the key usage extension by their names in RFC 5280. V(null) without the extension.
              type: list
              elements: str
              returned: always
            extended_key_usage:
              description: The extended key usages, by name if known, otherwise as OIDs. V(null) without the extension.
              type: list
              elements: str
              returned: always
            subject:
              description: The subject (RFC 4514).
              type: str
              returned: always
            issuer:
              description: The issuer's name. V(null) for a CSR.
              type: str
              returned: always
              version_added: 1.1.0
            serial:
              description: The serial number in lower-case hex, without leading zeros. V(null) for a CSR.
              type: str
              returned: always
              version_added: 1.1.0
            signature_algorithm:
              description: The OID of the signature algorithm. V(null) for a CSR.
              type: str
              returned: always
              version_added: 1.1.0
            not_before:
              description: Start of the validity period. V(null) for a CSR.
              type: str
              returned: always
              sample: '2026-01-01T00:00:00Z'
            not_after:
              description: End of the validity period. V(null) for a CSR.
              type: str
              returned: always
              sample: '2031-01-01T00:00:00Z'
        may_have_encrypted:
          description: >-
            Why losing the key could lose data, so that it is removed only if it can be recovered. Null for a key that
            is known to have only signed.
          type: str
          returned: always
          sample: its usage is key_transport
          version_added: 1.1.0
        certified_usages:
          description:
            - The usages that the key's certificates and CSRs indicate. One that allows everything indicates none.
            - A certificate for C(serverAuth) or C(clientAuth) only shows V(authentication), even if it allows
              C(keyEncipherment) or C(keyAgreement) in addition to C(digitalSignature). With C(serverAuth), it may also
              allow C(dataEncipherment) or C(nonRepudiation).
          type: list
          elements: str
          returned: success
          sample: [authentication]
        ssh_uses:
          description: SSH files that contain the public key, at most 32.
          type: list
          elements: str
          returned: success
        receipt:
          description: This host's receipt of the archived key, or V(null).
          type: dict
          returned: success
          contains:
            usage:
              description: The usage under which it was archived.
              type: str
              returned: always
            sealed_key:
              description: SHA-256 of the sealed key, its name in the vault.
              type: str
              returned: always
            log_number:
              description: Number of the last event in the log that the writer saw.
              type: int
              returned: always
    archivable:
      description:
        - Whether the evidence on this host allows the key to be archived. The vault may hold further evidence.
        - The module does not test whether a token can wrap the key. M(keyops.lifecycle.key_archive) may therefore still
          refuse it with C(NotWrappable), if it is not extractable or the token cannot wrap its type.
      type: bool
      returned: always
    refusal:
      description: Why the key cannot be archived. V(null) if it can, or if something could not be read.
      type: dict
      returned: always
      contains:
        class:
          description: The refusal's class, for example V(SigningCertificateRefused).
          type: str
          returned: when it is refused
        message:
          description: The reason and the remedy.
          type: str
          returned: when it is refused
    error:
      description: Why the key or one of its certificates cannot be read, or V(null).
      type: dict
      returned: always
      contains:
        class:
          description: The error's class, for example V(WrongPassphrase).
          type: str
          returned: when something cannot be read
        message:
          description: The reason and the remedy.
          type: str
          returned: when something cannot be read
certificates:
  description:
    - One item per distinct certificate that O(search) found.
    - The certificates are not validated. Names can contain anything, so non-printable characters are escaped and values
      are truncated to 512 characters.
  returned: with O(search)
  type: list
  elements: dict
  contains:
    paths:
      description: >-
        The files that contain the certificate, at most 8. These can include Java keystores and PKCS#12 files.
      type: list
      elements: str
      returned: always
    more_paths:
      description: Number of additional files that contain it.
      type: int
      returned: always
    key_id:
      description: The key ID of its public key.
      type: str
      returned: always
    algorithm:
      description: The algorithm of its public key.
      type: str
      returned: always
      sample: rsa-3072
    fingerprint:
      description: SHA-256 of the certificate.
      type: str
      returned: always
    subject:
      description: The subject (RFC 4514). V(null) when it cannot be read.
      type: str
      returned: always
    issuer:
      description: The issuer (RFC 4514). V(null) when it cannot be read.
      type: str
      returned: always
    serial:
      description: The serial number in lower-case hex, without leading zeros.
      type: str
      returned: always
    not_before:
      description: Start of the validity period. V(null) if it cannot be read.
      type: str
      returned: always
      sample: '2026-01-01T00:00:00Z'
    not_after:
      description: End of the validity period. V(null) if it cannot be read.
      type: str
      returned: always
      sample: '2031-01-01T00:00:00Z'
    key_usage:
      description: The bits of the key usage extension by their names in RFC 5280. V(null) without the extension.
      type: list
      elements: str
      returned: always
    extended_key_usage:
      description: The extended key usages, by name if known, otherwise as OIDs. V(null) without the extension.
      type: list
      elements: str
      returned: always
    ca:
      description: Whether the basic constraints mark it as a CA certificate.
      type: bool
      returned: always
    signature_algorithm:
      description: The OID of the signature algorithm. V(null) if it cannot be read.
      type: str
      returned: always
      version_added: 1.1.0
    self_signed:
      description:
        - Whether its issuer matches its subject, by name and, if present, by key identifiers.
        - The signature is not verified.
      type: bool
      returned: always
    content:
      description:
        - The Base64-encoded DER. V(null) without O(search.contents), for a self-signed CA certificate, and above 32
          KiB.
      type: str
      returned: always
certificate_requests:
  description: One item per distinct CSR (PKCS#10) that O(search) found.
  returned: with O(search)
  type: list
  elements: dict
  contains:
    paths:
      description: The files that contain the CSR, at most 8.
      type: list
      elements: str
      returned: always
    more_paths:
      description: Number of additional files that contain it.
      type: int
      returned: always
    key_id:
      description: The key ID of its public key.
      type: str
      returned: always
    algorithm:
      description: The algorithm of its public key.
      type: str
      returned: always
    fingerprint:
      description: SHA-256 digest of the CSR.
      type: str
      returned: always
    subject:
      description: The subject (RFC 4514). V(null) when it cannot be read.
      type: str
      returned: always
    key_usage:
      description: The requested key usage bits, by their names in RFC 5280. V(null) if none are requested.
      type: list
      elements: str
      returned: always
    extended_key_usage:
      description: The requested extended key usages, by name if known. V(null) if none are requested.
      type: list
      elements: str
      returned: always
    content:
      description: The Base64-encoded DER. V(null) without O(search.contents), and above 32 KiB.
      type: str
      returned: always
authorized_keys:
  description:
    - One item per entry in the files that this host's SSH server reads for its local accounts, in O(authorized_keys),
      and in files under O(search.paths) whose names begin with C(authorized_keys).
    - Comments and option values are not returned, because they may contain secrets.
  returned: with O(search)
  type: list
  elements: dict
  contains:
    path:
      description: The file.
      type: str
      returned: always
    line:
      description: The line, counted from 1.
      type: int
      returned: always
    type:
      description: The SSH key type.
      type: str
      returned: always
      sample: ssh-ed25519
    key_id:
      description: The key ID. V(null) for FIDO key types, which have none, and for malformed lines.
      type: str
      returned: always
    algorithm:
      description: The algorithm. V(null) when there is no key ID.
      type: str
      returned: always
    options:
      description: Names of the entry's options, limited to those that C(sshd(8)) documents.
      type: list
      elements: str
      returned: always
      sample: [command, no-pty]
    mode:
      description: The file's mode.
      type: str
      returned: always
    owner:
      description: The file's owner.
      type: str
      returned: always
receipts:
  description: All receipts on this host, including those of keys that no longer exist.
  returned: with O(search)
  type: list
  elements: dict
  contains:
    removed:
      description: Whether the key was removed or given up on purpose, so that it is no longer expected on this host.
      type: bool
      version_added: 1.1.0
    key_id:
      description: The key ID.
      type: str
      returned: always
    usage:
      description: The usage under which it was archived.
      type: str
      returned: always
    sealed_key:
      description: SHA-256 of the sealed key, its name in the vault.
      type: str
      returned: always
    log_number:
      description: Number of the last event in the log that the writer saw.
      type: int
      returned: always
    log_digest:
      description: SHA-256 digest of that event.
      type: str
      returned: always
kept_files:
  description:
    - The files and token objects that O(search) found and that this collection keeps on purpose, according to this
      host's records. They are also in the other return values.
    - The successors and predecessors of O(keys) are read with the passphrase of their key.
  returned: with O(search)
  type: list
  elements: dict
  version_added: 1.1.0
  contains:
    path:
      description: The path or URI.
      type: str
      returned: always
    kind:
      description:
        - V(successor) or V(predecessor) of a key, V(export) for an exported file, or V(certificate).
        - The last is a certificate or CSR of a replaced or delivered key, a backup, a refused or rejected
          certificate, or a CA's record.
      type: str
      returned: always
    key_id:
      description: The key ID. V(null) for an exported file.
      type: str
      returned: always
    key:
      description: The item of O(keys) to which a successor or predecessor belongs, or V(null).
      type: str
      returned: always
installed_certificates:
  description: One item per item of O(keys) whose O(keys[].certificate) begins with a certificate of that key.
  returned: with O(search)
  type: list
  elements: dict
  version_added: 1.1.0
  contains:
    key:
      description: The key reference.
      type: str
      returned: always
    path:
      description: Path of the certificate.
      type: str
      returned: always
    not_before:
      description: Start of the validity period.
      type: str
      returned: always
    not_after:
      description: End of the validity period.
      type: str
      returned: always
    chain_not_after:
      description: The earliest expiry among its issuers in the same file, or V(null).
      type: str
      returned: always
    chain:
      description:
        - The CA certificates that are installed with it.
        - Each has C(digest), its SHA-256 fingerprint, and C(ca_id), its authority key identifier or an empty string.
          Both are hexadecimal.
      type: list
      elements: dict
      returned: always
      version_added: 1.3.0
public_keys:
  description:
    - The public keys of RV(certificates), RV(certificate_requests) and RV(authorized_keys) by their key IDs, in base64
      of DER (SubjectPublicKeyInfo). Those of RV(results) are not repeated here.
  returned: with O(search)
  type: dict
proposals:
  description: One item per key that O(search) found, for M(keyops.lifecycle.key_adoption).
  returned: with O(search.propose)
  type: list
  elements: dict
  contains:
    item:
      description: An item of C(keyops_keys) that describes the key as it is, as far as that is known.
      type: dict
      returned: always
    obstacles:
      description: Why the item cannot be used as it is, one sentence each.
      type: list
      elements: str
      returned: always
    notes:
      description: The evidence for the usage, and what else to review.
      type: list
      elements: str
      returned: always
    warnings:
      description: What a rotation cannot keep, although a service may rely on it.
      type: list
      elements: str
      returned: always
      version_added: 1.1.0
    protection:
      description: V(java_default) for a keystore with Java's default password, V(passphrase) for any other, or V(null).
      type: str
      returned: always
    chain:
      description: The certificate that an issuer would renew and its chain, in PEM; empty if there is none.
      type: str
      returned: always
      version_added: 3.0.0
fips_mode:
  description:
    - Whether the library C(cryptography) that the modules use on this host is in FIPS mode.
    - V(bypassed) means that it is not, although the host's kernel or OpenSSL is.
  returned: with O(search)
  type: str
  choices: [enabled, disabled, bypassed]
  version_added: 1.3.0
searched:
  description: Statistics of the search.
  returned: with O(search)
  type: dict
  contains:
    files:
      description: Number of files opened.
      type: int
      returned: always
    folders:
      description: Number of directories listed.
      type: int
      returned: always
    seconds:
      description: Duration of the search.
      type: float
      returned: always
    complete:
      description:
        - Whether the search finished without reaching a limit (O(search.max_files), O(search.max_seconds),
          O(search.max_results)).
        - Individual files and directories that could not be read are listed in RV(not_looked_at) and do not affect this
          value.
      type: bool
      returned: always
volumes:
  description:
    - For M(keyops.lifecycle.fleet_audit) and M(keyops.lifecycle.key_compromise).
    - Each item of C(headers) has C(device), C(state) (V(luks2), V(luks1), V(not_luks), V(absent) or V(unreadable)),
      C(problem) and C(uuid). Other members may change.
  returned: with O(volumes)
  type: dict
  version_added: 1.1.0
not_looked_at:
  description:
    - Everything that was skipped but could have revealed a key or its usage, one sentence each.
    - The search lists at most 100 entries, followed by the number of the remaining ones.
    - If a host returns more rows of one kind than O(search.max_results) allows, the controller drops the excess,
      reports that here, and sets RV(searched.complete) to V(false).
  returned: success
  type: list
  elements: str
_taken:
  description: Internal. The files and pages of people that have left this host.
  returned: with O(_people), if any were waiting
  type: list
  elements: str
  version_added: 1.4.0
_audit:
  description: Internal. Whether a variable of the role C(audit) was refused, and the steps that the host asks for.
  returned: with O(_for_audit)
  type: dict
  version_added: 1.7.0
_noted:
  description: Internal. Whether the file of each key exists that the vault places on this host and O(keys) lacks.
  returned: with O(search), O(volumes) and O(vault), if there are such keys
  type: dict
  version_added: 1.6.0
_real_paths:
  description: Internal. The path of each of O(search._files) without links, by which the other results name it.
  returned: with O(search._files)
  type: dict
  version_added: 1.6.0
spool_id:
  description: Identifies the file with the rows.
  returned: with O(spool)
  type: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: KeyReferenceError
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.STATE_DIR,
    **option_specs.INSPECTED_KEYS,
    "search": {
        "type": "dict",
        "options": {
            "paths": {"type": "list", "elements": "path", "required": True},
            "missing_paths": {"type": "str", "choices": ["fail", "tell", "ignore"], "default": "fail"},
            "recursive": {"type": "bool", "default": True},
            "exclude": {"type": "list", "elements": "str", "default": []},
            "one_file_system": {"type": "bool", "default": True},
            "max_files": {"type": "int", "default": 1000000},
            "max_seconds": {"type": "int", "default": 300},
            "max_results": {"type": "int", "default": 5000},
            "contents": {"type": "bool", "default": False},
            "propose": {"type": "bool", "default": False},
            "near_keys": {
                "type": "list",
                "elements": "dict",
                "no_log": False,
                "options": {**option_specs.EXISTING_KEY, "rotation_dir": {"type": "path"}, "match": {"type": "str"}},
            },
            "passphrases": {
                "type": "list",
                "elements": "dict",
                "default": [],
                "no_log": False,
                "options": {"passphrase": {"type": "str", "required": True, "no_log": True}},
            },
            "_files": {"type": "list", "elements": "str", "default": []},
        },
    },
    "tokens": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "no_log": False,
        "options": option_specs.TOKEN,
    },
    "authorized_keys": {"type": "list", "elements": "path", "default": [], "no_log": False},
    "volumes": {
        "type": "dict",
        "options": {
            "devices": {"type": "list", "elements": "str", "default": []},
            "declared_as": {"type": "str"},
            "crypttab": {"type": "path"},
        },
    },
    "spool": {"type": "bool", "default": False},
    "_for_audit": {"type": "bool", "default": False},
    "_people": {"type": "bool", "default": False},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import private_key_info

    run_module(ARGUMENT_SPEC, private_key_info.run)


if __name__ == "__main__":
    main()
