#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt S/MIME messages, mailboxes and CMS files."""

from __future__ import annotations

DOCUMENTATION = r"""
module: data_recovery
short_description: Decrypt S/MIME messages, mailboxes and CMS files
version_added: 1.0.0
description:
  - Decrypts S/MIME messages, whole mailboxes and CMS or PKCS#7 files, in bulk, with keys of the host that it runs on.
  - Encrypted parts of a message are replaced with their exact plaintext, including any inner signatures. Everything
    else is left unchanged.
  - Sources are never modified. Outputs are written atomically with mode V(0600), and are owned by the user that runs
    the module. Missing directories are created with mode V(0700).
  - Everything that cannot be decrypted is listed with its reason, and stays encrypted in the output of a mailbox. The
    rest is decrypted.
  - Supports CMS with RSA PKCS#1 v1.5, RSA-OAEP, ECDH and ML-KEM; AES in CBC, GCM and CCM, ChaCha20-Poly1305, 3DES,
    Camellia, and RC2 and DES where PyCryptodome is installed. DER, BER and PEM.
options:
  keys:
    description:
      - The private keys. Each message is decrypted with the key that it is addressed to, so list all of the owner's
        current and past keys.
      - Either this or O(request_id) is needed.
    type: list
    elements: dict
    suboptions:
      key:
        description:
          - Key reference, an absolute path or a C(pkcs11:) URI.
          - To select one of several keys in a PKCS#12 file, append C(#) and the key's friendly name or a prefix of its
            key ID (C(/srv/anna.p12#2019)).
          - A key on a token never leaves it. The token performs the decryption or key agreement, with a single login.
        type: str
        required: true
      passphrase:
        description: Passphrase of an encrypted key file or PKCS#12 file.
        type: str
      pin:
        description: User PIN of the token that holds O(keys[].key). Alternatively, use C(pin-source=file:) in the URI.
        type: str
      certificates:
        description:
          - Paths on the host of the key's current and past certificates, in PEM or DER format. A PEM file may contain
            several. Messages identify their recipients by these certificates.
          - Certificates in the key's PKCS#12 file are used automatically.
          - If there are none, the key is tried with every recipient of its type, which takes longer.
        type: list
        elements: path
        default: []
  sources:
    description:
      - What to decrypt. With O(seal), an empty list is allowed in check mode only, which then reports whether the keys
        of O(request_id) can be recovered.
    type: list
    elements: dict
    required: true
    suboptions:
      src:
        description: Absolute path of the source file or directory. It is never modified.
        type: path
        required: true
      dest:
        description:
          - Absolute path of the output. This is a file, or a directory if the source is a directory, an NTFS volume, an
            archive, or a .pst. It must not be inside O(sources[].src) or another output.
          - An existing file that was not created from this source is never replaced.
        type: path
        required: true
      kind:
        description:
          - The type of the source. V(message) is a single message (C(.eml)), V(cms) a CMS or PKCS#7 file (C(.p7m), DER
            or PEM).
          - V(mbox) is a single-file mailbox. V(maildir) is a directory with C(cur) and C(new), including its
            subfolders. Both are streamed, so they can be of any size.
          - V(folder) is a directory tree of messages, mailboxes and encrypted files, as exported by mail clients. The
            tree is reproduced in O(sources[].dest), and other files are copied unchanged. An Outlook data file
            (C(.pst), C(.ost)) or an archive (C(.zip), C(.tar)) is treated as a directory that contains only that file.
          - V(ntfs) is a raw image of an NTFS volume or of a whole disk, or a block device. Its EFS files are decrypted.
            For a disk, each NTFS partition is written to a directory C(partition-<number>).
          - V(auto) detects the type from the content.
        type: str
        choices: [auto, message, cms, mbox, maildir, folder, ntfs]
        default: auto
      files:
        description:
          - For V(ntfs), the files and directories to decrypt. Paths are case-insensitive, may use slashes or
            backslashes, and may include a drive letter.
          - On a disk, every partition is searched, unless the path starts with a partition (C(partition-2/Users)).
          - If empty, all EFS files on the volume are decrypted.
        type: list
        elements: str
        default: []
  on_failure:
    description:
      - With V(fail), the task processes all items and then fails if any could not be decrypted. RV(results) lists the
        failures.
      - With V(fail) and O(seal), the directory is then not sealed, and a recovery request stays open. Only O(report)
        and O(overview) list the failures. To seal it anyway, add the printed entry to C(keyops_audit_accepted).
      - With V(report), it only warns.
    type: str
    choices: [fail, report]
    default: fail
  report:
    description:
      - Absolute path of a report with one line of JSON for each item of each source. Each line has C(src), C(item),
        C(status) (V(decrypted), V(kept) or V(failed)) and, where applicable, C(reason), C(detail), C(message_id),
        C(offset) and C(key_ids).
      - An existing file is replaced only if it is unmodified output of an earlier run. It must not be a source, an
        output, a key or a certificate, nor be inside one of them.
    type: path
  unwrap_signatures:
    description:
      - Whether to extract the content of opaque-signed data after decryption, for mail clients without S/MIME support.
        The output then contains no proof of who signed it.
      - In O(report), C(signed_by) names the signer and notes an invalid signature. The signature is verified with the
        certificate in the message, which is not validated against any CA.
    type: bool
    default: false
  overview:
    description:
      - Absolute path of a plain-text overview for the people who will use the data. It starts with how many messages
        and files are readable, how many are not, why, and what to do.
      - An existing file is replaced only if it is unmodified output of an earlier run, as with O(report).
    type: path
  request_id:
    description:
      - ID of a pending recovery request of this host that a quorum has approved. Its keys are recovered in the memory
        of a single process and are never written to disk. Their certificates are taken from the archive records.
      - Requires O(vault) and O(seal). Once the directory is sealed, an event is logged and the request's ephemeral key
        is removed. Later runs only verify the directory and compare its summary with the request's latest event.
    type: str
  on_missing_key:
    description:
      - What to do if only some keys of O(request_id) can be recovered. With V(fail), nothing is decrypted.
      - With V(report), the recovered keys are used. The missing keys are listed in the warnings, the summary and the
        event, and items that need them count as failures. The recovery request is still closed.
    type: str
    choices: [fail, report]
    default: fail
  seal:
    description:
      - Seals the directory that contains all outputs. Its files are set to mode V(0400), and a signed summary records
        the SHA-256 digest of every input and output file, the keys, the approving agents and the failures.
      - If an item fails because of the host, a file or a token, and not because of its data, nothing is sealed and the
        task fails; O(request_id) remains pending.
      - A directory that is already sealed is verified and left unchanged. You can verify it at any time with
        M(keyops.lifecycle.data_recovery_info), or with C(openssl) and C(sha256sum).
    type: dict
    suboptions:
      folder:
        description: >-
          Absolute path of the directory. It is created with mode V(0700). An existing directory may contain only files
          from this task.
        type: path
        required: true
      signing_key:
        description: >-
          Path of the key on this host that signs the summary. With O(request_id) it must be the key that signed the
          recovery request.
        type: path
        required: true
      signing_key_passphrase:
        description: Passphrase of O(seal.signing_key).
        type: str
      signing_certificate:
        description: The signing key's original or renewed certificate, as PEM text or as an absolute path on this host.
        type: str
        required: true
extends_documentation_fragment:
  - keyops.lifecycle.options.agent_files
  - keyops.lifecycle.options.letters
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
attributes:
  check_mode:
    description: Decrypts everything and writes nothing, so it reports what can be decrypted.
    support: full
seealso:
  - module: keyops.lifecycle.key_recovery
  - module: keyops.lifecycle.recovery_request
  - module: keyops.lifecycle.data_recovery_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Decrypt a mailbox and a file of a former employee
  keyops.lifecycle.data_recovery:
    keys:
      - key: /etc/keyops/alice-2023.key
        certificates: [/etc/keyops/alice-2023.pem]
      - key: /etc/keyops/alice-2025.key
        certificates: [/etc/keyops/alice-2025.pem]
    sources:
      - src: /var/mail/alice
        dest: /srv/case-17/alice.mbox
      - src: /home/alice/contract.p7m
        dest: /srv/case-17/contract.pdf

- name: Decrypt with the keys of a recovery request, into a sealed directory
  keyops.lifecycle.data_recovery:
    vault:
      path: /srv/keyops/vault.db
    request_id: "{{ request.request_id }}"
    sources:
      - src: /var/mail/alice
        dest: /srv/case-17/alice.mbox
    seal:
      folder: /srv/case-17
      signing_key: /etc/keyops/requester.key
      signing_certificate: /etc/keyops/requester.pem
"""

