# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Argument specs that several modules share, each stated once (documented in plugins/doc_fragments/)."""

from __future__ import annotations

from .._protocol.common import ArgumentSpec
from .algorithms import ALGORITHMS, USAGES

#: The action removes every option with these suboptions before it calls a host (``list_vault_options``).
VAULT = {
    "vault": {
        "type": "dict",
        "options": {
            "backend": {"type": "str", "choices": ["sqlite", "openbao"], "default": "sqlite"},
            "path": {"type": "path"},
            "create": {"type": "bool", "default": False},
            "url": {"type": "str"},
            "mount": {"type": "str", "default": "keyops"},
            "namespace": {"type": "str"},
            "ca_cert": {"type": "path"},
            "validate_certs": {"type": "bool", "default": True},
            "auth_method": {"type": "str", "choices": ["token", "approle", "cert", "jwt", "none"], "default": "token"},
            "auth_mount": {"type": "str"},
            "token": {"type": "str", "no_log": True},
            "role": {"type": "str"},
            "role_id": {"type": "str", "no_log": True},
            "secret_id": {"type": "str", "no_log": True},
            "jwt": {"type": "str", "no_log": True},
            "client_cert": {"type": "path"},
            "client_key": {"type": "path", "no_log": False},
            "connections": {"type": "int", "default": 16},
            "timeout": {"type": "int", "default": 60},
            "log_signing_key": {"type": "path", "no_log": False},
            "log_signing_key_passphrase": {"type": "str", "no_log": True},
        },
    }
}

#: How the controller connects to an ACME server.
_ACME_SERVER = {"directory": {"type": "str", "required": True}, "ca_cert": {"type": "path"}}

#: The settings of an ACME issuer, for modules that run only on the controller.
ACME: ArgumentSpec = {
    "acme": {
        "type": "dict",
        "required": True,
        "options": {
            **_ACME_SERVER,
            "account_key": {"type": "path", "required": True, "no_log": False},
            "account_key_passphrase": {"type": "str", "no_log": True},
            "terms_agreed": {"type": "bool", "default": False},
            "contact": {"type": "list", "elements": "str", "default": []},
            "eab_key_id": {"type": "str", "no_log": False},
            "eab_hmac_key": {"type": "str", "no_log": True},
            "webroot": {"type": "str"},
            "dns_tasks": {"type": "str"},
            "profile": {"type": "str"},
            "preferred_chain": {"type": "str"},
            "timeout": {"type": "int", "default": 120},
        },
    }
}

#: The action removes this option before it calls a host.
POLICY: ArgumentSpec = {"policy": {"type": "raw"}}

STATE_DIR = {"state_dir": {"type": "path"}}

ROUTINE_STEP: ArgumentSpec = {
    **POLICY,
    **STATE_DIR,
    "resumes": {"type": "bool", "default": False},
}
ROUTINE_INPUTS: ArgumentSpec = {"inputs": {"type": "dict", "required": True, "no_log": True}}

#: Names one of a host's errands on the board.
ASSIGNMENT: ArgumentSpec = {"routine": {"type": "str", "required": True}, "number": {"type": "int", "required": True}}

SETTLING_TIME: ArgumentSpec = {"settling_time": {"type": "float", "default": 10}}

#: A directory on the controller; see _custody/approvals/approval_files.py.
AGENT_FILES = {"agent_files": {"type": "path"}}

#: See _workflows/letters/request_letters.py.
LETTERS: ArgumentSpec = {"letters": {"type": "bool", "default": False}, "letters_dir": {"type": "path"}}

EXPECTED_HEADS: ArgumentSpec = {
    "expected_heads": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "options": {"number": {"type": "int", "required": True}, "digest": {"type": "str", "required": True}},
    },
}

RECOVERY_GROUPS: ArgumentSpec = {
    "recovery_groups": {
        "type": "list",
        "elements": "dict",
        "options": {
            "name": {"type": "str", "required": True},
            "threshold": {"type": "int", "default": 2},
            "lost": {"type": "list", "elements": "str"},
            "successors": {"type": "dict"},
            "recipient": {"type": "str"},
            "prover": {"type": "str"},
            "agents": {
                "type": "list",
                "elements": "dict",
                "required": True,
                "options": {
                    "name": {"type": "str", "required": True},
                    "encryption_certificate": {"type": "str", "required": True},
                    "signing_certificate": {"type": "str", "required": True},
                    "wrapping_certificate": {"type": "str"},
                    "post_quantum_certificate": {"type": "str"},
                },
            },
        },
    },
    "minimum_threshold": {"type": "int", "default": 2},
}

