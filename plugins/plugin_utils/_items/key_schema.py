# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of an item of ``keyops_keys``, each with the modules that consume it.

This is the only list of these options. Validation and the selection for each module (declared_keys.py) read it,
and tests/lib/page_tables.py generates docs/reference/keys.md and schemas/inventory.schema.json from it.
test_key_schema.py checks that every option reaches each of its consumers.

The roles' argument specs only refer to that page. Ansible would validate suboptions itself, and print
passphrases in its error messages.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated, Any, Literal, TypedDict, get_type_hints

#: The tables of the reference page. Internal options, which the roles set, are in none of them.
Topic = Literal["common", "request", "services", "archive", "replacement", "tokens", "internal"]
#: The values of ``state``. Modules know only the first two.
STATES = ("present", "absent", "unmanaged")
#: The values of the option ``purpose``; short_form.py has their meaning.
PURPOSES = ("tls_server", "tls_client", "smime_encryption", "smime_signing", "code_signing", "ca")


@dataclass(frozen=True)
class Option:
    """The consumers and the documentation of one option.

    Attributes:
        description: One or two sentences of Markdown for the reference table.
        consumers: The names of the modules that consume the option; none if short_form.py expands it to others, or if
            only an operation of the roles reads it.
        topic: The table that lists the option.
        default: The default as Markdown, if it is not the one in the consumers' argument specs.
    """

    description: str
    consumers: list[str]
    topic: Topic
    default: str = ""