RETURN = r"""
results:
  description: One item per item of O(sources), in the same order.
  returned: success, and on failure with O(on_failure=fail) and without O(seal)
  type: list
  elements: dict
  contains:
    src:
      description: The source.
      type: str
      returned: success
    dest:
      description: The output.
      type: str
      returned: success
    kind:
      description: The type of the source.
      type: str
      returned: success
    changed:
      description: Whether the output was written, or would be.
      type: bool
      returned: success
    items:
      description: Number of messages or files in the source.
      type: int
      returned: success
    decrypted:
      description: Number of items that were decrypted.
      type: int
      returned: success
    kept:
      description: Number of items that had nothing to decrypt and were left unchanged.
      type: int
      returned: success
    failed:
      description: Number of items that could not be decrypted.
      type: int
      returned: success
    key_ids:
      description: Key IDs of the keys that were used, each with the number of items.
      type: dict
      returned: success
    reasons:
      description: Number of failed items by error class.
      type: dict
      returned: success
    unwrapped:
      description: Whether opaque signatures were removed.
      type: bool
      returned: with O(unwrap_signatures)
    missing_programs:
      description:
        - Programs and libraries that are missing on this host and might handle some of the failed items. Once one is
          installed, the next run retries.
      type: list
      elements: str
      returned: when something failed with V(DataUnsupported)
    failures:
      description: The first 100 items that could not be decrypted.
      type: list
      elements: dict
      returned: success
      contains:
        item:
          description: The message number (starting at 1) or the file name. Empty if the source is a single item.
          type: str
          returned: success
        reason:
          description: >-
            Class of the error, stable across releases. V(NoKeyForData) for an item that is encrypted to other keys,
            V(DataNotOpened) for a wrong key or altered content, which cannot be distinguished, V(DataDamaged),
            V(DataUnsupported), V(DataTooLarge), V(NotEncrypted), or the class of an error on the host.
          type: str
          returned: success
        detail:
          description: Description of the error.
          type: str
          returned: success
        message_id:
          description: The Message-ID of the message.
          type: str
          returned: when it has one
        offset:
          description: Byte offset of the message in its mailbox.
          type: int
          returned: for mbox
summary:
  description: SHA-256 of the signed summary. The same digest is recorded in the event log. Empty in check mode.
  returned: with O(seal)
  type: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.STATE_DIR,
    **option_specs.AGENT_FILES,
    **option_specs.LETTERS,
    "keys": {
        "type": "list",
        "elements": "dict",
        "no_log": False,
        "options": {
            **option_specs.EXISTING_KEY,
            "pin": {"type": "str", "no_log": True},
            "certificates": {"type": "list", "elements": "path", "default": []},
        },
    },
    "sources": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "options": {
            "src": {"type": "path", "required": True},
            "dest": {"type": "path", "required": True},
            "kind": {
                "type": "str",
                "choices": ["auto", "message", "cms", "mbox", "maildir", "folder", "ntfs"],
                "default": "auto",
            },
            "files": {"type": "list", "elements": "str", "default": []},
        },
    },
    "report": {"type": "path"},
    "overview": {"type": "path"},
    "unwrap_signatures": {"type": "bool", "default": False},
    "on_failure": {"type": "str", "choices": ["fail", "report"], "default": "fail"},
    "request_id": {"type": "str"},
    "on_missing_key": {"type": "str", "choices": ["fail", "report"], "default": "fail"},
    "seal": {
        "type": "dict",
        "options": {
            "folder": {"type": "path", "required": True},
            "signing_key": {"type": "path", "required": True, "no_log": False},
            "signing_key_passphrase": {"type": "str", "no_log": True},
            "signing_certificate": {"type": "str", "required": True},
        },
    },
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import data_recovery

    run_module(ARGUMENT_SPEC, data_recovery.run)


if __name__ == "__main__":
    main()
