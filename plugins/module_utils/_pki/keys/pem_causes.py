# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain why a text is not valid PEM, such as damage by editors, mail or templates, and give the remedy.

The causes are tested in the order listed. None of the text appears in a message.
"""

from __future__ import annotations

import re

#: A typographic dash in UTF-8, in UTF-16 without its NULs, or in Windows-1252.
_DASH = rb"(?:\xe2\x80[\x90-\x95]|\xe2\x88\x92|\x13\x20|\x20\x13|\x14\x20|\x20\x14|[\x96\x97])"

WIREGUARD_KEY = rb"(?i)private-?key[ \t]*=[ \t]*[A-Z0-9+/]{43}=|\A[A-Z0-9+/]{43}=\s*\Z"
WIREGUARD_CAUSE = "it has the form of a WireGuard key, which authenticates and is never archived or managed"

_TEXT_CAUSES = (
    (rb"\A\s*\Z", "it is empty"),
    (
        rb"\A\s*\$ANSIBLE_VAULT;",
        "it is encrypted with Ansible Vault, which modules cannot decrypt; run ansible-vault decrypt on it. Protect a "
        "key with a passphrase instead (openssl pkey -aes256), and keep the passphrase in Ansible Vault",
    ),
    (
        _DASH + rb"[ -]*BEGIN ",
        "its hyphens were replaced with dashes, as by a word processor or chat program; use the original file",
    ),
    (
        rb"\A\s*(?:\xef\xbb\xbf)?LS0tLS1CRUdJTi",
        "it is base64-encoded PEM, as in a Kubernetes secret; decode it with | b64decode",
    ),
    (rb"(?i)\A\s*(?:<!doctype html|<html)", "it is a web page; download the file itself"),
    (
        rb"\A(?:\xfe\xed\xfe\xed|\xce\xce\xce\xce)",
        "it is a JKS or JCEKS keystore, which is unsupported; convert it with keytool -importkeystore -srckeystore "
        "FILE -destkeystore FILE.p12 -deststoretype PKCS12",
    ),
    (
        rb"(?s)\ASQLite format 3\0.*nss(?:Private|Public)",
        "it is an NSS database (Firefox, Thunderbird); list its keys with certutil -K -d sql:DIRECTORY, and export "
        "each with pk12util -o FILE.p12 -n NICKNAME -d sql:DIRECTORY",
    ),
    (
        rb"\A\([0-9]+:(?:protected-)?private-key\(|(?m:^Key: \((?:protected-)?private-key)|(?s:\A.{8}KBXf)",
        "it is a GnuPG file; list its keys with gpgsm --list-secret-keys, and export each with gpgsm -o FILE.p12 "
        "--export-secret-key-p12 ADDRESS",
    ),
    (WIREGUARD_KEY, f"{WIREGUARD_CAUSE}; remove its item"),
    (rb"\A\s*MII[A-Za-z0-9+/]{3}IBAz", "it is a PKCS#12 file in base64; decode it first, with base64 -d"),
    (
        rb"\A\s*(?:~|\.{0,2}/)[^\n]{0,4000}\s*\Z",
        "it is a path; give the file's content, with lookup('ansible.builtin.file', path)",
    ),
    (
        rb"BEGIN [A-Z0-9 ]+-|-BEGIN ?[A-Z]",
        "its first line is damaged; it must be -----BEGIN {label}-----, with five hyphens",
    ),
)
#: Base64 of a DER structure, and nothing else.
_BARE_BASE64 = re.compile(rb"\s*M[A-P][A-Za-z0-9+/\s]{40,}={0,2}\s*")
_LABEL = re.compile(rb"-----BEGIN ([A-Z0-9 .#]{1,60})-----")

_BODY_CAUSES = (
    (rb"\n[ \t]*>", ": its lines begin with >, as in a quoted message; use the original file"),
    (rb"\xc2\xa0", ": it contains non-breaking spaces, as when copied from a web page; use the original file"),
    (rb"[\"']", ": it contains quotation marks; remove them"),
    (rb"\.\.\.|\xe2\x80\xa6", ": a part was left out"),
    (rb"\A[ \t]*[A-Z][A-Za-z-]+: ", ": its line breaks are missing; write it in YAML with | and not with >"),
)


def explain_missing_block(data: bytes, label: str) -> str:
    """Return a sentence that explains why a text has no PEM block with this label."""
    labels = [name.decode("ascii") for name in _LABEL.findall(data)]
    if labels:
        remedy = "; extract them with openssl pkcs7 -print_certs" if {"PKCS7", "CMS"} & set(labels) else ""
        distinct_labels = ", ".join(dict.fromkeys(labels[:9]))
        return f"it contains no {label}, only {distinct_labels}{remedy}"

    for pattern, cause in _TEXT_CAUSES:
        if re.search(pattern, data):
            return cause.format(label=label)
    if _BARE_BASE64.fullmatch(data):
        return f"its first and last lines are missing: -----BEGIN {label}----- and -----END {label}-----"
    return f"it contains no PEM block (-----BEGIN {label}-----)"


def explain_invalid_base64(body: bytes) -> str:
    """Return why the body of a PEM block is not valid base64, or an empty string if the cause is unknown."""
    for pattern, cause in _BODY_CAUSES:
        if re.search(pattern, body):
            return cause
    return ""