class DeclaredKey(TypedDict, total=False):
    """An item of ``keyops_keys``. The consuming modules validate the values."""

    key: Annotated[
        str,
        Option(
            "The absolute path of the key file, or the PKCS#11 URI of a key on a token.",
            [
                "private_key",
                "key_archive",
                "csr",
                "key_certificate",
                "key_rotation",
                "key_services",
                "private_key_info",
                "lost_key_info",
                "recovery_request",
                "key_recovery",
            ],
            "common",
            default="required",
        ),
    ]
    purpose: Annotated[
        list[str] | str,
        Option(
            "[What the key is for](certificates.md#purposes): `tls_server`, `tls_client` (or a list of both), "
            "`smime_encryption`, `smime_signing`, `code_signing` or `ca`.",
            [],
            "common",
        ),
    ]
    names: Annotated[
        list[str] | str,
        Option(
            "With `purpose`, the [names](certificates.md#purposes) for the certificate: host names, IP addresses, "
            "email addresses, or the name of a person or CA.",
            [],
            "common",
        ),
    ]
    usage: Annotated[
        str,
        Option(
            "The key's one [usage](usage.md#the-five-usages).",
            [
                "private_key",
                "key_archive",
                "csr",
                "key_certificate",
                "key_rotation",
                "key_services",
                "private_key_info",
            ],
            "common",
            default="from `purpose`, otherwise required",
        ),
    ]
    algorithm: Annotated[
        str,
        Option(
            "The [algorithm and key size](usage.md#the-five-usages). If omitted, an existing key may have any.",
            ["private_key", "key_rotation"],
            "common",
            default="`rsa-3072` for `key_transport`, otherwise `ec-p256`",
        ),
    ]
    request: Annotated[
        dict[str, Any],
        Option(
            "The CSR to write; see [its options](#options-of-request).",
            ["private_key", "csr", "key_certificate", "key_rotation", "key_services"],
            "common",
            default="from `purpose`",
        ),
    ]
    issuer: Annotated[
        dict[str, Any] | str | bool,
        Option(
            "The [CA](certificates.md#issuers) that certifies this key, `self_signed`, or `false` for none.",
            ["key_certificate", "key_rotation"],
            "common",
            default="`keyops_issuer`",
        ),
    ]
    certificate: Annotated[
        str,
        Option(
            "The path of the certificate. With an issuer or a `purpose`, the CSR `mail.csr` implies `mail.pem`.",
            [
                "private_key",
                "key_archive",
                "key_certificate",
                "key_rotation",
                "key_services",
                "private_key_info",
                "key_recovery",
            ],
            "common",
        ),
    ]
    reload: Annotated[
        list[str] | str,
        Option("The services to reload after the key or its certificate has changed.", ["key_services"], "common"),
    ]
    owner: Annotated[
        str,
        Option(
            "The user who owns the key file.",
            ["private_key", "key_rotation", "key_recovery"],
            "common",
            default="the user of the task",
        ),
    ]
    group: Annotated[
        str,
        Option(
            "The group that owns the key file.",
            ["private_key", "key_rotation", "key_recovery"],
            "common",
            default="the system's default",
        ),
    ]
    mode: Annotated[
        str,
        Option(
            "The permissions of the key file.",
            ["private_key", "key_rotation", "key_recovery"],
            "common",
            default="`'0600'`",
        ),
    ]
    passphrase: Annotated[
        str,
        Option(
            "The passphrase that encrypts the key file, or `''` to state that the file is unencrypted.",
            [
                "private_key",
                "key_archive",
                "csr",
                "key_certificate",
                "key_rotation",
                "key_services",
                "private_key_info",
                "lost_key_info",
                "key_recovery",
            ],
            "common",
        ),
    ]
    old_passphrase: Annotated[
        str,
        Option(
            "The former passphrase, or `''` for none. The key's files are "
            "[re-encrypted](../how-to/change-a-key.md#change-the-passphrase) with `passphrase`.",
            [],
            "replacement",
        ),
    ]
    format: Annotated[
        str,
        Option(
            "`age` for an [age identity file](../how-to/disks-and-age.md#age-identities). With `match`, also `der`, "
            "`combined` or `pkcs12`: the [format of a recovered key](usage.md#the-format-of-a-recovered-key).",
            [
                "private_key",
                "key_archive",
                "key_rotation",
                "key_services",
                "private_key_info",
                "lost_key_info",
                "key_recovery",
            ],
            "common",
        ),
    ]
    alias: Annotated[
        str,
        Option(
            "With `format: pkcs12`, the name of the key in a recovered keystore.",
            ["key_archive", "key_recovery"],
            "archive",
            default="its former alias, or else the file's name without its extension",
        ),
    ]
    profile: Annotated[
        str,
        Option(
            "The [ciphers of a recovered keystore](usage.md#the-format-of-a-recovered-key): `modern`, `windows`, or "
            "`legacy` for triple DES and SHA-1. `legacy` also keeps the encryption of PKCS#1 or SEC1.",
            ["key_archive", "key_recovery"],
            "archive",
            default="`windows`, or `modern` if the keystore had that",
        ),
    ]
    state: Annotated[
        str,
        Option(
            "`absent` [removes the key](keys.md#removing-a-key). `unmanaged` "
            "[keeps it, but ends its management](../how-to/change-a-key.md#stop-managing-a-key-but-keep-it).",
            ["private_key"],
            "replacement",
        ),
    ]
    regenerate: Annotated[
        str,
        Option(
            "[When to replace](keys.md#existing-keys-and-regenerate) an existing key that does not match the item.",
            ["private_key"],
            "replacement",
        ),
    ]
    lost: Annotated[
        str,
        Option(
            "`replace` generates a new key in place of one that is reported as lost.", ["private_key"], "replacement"
        ),
    ]
    destroy_unarchived: Annotated[
        bool,
        Option(
            "Allow removing a decryption key that cannot be recovered, or the key of this CA.",
            ["private_key", "key_rotation"],
            "replacement",
        ),
    ]
    archive: Annotated[
        bool | str,
        Option(
            "Whether to archive a nonsigning key: `required` (or `true`), `possible` or `never` (or `false`). "
            "The first two differ only [on tokens](#keys-on-tokens).",
            ["private_key", "key_archive", "key_rotation"],
            "archive",
            default="`possible`",
        ),
    ]
    key_owner: Annotated[
        str,
        Option(
            "The person or service that the key belongs to.",
            ["key_archive", "lost_key_info"],
            "archive",
            default="`keyops_key_owner`, or the host's name",
        ),
    ]
    former_owner: Annotated[
        str,
        Option(
            "The former `key_owner`, if that person or service was only [renamed](people.md#key-owners).",
            ["key_archive"],
            "archive",
        ),
    ]
    match: Annotated[
        str,
        Option(
            "A pattern for the [keys that an application generates](usage.md#keys-that-an-application-generates) in "
            "the directory `key`.",
            ["key_archive", "private_key_info", "lost_key_info"],
            "archive",
        ),
    ]
    accept_declared_usage: Annotated[
        bool, Option("Trust `usage` for an existing key that has no other usage evidence.", ["key_archive"], "archive")
    ]
    certificates: Annotated[
        list[str],
        Option(
            "More certificates and CSRs of the key, as [usage evidence](usage.md#evidence).",
            ["private_key", "key_archive", "private_key_info"],
            "archive",
        ),
    ]
    restart: Annotated[
        list[str] | str,
        Option("The services to restart after the key or its certificate has changed.", ["key_services"], "services"),
    ]
    verify: Annotated[
        dict[str, Any] | bool,
        Option(
            "How the host checks that the services use a new key: by `port` or by `command`. "
            "`false` turns off the search for the old certificate.",
            ["key_services"],
            "services",
        ),
    ]
    leaf: Annotated[str, Option("A file to maintain with the key's certificate alone.", ["key_services"], "services")]
    chain: Annotated[
        str,
        Option(
            "A file to maintain with the intermediate CA certificates.",
            ["key_rotation", "key_services", "private_key_info"],
            "services",
        ),
    ]
    fullchain: Annotated[
        str,
        Option(
            "A file to maintain with the certificate and its chain.",
            ["key_rotation", "key_services", "private_key_info"],
            "services",
        ),
    ]
    ca_file: Annotated[
        str, Option("A file to maintain with the roots in `keyops_trusted_roots`.", ["key_services"], "services")
    ]
    crl_file: Annotated[
        str, Option("A file to maintain with the CRLs of all CAs under those roots.", ["key_services"], "services")
    ]
    crl_ca: Annotated[
        dict[str, Any],
        Option(
            "The only CA whose CRL `crl_file` gets: its `certificate`, and its `host`.", ["key_services"], "services"
        ),
    ]
    rotation_dir: Annotated[
        str,
        Option(
            "A separate directory for the key's successor and predecessors, and for a CA's response.",
            ["key_archive", "key_certificate", "key_rotation", "key_services", "private_key_info"],
            "replacement",
            default="the key's directory",
        ),
    ]
    reuse_key: Annotated[
        bool,
        Option(
            "Keep the key when only its certificate is due.",
            ["key_rotation"],
            "replacement",
            default="`true` with `purpose: ca`, and for a decryption key that is not in `keyops_exports`",
        ),
    ]
    old_keys: Annotated[
        str,
        Option(
            "`keep` keeps all replaced keys; `expendable` lets retention and `compromise` remove unrecoverable ones.",
            ["key_rotation"],
            "replacement",
            default="`auto`",
        ),
    ]
    split_shared: Annotated[
        bool,
        Option(
            "Let this host have its own decryption key, although other hosts share its key, address or owner.",
            ["key_rotation"],
            "replacement",
        ),
    ]
    pin: Annotated[
        str,
        Option(
            "The user PIN of the key's token.",
            [
                "private_key",
                "key_archive",
                "csr",
                "key_certificate",
                "key_rotation",
                "private_key_info",
                "lost_key_info",
                "recovery_request",
                "key_recovery",
            ],
            "tokens",
        ),
    ]
    shared_hsm: Annotated[
        str,
        Option(
            "A name for the HSM on which [several hosts share](tokens.md#a-shared-hsm) this key.",
            ["private_key", "key_rotation"],
            "tokens",
        ),
    ]
    unwrap: Annotated[
        bool,
        Option("Allow a `key_transport` key to unwrap keys into its token.", ["private_key", "key_recovery"], "tokens"),
    ]
    through_memory: Annotated[
        bool,
        Option(
            "Generate and recover a decryption key in the host's memory if its token cannot wrap keys.",
            ["private_key", "recovery_request"],
            "tokens",
        ),
    ]
    certificate_on_token: Annotated[
        bool,
        Option(
            "Store the key's [certificate on its token](tokens.md#certificates-on-a-token), as Java requires.",
            ["private_key", "key_certificate", "key_rotation", "key_recovery"],
            "tokens",
        ),
    ]
    accept_findings: Annotated[
        list[str], Option("The properties that the token is not required to enforce.", ["private_key"], "tokens")
    ]
    extractable: Annotated[
        bool,
        Option(
            "Allow the token to wrap a recovered key, to [archive it again](tokens.md#archive-and-recovery) or to "
            "rotate it on SoftHSM2; or a new CA key, for [the vendor's "
            "backup](../how-to/run-a-ca.md#back-up-a-key-on-an-hsm), if the policy allows that.",
            ["private_key", "recovery_request", "key_recovery"],
            "tokens",
        ),
    ]
    certificates_path: Annotated[
        str, Option("A PEM file for all archived certificates of the recovered key.", ["key_recovery"], "archive")
    ]
    path: Annotated[
        str,
        Option(
            "The absolute path of the CSR.",
            ["csr"],
            "request",
            default="`www.csr` next to `www.key`; for a key on a token, next to `certificate`",
        ),
    ]
    subject: Annotated[
        object, Option("The distinguished name: `CN=mail, O=Example` or `{CN: mail, O: Example}`.", ["csr"], "request")
    ]
    subject_alt_name: Annotated[
        list[str],
        Option(
            "Names such as `DNS:www.example.com`, `IP:192.0.2.1` and `email:anna@example.com`.",
            ["csr"],
            "request",
            default="[from `subject`](certificates.md#subject-alternative-names)",
        ),
    ]
    extended_key_usage: Annotated[
        list[str],
        Option("Purposes that [the usage allows](usage.md#the-five-usages), such as `serverAuth`.", ["csr"], "request"),
    ]
    extensions: Annotated[
        list[dict[str, Any]],
        Option("More extensions, each with `oid`, `value` (hexadecimal DER) and `critical`.", ["csr"], "request"),
    ]
    certificate_authority: Annotated[bool, Option("Request a CA certificate.", ["csr"], "request")]
    path_length: Annotated[
        int,
        Option("How many levels of CAs may be [below this CA](ca.md#limits-of-a-ca).", ["csr"], "request"),
    ]
    name_constraints: Annotated[
        dict[str, Any],
        Option("The `permitted` and `excluded` [names of a CA](ca.md#limits-of-a-ca).", ["csr"], "request"),
    ]
    tls_feature: Annotated[list[str], Option("`[status_request]` requests OCSP Must-Staple.", ["csr"], "request")]
    challenge_password: Annotated[str, Option("The enrolment password for SCEP and NDES.", ["csr"], "request")]
    possession: Annotated[
        dict[str, Any],
        Option(
            "The `key` and `certificate` that sign the CSR of a [key that cannot "
            "sign](usage.md#csrs-for-encryption-keys).",
            ["csr"],
            "request",
        ),
    ]
    require_receipt: Annotated[
        bool,
        Option(
            "`false` allows a CSR for a nonsigning key that is not archived.",
            ["csr"],
            "request",
            default="`true`, unless the item has `archive: false`",
        ),
    ]
    place: Annotated[
        str, Option("Set by rotation: the key's final path, for the archive record.", ["key_archive"], "internal")
    ]
    sealed: Annotated[
        bool,
        Option(
            "Set by rotation: `false` keeps a successor's label on a token changeable.", ["private_key"], "internal"
        ),
    ]
    issuer_id: Annotated[
        str,
        Option(
            "Derived from `issuer`: the issuer's identity, whose change rotates the key.", ["key_rotation"], "internal"
        ),
    ]


def _read_options() -> dict[str, Option]:
    """Return, by name, each per-key option's description and the modules that use it.

    Users set these options in the inventory variable ``keyops_keys``, which lists a host's private keys.
    """
    annotations = get_type_hints(DeclaredKey, include_extras=True)
    return {name: annotation.__metadata__[0] for name, annotation in annotations.items()}


OPTIONS = _read_options()


def list_consumed_options(module: str) -> set[str]:
    """Return the names of the options that this module reads from each item of the inventory's list of private keys."""
    return {name for name, option in OPTIONS.items() if module in option.consumers}


def is_present(state: object) -> bool:
    """Return whether an unvalidated ``state`` asks for a managed key. The item's own task refuses an invalid one."""
    return str(state).lower() not in ("absent", "unmanaged")
