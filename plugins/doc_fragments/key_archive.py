# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of key_archive."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The keys to archive.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description:
          - Key reference, an absolute path or a C(pkcs11:) URI with C(module-path), C(token) or C(serial), and
            C(object).
          - A PKCS#12 file is never modified, and its certificates count as usage evidence. To select one of several
            keys in the file, append C(#) and the key's friendly name or a prefix of its key ID (C(/srv/anna.p12#2019)).
          - A PKCS#12 file is treated as a copy, and may be deleted once its keys are archived.
        type: str
        required: true
      format:
        description:
          - V(age) for an age identity file. All its identities are archived. Those after the first have further
            results.
          - V(der), V(combined) and V(pkcs12) apply only with O(keys[].match), and were added in 1.7.0. They state how a
            match will be recovered. A match that would return in another format is a problem.
          - With V(pkcs12), a keystore that cannot be rebuilt is refused.
        type: str
        choices: [age, der, combined, pkcs12]
        version_added: 1.1.0
      alias:
        description: >-
          With O(keys[].format=pkcs12), the name of the key in a recovered keystore. The default is its former alias, or
          else the file's name without its extension.
        type: str
        version_added: 1.7.0
      profile:
        description:
          - The ciphers of a recovered keystore, as in M(keyops.lifecycle.key_export).
          - The default is V(windows), or V(modern) if the keystore had that. V(legacy) is never a default.
          - With V(legacy), a key that was PKCS#1 or SEC1 in PEM is so again although it has a passphrase.
        type: str
        choices: [modern, windows, legacy]
        version_added: 2.0.0
      usage:
        description:
          - The key's usage. Only V(key_transport) and V(key_agreement) can be archived.
          - Not required if a usage is stored in the key, and never overrides a stored usage.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
      passphrase:
        description: Passphrase of an encrypted key file or PKCS#12 file.
        type: str
      pin:
        description: User PIN of the token that holds O(keys[].key). Alternatively, use C(pin-source=file:) in the URI.
        type: str
      certificates:
        description: >-
          Paths on the host of certificates and CSRs for this key. They count as usage evidence, and the certificates
          are stored in the archive record.
        type: list
        elements: path
        default: []
      certificate:
        description: Like O(keys[].certificates), for a file that may be missing or still belong to another key.
        type: path
      accept_declared_usage:
        description:
          - Whether to trust O(keys[].usage) for a key that this collection did not generate and that has no other usage
            evidence.
          - If there is evidence that the key signs, it is refused anyway.
        type: bool
        default: false
      key_owner:
        description: The owner of this key and its predecessors, instead of O(key_owner).
        type: str
        version_added: 1.1.0
      former_owner:
        description:
          - The owner's former name. A key that is archived for this name is then also archived for its present owner.
          - Without it, a key stays archived only for the person who has owned it so far, and the run fails at its end.
        type: str
        version_added: 2.0.0
      match:
        description:
          - A shell pattern such as V(enc-*.pem), with which O(keys[].key) is a directory. Each regular file directly in
            it whose name matches is archived like a listed key, with the item's other options.
          - It may have one level of subdirectories, as in V(key-*/enc.pem). A link to a directory is not followed.
          - A match that is refused or unreadable stops no other key. An archived one that is gone causes a warning.
          - It requires a nonsigning O(keys[].usage) and, with O(keys[].accept_declared_usage), a fixed beginning of
            the file's name. It may match at most 2000 files.
        type: str
        version_added: 1.6.0
      _matched_by:
        description: Internal. The pattern that has matched this key.
        type: str
        version_added: 1.7.0
      place:
        description: >-
          The path to store in the archive record, if the key is about to be moved there, as during a rotation. The
          default is O(keys[].key).
        type: path
      rotation_dir:
        description: The directory in which rotation keeps the predecessors of this key, for O(predecessors).
        type: path
        version_added: 1.1.0
  predecessors:
    description:
      - Whether to also archive the keys that rotations have replaced and that are still on the host, so that they
        follow a change of the recovery groups. Their results come after those of the listed keys.
      - A predecessor that may not be archived causes a warning, and never fails the task.
    type: bool
    default: false
    version_added: 1.1.0
  other_keys:
    description:
      - The host's other keys, such as those for TLS. They are not archived.
      - The certificates and CSRs in their directories count as usage evidence, so a copy of a signing key is refused.
      - Encrypted certificates in a key's directory prevent its archiving, because one of them might let it sign. A
        PKCS#12 keystore that is listed here with its passphrase is decrypted instead.
      - A missing file or directory has no effect.
    type: list
    elements: dict
    default: []
    version_added: 1.1.0
    suboptions:
      key:
        description: Absolute path of the key or keystore.
        type: str
        required: true
      certificate:
        description: Absolute path of the key's certificate.
        type: path
      passphrase:
        description: >-
          Passphrase of the keystore, and of the files whose names add a suffix to its name, such as its successor and
          its predecessors.
        type: str
      rotation_dir:
        description: The directory in which rotation keeps the successor and the predecessors of the key.
        type: path
  key_owner:
    description: >-
      The person or service that the keys belong to. Recovery agents compare it with the name that they got out of band.
    type: str
    required: true
  search:
    description:
      - Directories on the host to search for additional certificates and CSRs of the keys. The search is recursive and
        does not cross file systems.
      - The directory of each key is always searched.
      - The task fails if one of these directories is missing or cannot be listed completely. Unreadable entries below
        it, and files beyond the first 20,000, cause a warning.
    type: list
    elements: path
    default: []
  authorized_keys:
    description: Additional files on the host in C(authorized_keys) format. Keys in these files are refused.
    type: list
    elements: path
    default: []
  vouched_certificates:
    description:
      - SHA-256 fingerprints of self-signed certificates without a key usage, whose keys you know never to sign. The
        entry V(encipherOnly) stands for all self-signed certificates of RSA keys with only that key usage.
      - These certificates are archived with their keys, but ignored as evidence of usage. So such a key still needs
        C(accept_declared_usage), and all other evidence still refuses it.
    type: list
    elements: raw
    default: []
    version_added: 1.7.0
  on_refusal:
    description:
      - V(fail) archives nothing when any key is refused, and reports every refusal.
      - V(skip) archives the others, and reports every refusal in C(results[].refusal).
    type: str
    choices: [fail, skip]
    default: fail
"""