#: The recovery groups of all hosts, for modules that only compare the vault with them.
CURRENT_GROUPS: ArgumentSpec = {"recovery_groups": {"type": "list", "elements": "dict", "default": []}}

#: The LUKS volumes of a host.
DISKS: ArgumentSpec = {
    "disks": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "options": {
            "device": {"type": "str", "required": True},
            "passphrase": {"type": "str", "no_log": True},
            "key_file": {"type": "str", "no_log": False},
            "retired": {"type": "bool", "default": False},
        },
    },
}

#: The options of modules that take keys out of use.
REVOCATIONS: ArgumentSpec = {
    "reason": {"type": "str", "required": True},
    "revoked": {"type": "list", "elements": "dict", "default": []},
    "revoked_by_hand": {"type": "list", "elements": "str", "default": []},
}

#: The keys of a recovery agent on its own machine.
AGENT_KEYS: ArgumentSpec = {
    "agent": {"type": "str", "required": True},
    "encryption_key": {"type": "str", "required": True, "no_log": False},
    "encryption_key_passphrase": {"type": "str", "no_log": True},
    "encryption_key_pin": {"type": "str", "no_log": True},
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "signing_key_pin": {"type": "str", "no_log": True},
    "wrapping_key": {"type": "str", "no_log": False},
    "wrapping_key_passphrase": {"type": "str", "no_log": True},
    "wrapping_key_pin": {"type": "str", "no_log": True},
    "post_quantum_key": {"type": "path", "no_log": False},
    "post_quantum_key_passphrase": {"type": "str", "no_log": True},
}

#: Internal options: the requested step, its data as JSON, ``HostTask.standalone``, and the scopes of rejected_pins.py.
STEP = {
    "step": {"type": "str"},
    "relay": {"type": "str"},
    "standalone": {"type": "bool"},
    "logins": {"type": "str"},
    "_is_apply": {"type": "bool"},
    "_accepted": {"type": "str"},
    "_lists_sudo": {"type": "bool"},
}

#: The location and passphrase of a key.
EXISTING_KEY = {
    "key": {"type": "str", "required": True, "no_log": False},
    "passphrase": {"type": "str", "no_log": True},
}

#: The same, for the modules that also accept an age identity file.
_KEY_WITH_FORMAT = {**EXISTING_KEY, "format": {"type": "str", "choices": ["age"]}}

#: The format of an application's key files (formats/key_file_formats.py).
_ANY_FORMAT = {"format": {"type": "str", "choices": ["age", "der", "combined", "pkcs12"]}}
_KEYSTORE = {"alias": {"type": "str"}, "profile": {"type": "str", "choices": ["modern", "windows", "legacy"]}}

#: The options of an item of ``keyops_keys`` that a change of its passphrase reads.
PASSPHRASE_CHANGE: ArgumentSpec = {
    "passphrase": {"type": "str", "no_log": True},
    "old_passphrase": {"type": "str", "no_log": True},
    "certificate": {"type": "path"},
    "rotation_dir": {"type": "path"},
}

#: One PKCS#11 token, with its user PIN.
TOKEN = {
    "uri": {"type": "str", "required": True},
    "pin": {"type": "str", "no_log": True},
}

#: A CA whose key is in a file or on a token.
CA = {
    "key": {"type": "str", "required": True, "no_log": False},
    "key_passphrase": {"type": "str", "no_log": True},
    "key_pin": {"type": "str", "no_log": True},
    "certificate": {"type": "path", "required": True},
    "records": {"type": "path"},
    "crl_days": {"type": "int", "default": 30},
    "offline": {"type": "bool", "default": False},
}

