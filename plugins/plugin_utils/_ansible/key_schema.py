# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of an item of ``keyops_keys``, each with the modules that consume it.

This is the only list of these options. Validation and the selection for each module (_keys/declared_keys.py) read it,
and tests/lib/page_tables.py generates the roles' argument specs and the table in docs/reference/fleet.md from it.
test_key_schema.py checks that every option reaches each of its consumers.

The roles' argument specs only describe the options. As suboptions, Ansible would validate them itself and print
passphrases in its error messages.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated, Any, TypedDict, Union, get_type_hints


@dataclass(frozen=True)
class Option:
    """The consumers and the documentation of one option.

    Attributes:
        description: One or two sentences of Markdown for the reference table.
        consumers: The names of the modules that consume the option.
    """

    description: str
    consumers: list[str]


_CSR_OPTION = Option("A default for the same option in `request`. Set it there if the key has an issuer.", ["csr"])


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
        ),
    ]
    usage: Annotated[
        str,
        Option(
            "The key's one usage.",
            [
                "private_key",
                "key_archive",
                "csr",
                "key_certificate",
                "key_rotation",
                "key_services",
                "private_key_info",
            ],
        ),
    ]
    algorithm: Annotated[
        str, Option("The algorithm and key size. Each usage has a default.", ["private_key", "key_rotation"])
    ]
    format: Annotated[
        str,
        Option(
            "`age` for an [age identity file](age.md).",
            ["private_key", "key_archive", "key_rotation", "key_services", "private_key_info", "key_recovery"],
        ),
    ]
    passphrase: Annotated[
        str,
        Option(
            "The passphrase that encrypts the key file.",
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
        ),
    ]
    mode: Annotated[str, Option("The permissions of the key file.", ["private_key", "key_rotation", "key_recovery"])]
    owner: Annotated[str, Option("The user who owns the key file.", ["private_key", "key_rotation", "key_recovery"])]
    group: Annotated[str, Option("The group that owns the key file.", ["private_key", "key_rotation", "key_recovery"])]
    state: Annotated[str, Option("`absent` removes the key; the other modules then skip the item.", ["private_key"])]
    regenerate: Annotated[str, Option("When to replace an existing key that does not match the item.", ["private_key"])]
    lost: Annotated[str, Option("`replace` generates a new key where an archived one is missing.", ["private_key"])]
    destroy_unarchived: Annotated[
        bool, Option("Allow removing a decryption key that cannot be recovered.", ["private_key", "key_rotation"])
    ]
    archive: Annotated[
        Union[bool, str],
        Option("`false` excludes a nonsigning key from the archive.", ["private_key", "key_archive", "key_rotation"]),
    ]
    key_owner: Annotated[
        str,
        Option(
            "The person or service that the key belongs to, instead of `keyops_key_owner`.",
            ["key_archive", "lost_key_info"],
        ),
    ]
    accept_declared_usage: Annotated[
        bool, Option("Trust `usage` for an existing key that has no other usage evidence.", ["key_archive"])
    ]
    certificates: Annotated[
        list[str],
        Option(
            "More certificates and CSRs of the key, as usage evidence.",
            ["private_key", "key_archive", "private_key_info"],
        ),
    ]
    request: Annotated[
        dict[str, Any],
        Option(
            "The CSR, with the suboptions of `keys` in `csr`: `path`, `subject` and others.",
            ["private_key", "csr", "key_certificate", "key_rotation", "key_services"],
        ),
    ]
    issuer: Annotated[
        Union[dict[str, Any], bool],
        Option(
            "The CA that certifies this key instead of `keyops_issuer`, or `false` for none.",
            ["key_certificate", "key_rotation"],
        ),
    ]
    certificate: Annotated[
        str,
        Option(
            "The path of the certificate. The default for the CSR `mail.csr` is `mail.pem`.",
            [
                "private_key",
                "key_archive",
                "key_certificate",
                "key_rotation",
                "key_services",
                "private_key_info",
                "key_recovery",
            ],
        ),
    ]
    reload: Annotated[
        list[str], Option("The services to reload after the key or its certificate has changed.", ["key_services"])
    ]
    restart: Annotated[
        list[str], Option("The services to restart after the key or its certificate has changed.", ["key_services"])
    ]
    verify: Annotated[
        dict[str, Any],
        Option("How the host checks that the services use a new key: by `port` or by `command`.", ["key_services"]),
    ]
    leaf: Annotated[str, Option("A file to maintain with the key's certificate alone.", ["key_services"])]
    chain: Annotated[
        str,
        Option(
            "A file to maintain with the intermediate CA certificates.",
            ["key_rotation", "key_services", "private_key_info"],
        ),
    ]
    fullchain: Annotated[
        str,
        Option(
            "A file to maintain with the certificate and its chain.",
            ["key_rotation", "key_services", "private_key_info"],
        ),
    ]
    rotation_dir: Annotated[
        str,
        Option(
            "A separate directory for the key's successor and predecessors, and for a CA's response.",
            ["key_archive", "key_certificate", "key_rotation", "key_services", "private_key_info"],
        ),
    ]
    reuse_key: Annotated[bool, Option("Keep the key when only its certificate is due.", ["key_rotation"])]
    old_keys: Annotated[
        str,
        Option(
            "`keep` keeps all replaced keys; `expendable` lets retention and `compromise` remove unrecoverable ones.",
            ["key_rotation"],
        ),
    ]
    split_shared: Annotated[
        bool, Option("Allow rotating this copy of a decryption key that other hosts share.", ["key_rotation"])
    ]
    pin: Annotated[
        str,
        Option(
            "The user PIN of the key's token.",
            [
                "private_key",
                "key_archive",
                "csr",
                "key_rotation",
                "private_key_info",
                "lost_key_info",
                "recovery_request",
                "key_recovery",
            ],
        ),
    ]
    unwrap: Annotated[bool, Option("Allow a `key_transport` key to unwrap keys into its token.", ["private_key"])]
    accept_findings: Annotated[
        list[str], Option("The properties that the token is not required to enforce.", ["private_key"])
    ]
    extractable: Annotated[
        bool, Option("Allow the token to wrap the key after it has been recovered.", ["key_recovery"])
    ]
    certificates_path: Annotated[
        str, Option("A PEM file for all archived certificates of the recovered key.", ["key_recovery"])
    ]
    path: Annotated[str, Option("Accepted for compatibility; `request.path` always overrides it.", ["csr"])]
    subject: Annotated[object, _CSR_OPTION]
    subject_alt_name: Annotated[list[str], _CSR_OPTION]
    extended_key_usage: Annotated[list[str], _CSR_OPTION]
    extensions: Annotated[list[dict[str, Any]], _CSR_OPTION]
    certificate_authority: Annotated[bool, _CSR_OPTION]
    tls_feature: Annotated[list[str], _CSR_OPTION]
    challenge_password: Annotated[str, _CSR_OPTION]
    possession: Annotated[dict[str, Any], _CSR_OPTION]
    require_receipt: Annotated[bool, _CSR_OPTION]
    place: Annotated[str, Option("Set by rotation: the key's final path, for the archive record.", ["key_archive"])]
    sealed: Annotated[
        bool, Option("Set by rotation: `false` keeps a successor's label on a token changeable.", ["private_key"])
    ]
    issuer_id: Annotated[
        str, Option("Derived from `issuer`: the issuer's identity, whose change rotates the key.", ["key_rotation"])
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