#: The options of signed_certificates.
SIGNING_CA: ArgumentSpec = {
    **CA,
    "requests": {"type": "list", "elements": "str", "required": True},
    "days": {"type": "int", "default": 365},
    "extensions": {"type": "list", "elements": "str", "default": []},
    "crl_url": {"type": "raw"},
    "ca_issuers_url": {"type": "str"},
    "ocsp_url": {"type": "str"},
    "on_refusal": {"type": "str", "choices": ["fail", "skip"], "default": "fail"},
}

#: The options of vault_certificates.
PKI_ENGINE: ArgumentSpec = {
    **VAULT,
    "mount": {"type": "str", "default": "pki"},
    "role": {"type": "str", "required": True},
    "requests": {"type": "list", "elements": "str", "required": True},
    "days": {"type": "int"},
}

#: The content of a CSR, apart from the key usage.
CSR_CONTENT = {
    "subject": {"type": "raw"},
    "subject_alt_name": {"type": "list", "elements": "str", "default": []},
    "extended_key_usage": {"type": "list", "elements": "str", "default": []},
    "extensions": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "options": {
            "oid": {"type": "str", "required": True},
            "value": {"type": "str", "required": True},
            "critical": {"type": "bool", "default": False},
        },
    },
}

#: What a CA's certificate lets it issue.
CA_LIMITS: ArgumentSpec = {
    "path_length": {"type": "int"},
    "name_constraints": {
        "type": "dict",
        "options": {
            "permitted": {"type": "list", "elements": "str", "default": []},
            "excluded": {"type": "list", "elements": "str", "default": []},
        },
    },
}

#: The content of a CSR, including the options that only signing keys have.
SIGNING_CSR_CONTENT = {
    **CSR_CONTENT,
    **CA_LIMITS,
    "certificate_authority": {"type": "bool", "default": False},
    "tls_feature": {
        "type": "list",
        "elements": "str",
        "choices": ["status_request", "status_request_v2"],
        "default": [],
    },
}

#: The suboption of the modules that change a key on a token or its certificate.
_CERTIFICATE_ON_TOKEN = {"certificate_on_token": {"type": "bool", "default": False, "no_log": False}}

#: The suboptions of private_key for a key on a token.
KEY_ON_TOKEN = {
    "pin": {"type": "str", "no_log": True},
    "archive": {"type": "str", "choices": ["required", "possible", "never"], "default": "possible"},
    "unwrap": {"type": "bool", "default": False},
    "through_memory": {"type": "bool", "default": False},
    **_CERTIFICATE_ON_TOKEN,
    "request": {"type": "dict", "options": CSR_CONTENT},
    "accept_findings": {"type": "list", "elements": "str", "default": []},
    "extractable": {"type": "bool"},
    "sealed": {"type": "bool", "default": True},
    "shared_hsm": {"type": "str"},
}

#: The keys of private_key.
NEW_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            **_KEY_WITH_FORMAT,
            "usage": {"type": "str", "choices": USAGES},
            "algorithm": {"type": "str", "choices": ALGORITHMS},
            "state": {"type": "str", "choices": ["present", "absent"], "default": "present"},
            "regenerate": {
                "type": "str",
                "choices": ["never", "fail", "partial_idempotence", "full_idempotence", "always"],
                "default": "fail",
            },
            "mode": {"type": "str"},
            "owner": {"type": "str"},
            "group": {"type": "str"},
            "destroy_unarchived": {"type": "bool", "default": False},
            "lost": {"type": "str", "choices": ["fail", "replace"], "default": "fail"},
            "certificate_authority": {"type": "bool", "default": False},
            "certificate": {"type": "path"},
            "certificates": {"type": "list", "elements": "path", "default": []},
            **KEY_ON_TOKEN,
        },
    },
}

#: The option of every module that archives existing keys. An entry is raw, because YAML may have made it a number.
VOUCHED_CERTIFICATES: ArgumentSpec = {"vouched_certificates": {"type": "list", "elements": "raw", "default": []}}

#: The options that key_archive applies to all keys that it archives.
_ARCHIVE_SETTINGS: ArgumentSpec = {
    **VOUCHED_CERTIFICATES,
    "key_owner": {"type": "str", "required": True, "no_log": False},
    "predecessors": {"type": "bool", "default": False},
    "other_keys": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "no_log": False,
        "options": {**EXISTING_KEY, "certificate": {"type": "path"}, "rotation_dir": {"type": "path"}},
    },
    "search": {"type": "list", "elements": "path", "default": []},
    "authorized_keys": {"type": "list", "elements": "path", "default": [], "no_log": False},
    "on_refusal": {"type": "str", "choices": ["fail", "skip"], "default": "fail"},
}

#: The options of key_archive, apart from vault, groups, policy and state.
ARCHIVED_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            **EXISTING_KEY,
            **_ANY_FORMAT,
            **_KEYSTORE,
            "pin": {"type": "str", "no_log": True},
            "usage": {"type": "str", "choices": USAGES},
            "certificates": {"type": "list", "elements": "path", "default": []},
            "certificate": {"type": "path"},
            "accept_declared_usage": {"type": "bool", "default": False},
            "place": {"type": "path"},
            "rotation_dir": {"type": "path"},
            "key_owner": {"type": "str", "no_log": False},
            "former_owner": {"type": "str"},
            "match": {"type": "str"},
            "_matched_by": {"type": "str"},
        },
    },
    **_ARCHIVE_SETTINGS,
}

#: The keys of key_rotation and key_rotation_info.
ROTATED_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            **_KEY_WITH_FORMAT,
            "pin": {"type": "str", "no_log": True},
            "usage": {"type": "str", "choices": USAGES},
            "algorithm": {"type": "str", "choices": ALGORITHMS},
            "certificate": {"type": "path"},
            "request": {"type": "path"},
            "chain": {"type": "path"},
            "fullchain": {"type": "path"},
            "rotation_dir": {"type": "path"},
            **_CERTIFICATE_ON_TOKEN,
            "issuer_id": {"type": "str"},
            "keep_ca": {"type": "bool", "default": False},
            "acme": {"type": "dict", "options": _ACME_SERVER},
            "reuse_key": {"type": "bool", "no_log": False},
            "split_shared": {"type": "bool", "default": False},
            "shared_hsm": {"type": "str"},
            "old_keys": {"type": "str", "choices": ["auto", "keep", "expendable"], "no_log": False},
            "destroy_unarchived": {"type": "bool", "default": False},
            "archive": {"type": "bool", "default": True},
            "mode": {"type": "str"},
            "owner": {"type": "str"},
            "group": {"type": "str"},
        },
    },
}

#: The keys of key_services.
SERVED_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            **_KEY_WITH_FORMAT,
            "certificate": {"type": "path"},
            "leaf": {"type": "path"},
            "chain": {"type": "path"},
            "fullchain": {"type": "path"},
            "ca_file": {"type": "path"},
            "crl_file": {"type": "path"},
            "crl_ca": {
                "type": "dict",
                "options": {"host": {"type": "str"}, "certificate": {"type": "str", "required": True}},
            },
            "reload": {"type": "list", "elements": "str", "default": []},
            "restart": {"type": "list", "elements": "str", "default": []},
            "verify": {
                "type": "dict",
                "options": {
                    "port": {"type": "int"},
                    "address": {"type": "str"},
                    "server_name": {"type": "str"},
                    "starttls": {"type": "str", "choices": ["smtp", "imap", "postgres"]},
                    "command": {"type": "list", "elements": "str"},
                    "timeout": {"type": "int", "default": 30},
                },
            },
            "search": {"type": "bool", "default": False},
            "usage": {"type": "str", "choices": USAGES},
            "request": {"type": "path"},
            "rotation_dir": {"type": "path"},
        },
    },
}

#: The keys of lost_key_info.
LOST_KEY_INFO_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "no_log": False,
        "options": {
            **EXISTING_KEY,
            **_ANY_FORMAT,
            "pin": {"type": "str", "no_log": True},
            "key_owner": {"type": "str", "no_log": False},
            "match": {"type": "str"},
        },
    },
}

#: The keys of private_key_info.
INSPECTED_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "no_log": False,
        "options": {
            **_KEY_WITH_FORMAT,
            "pin": {"type": "str", "no_log": True},
            "usage": {"type": "str", "choices": USAGES},
            "certificate": {"type": "path"},
            "certificates": {"type": "list", "elements": "path", "default": []},
            "chain": {"type": "path"},
            "fullchain": {"type": "path"},
            "rotation_dir": {"type": "path"},
            "match": {"type": "str"},
        },
    },
}

#: The keys of recovery_request.
RECOVERY_REQUEST_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "no_log": False,
        "options": {
            "key_id": {"type": "str", "required": True},
            "key": {"type": "str", "no_log": False},
            "pin": {"type": "str", "no_log": True},
            "extractable": {"type": "bool", "default": False},
            "through_memory": {"type": "bool", "default": False},
        },
    },
}

#: The keys of key_recovery.
RECOVERED_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "no_log": False,
        "options": {
            "key_id": {"type": "str", "required": True},
            **EXISTING_KEY,
            **_ANY_FORMAT,
            **_KEYSTORE,
            "pin": {"type": "str", "no_log": True},
            "extractable": {"type": "bool", "default": False},
            "unwrap": {"type": "bool", "default": False},
            **_CERTIFICATE_ON_TOKEN,
            "mode": {"type": "str", "default": "0600"},
            "owner": {"type": "str"},
            "group": {"type": "str"},
            "certificates_path": {"type": "path"},
            "certificate": {"type": "path"},
        },
    },
}

#: The keys of csr.
CSR_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            **EXISTING_KEY,
            "pin": {"type": "str", "no_log": True},
            "path": {"type": "path", "required": True},
            "usage": {"type": "str", "choices": USAGES},
            **SIGNING_CSR_CONTENT,
            "challenge_password": {"type": "str", "no_log": True},
            "possession": {
                "type": "dict",
                "options": {
                    **EXISTING_KEY,
                    "pin": {"type": "str", "no_log": True},
                    "certificate": {"type": "path", "required": True},
                },
            },
            "require_receipt": {"type": "bool", "default": True},
            "former_path": {"type": "path"},
            "mode": {"type": "str"},
            "owner": {"type": "str"},
            "group": {"type": "str"},
        },
    },
}

#: The keys of key_certificate. The action removes ``issuer`` before it calls a host.
CERTIFIED_KEYS: ArgumentSpec = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            "key": {"type": "str", "no_log": False},
            "passphrase": {"type": "str", "no_log": True},
            "pin": {"type": "str", "no_log": True},
            **_CERTIFICATE_ON_TOKEN,
            "path": {"type": "path", "required": True},
            "usage": {"type": "str", "choices": USAGES},
            "certificate": {"type": "path", "required": True},
            "issuer": {"type": "dict", "no_log": True},
            "issued": {"type": "str"},
            "issued_by": {"type": "str"},
            "issuer_id": {"type": "str"},
            "keep_ca": {"type": "bool", "default": False},
            "days": {"type": "int"},
            "terms": {"type": "dict"},
            "renew": {"type": "bool", "default": False},
            "renew_days": {"type": "int", "default": 0},
            "replace_placeholder": {"type": "bool", "default": False},
            "replaces": {"type": "str"},
            "urgent": {"type": "bool", "default": False},
            "rotation_dir": {"type": "path"},
            **SIGNING_CSR_CONTENT,
        },
    },
}

#: The only kind of issuer without required settings. Its name stands for the dictionary ``{self_signed: {}}``.
SELF_SIGNED = "self_signed"

#: The items of ``keyops_keys``, which the controller converts. A host gets neither ``keys`` nor ``issuer``.
DECLARED_KEYS: ArgumentSpec = {
    "keys": {"type": "list", "elements": "dict", "no_log": True},
    "issuer": {"type": "dict", "no_log": True},
    "ahead": {"type": "str", "default": "30d"},
}


def list_vault_options(spec: ArgumentSpec) -> list[str]:
    """Return the names of the options in ``spec`` that connect to the central key archive. Hosts never get them."""
    return [name for name, option in spec.items() if option.get("options") == VAULT["vault"]["options"]]


ACCEPTED: ArgumentSpec = {
    "accepted": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "options": {
            "id": {"type": "str", "required": True},
            "host": {"type": "str"},
            "place": {"type": "str"},
            "key_id": {"type": "str", "no_log": False},
            "fingerprint": {"type": "str"},
            "reason": {"type": "str", "required": True},
            "expires": {"type": "str", "required": True},
        },
    },
}
