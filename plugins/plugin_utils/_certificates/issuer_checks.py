# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check an issuer before anything is generated or ordered, and keep the CRL of a CA on the controller current.

Nothing here uses the network, and only ``renew_crl`` writes. Idle runs call all of it for each host, so a key is only
parsed. If it looks wrong, the code that would use it decides, and so raises the same error as an order would.
"""

from __future__ import annotations

import datetime
import importlib.util
import json
import os
import resource
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from typing import Any

import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import ca_settings, crl_dates
from ansible_collections.keyops.lifecycle.plugins.module_utils._ca.authority import (
    CertificateAuthority,
    compute_validity,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._ca.ca_records import Records
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FileMissing,
    KeyNotFound,
    KeyopsError,
    OptionError,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    revoked_certificates as revocation_protocol,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import AcmeSettings
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.signed_certificates import Options
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuer_settings, issuers

#: The names that Ansible accepts for the controller, even if the inventory lacks them.
_CONTROLLER_NAMES = ("localhost", "127.0.0.1", "::1")
_ACME_ALGORITHMS = ("rsa-", "ec-p256", "ec-p384", "ec-p521")
_MAX_TASK_FILE_SIZE = 64 * 1024 * 1024
_YAML_NULL = "tag:yaml.org,2002:null"


@dataclass(frozen=True)
class IssuerStatus:
    """What the controller knows about a CA's own certificate.

    Attributes:
        not_after: The earliest expiry in the CA's chain, or None if it is unknown.
        warnings: Texts that are the same for all hosts.
    """

    not_after: datetime.datetime | None = None
    warnings: tuple[str, ...] = ()


def check_issuer(
    issuer: Mapping[str, Any],
    usage: str | None,
    policy: object,
    playbook_dir: str,
    *,
    decrypt: bool = True,
) -> None:
    """Raise a KeyopsError if the controller can tell that this issuer will not provide an acceptable certificate.

    Args:
        usage: The usage of the keys to certify. Without one, the policy is not checked.
        policy: The option ``policy`` as the user wrote it, or None.
        decrypt: Whether to verify the passphrase of an encrypted CA or account key. That is slow by design: up to a
            fifth of a second for a key that this collection has encrypted.
    """
    kind, settings = issuers.split_issuer(issuer)
    if kind == "tasks":
        check_task_file(settings, "issuer.tasks")
    elif kind == "acme":
        _check_acme(settings, decrypt)
    elif kind == "pki":
        # The engine shortens ``days`` to its role's limit, so the policy may accept the certificate anyway.
        issuer_settings.read_options(_options.PKI_ENGINE, {**settings, "requests": []})
    else:
        local_settings = {name: value for name, value in settings.items() if name != "host"}
        params, _warnings = issuer_settings.read_ca_options(local_settings, playbook_dir)
        ca = _check_ca(params, "host" not in settings, decrypt)
        if usage and policy is not None:
            _check_validity_limit(params["days"], ca, usage, policy)


def check_task_file(path: str, option: str) -> None:
    """Raise OptionError unless ``include_tasks`` can load this file. Ansible searches for a relative path itself."""
    if not os.path.isabs(path):
        return
    try:
        content = safe_files.read_file(path, _MAX_TASK_FILE_SIZE, follow_links=True)
    except FileError as error:
        raise OptionError(f"{option}: {error}; give the path of a task file on the controller") from error
    if content.startswith(b"$ANSIBLE_VAULT"):
        return

    try:
        is_task_list = _is_task_list(content)
    except yaml.YAMLError as error:
        # The parser's message would quote the file, which may contain secrets.
        mark = getattr(error, "problem_mark", None)
        location = f" at line {mark.line + 1}" if mark else ""
        raise OptionError(f"{option}: {path} is not valid YAML{location}; correct it") from None
    if not is_task_list:
        raise OptionError(f"{option}: {path} is not a list of tasks; begin each task with '- ', as in a role")


def inspect_issuer(issuer: Mapping[str, Any], playbook_dir: str, now: datetime.datetime) -> IssuerStatus:
    """Return when the certificate of a CA on the controller expires, with a warning if that is soon or unknown."""
    settings = issuer.get("authority")
    if settings is None or "host" in settings:
        return IssuerStatus()
    try:
        params, _warnings = issuer_settings.read_ca_options(settings, playbook_dir)
        ca = ca_settings.load_ca(params)
    except KeyopsError as error:
        return IssuerStatus(warnings=(f"A CA cannot renew certificates ({error}). Correct issuer.authority",))
    return IssuerStatus(ca.not_after, tuple(ca.list_expiry_warnings(params["days"], now)))


def needs_crl_task(issuer: Mapping[str, Any]) -> bool:
    """Return whether only an Ansible task can renew the CA's CRL, because its key is on a token or another host."""
    return "authority" in issuer and issuers.needs_separate_tasks(issuer)


def renew_crl(issuer: Mapping[str, Any], playbook_dir: str, check_mode: bool) -> str | None:
    """Sign a new CRL if the issuer is a file CA on the controller and one is due, and return its path; else None.

    Of several concurrent callers, one signs. A CA without a directory of records gets no CRL: if the records are lost
    or elsewhere, an empty CRL would make revoked certificates valid again.

    Raises:
        KeyopsError: A due CRL cannot be signed, or the CRL at ``crl_url`` cannot be checked.
    """
    if "authority" not in issuer or needs_crl_task(issuer):
        return None
    try:
        params, _warnings = issuer_settings.read_ca_options(issuer["authority"], playbook_dir)
        ca = ca_settings.load_ca(params)
    except KeyopsError as error:
        if not issuer["authority"].get("crl_url"):
            return None  # nothing is known to depend on a CRL, and inspect_issuer reports the error
        raise type(error)(f"the CRL of a CA cannot be renewed: {error}. Correct issuer.authority") from error

    try:
        return _sign_crl(params, check_mode) if _is_crl_due(params, ca) else None
    except KeyopsError as error:
        raise _explain_ca_error(error, params, "cannot renew its CRL") from error


def _is_crl_due(params: Options, ca: CertificateAuthority) -> bool:
    """Return whether the CA needs a CRL, and has none that is fresh."""
    ca_settings.check_crl_days(params["crl_days"])
    records = Records(params["records"], params["certificate"], ca.key_id)
    if not ca.may_sign_crls or not records.exists():
        return False
    if crl_dates.read_fresh_next_update(ca, records, params["crl_days"]):
        return False
    return bool(params["crl_url"]) or records.is_in_use()


def _sign_crl(params: Options, check_mode: bool) -> str | None:
    """Sign a CRL and return its path, or None if it is no longer due once the CA's records are locked."""
    # Not at the top: a run with nothing to sign does not need it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import revoked_certificates

    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # this process is about to hold the CA's key
    options = revocation_protocol.Options(
        key=params["key"],
        key_passphrase=params["key_passphrase"],
        key_pin=params["key_pin"],
        certificate=params["certificate"],
        records=params["records"],
        crl_days=params["crl_days"],
        certificates=[],
        reason="cessationOfOperation",
        create_crl=True,
        days=None,
    )
    try:
        outcome = revoked_certificates.run(HostTask(options, check_mode))
    except OSError as error:
        raise safe_directories.explain_error(error, "the CA's records") from error
    return str(outcome.extra["crl"]) if outcome.changed else None


def warn_of_unknown_host(issuer: Mapping[str, Any], hosts: Collection[str]) -> list[str]:
    """Return a warning if the CA is on a host that the inventory lacks. Ansible may still reach it by that name."""
    host = issuer.get("authority", {}).get("host")
    if host is None or not hosts or host in hosts or host in _CONTROLLER_NAMES:
        return []
    return [f"issuer.authority.host: {host} is not a host of the inventory; check its name"]


def _check_ca(params: Options, is_on_controller: bool, decrypt: bool) -> CertificateAuthority | None:
    """Raise a KeyopsError if a CA cannot sign. Return the CA if its certificate is on the controller."""
    try:
        ca_settings.check_values(params)
        if not is_on_controller:
            return None
        ca = ca_settings.load_ca(params)
        ca_settings.check_records(Records(params["records"], params["certificate"], ca.key_id), params)
        if not reference.is_token(params["key"]):
            _check_ca_key(params, ca, decrypt)
        ca.check_validity()
    except KeyopsError as error:
        raise _explain_ca_error(error, params, "cannot sign") from error
    return ca


def _check_ca_key(params: Options, ca: CertificateAuthority, decrypt: bool) -> None:
    """Raise a KeyopsError unless the CA's key file can be decrypted and matches its certificate."""
    if params["key_pin"] is None:
        if not decrypt and _is_encrypted(params["key"], params["key_passphrase"]):
            return
        facts = _read_key_facts(params["key"], params["key_passphrase"])
        if facts is not None and facts.key_id == ca.key_id:
            return

    # Not at the top: only a key that looks wrong needs it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import personal_keys

    with personal_keys.open_keys(params, ["key"]) as (key,):
        ca.check_key(key)


def _explain_ca_error(error: KeyopsError, params: Options, failure: str) -> KeyopsError:
    """Return an error of the same class that names the CA, with a remedy if the message has none."""
    message = f"{issuer_settings.describe_ca(params)} {failure}: {error}"
    if isinstance(error, (KeyNotFound, FileMissing)):
        message += ". Restore the file on the controller, or correct its path in issuer.authority"
    elif isinstance(error, WrongPassphrase):
        message += ". Correct issuer.authority.key_passphrase"
    return type(error)(message)


def _check_validity_limit(days: int, ca: CertificateAuthority | None, usage: str, policy: object) -> None:
    """Raise PolicyRefused if the policy would refuse a certificate that is issued now for ``days`` days."""
    # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import (
        policy_enforcement,
        policy_evaluation,
        policy_loading,
    )

    not_before, not_after = compute_validity(days, ca)
    rules = policy_loading.load_policy(policy)
    for violation in policy_evaluation.evaluate_certificate(rules, usage, not_before=not_before, not_after=not_after):
        text = f"the CA would issue certificates for {days} days"
        explained = replace(violation, text=text, remedy="set the issuer's days to at most that limit")
        # A rule that is not enforced causes its warning when the certificate is validated.
        policy_enforcement.refuse_violations([("issuer.authority.days", explained)])


def _check_acme(settings: Mapping[str, Any], decrypt: bool) -> None:
    """Raise a KeyopsError if an ACME issuer's settings, task file or account key are unusable."""
    options, _warnings = issuer_settings.read_options(_options.ACME, {"acme": dict(settings)})
    acme: AcmeSettings = options["acme"]
    if acme["dns_tasks"]:
        check_task_file(acme["dns_tasks"], "issuer.acme.dns_tasks")
    if _has_plausible_settings(acme) and _has_plausible_account_key(acme, decrypt):
        return

    # Not at the top: it costs about 90 ms, and needs the optional library acme.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import acme_account

    with acme_account.open_account(acme):
        pass  # opening the account validates it, without contacting the server


def _has_plausible_settings(acme: AcmeSettings) -> bool:
    """Return whether the library is installed, and the settings show no mistake at first sight."""
    if importlib.util.find_spec("acme") is None or not acme["directory"].startswith("https://"):
        return False
    if acme["ca_cert"] and not os.path.exists(acme["ca_cert"]):
        return False
    return bool(acme["eab_key_id"]) == bool(acme["eab_hmac_key"])


def _has_plausible_account_key(acme: AcmeSettings, decrypt: bool) -> bool:
    """Return whether the account key is a signing key of a type that ACME accepts."""
    if not decrypt and _is_encrypted(acme["account_key"], acme["account_key_passphrase"]):
        return True
    facts = _read_key_facts(acme["account_key"], acme["account_key_passphrase"])
    if facts is None or facts.bound_usage in NONSIGNING:
        return False
    return facts.algorithm.startswith(_ACME_ALGORITHMS)


def _is_encrypted(path: str, passphrase: str | None) -> bool:
    """Return whether a file has an encrypted key, and there is a passphrase for it."""
    try:
        return passphrase is not None and key_file.is_encrypted(_read_key_file(path))
    except KeyopsError:  # the caller then loads the key, which reports the cause
        return False


def _read_key_facts(path: str, passphrase: str | None) -> KeyFacts | None:
    """Return the facts of a key file without validating the key, or None if it cannot be read."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # this process is about to hold the issuer's key
    try:
        return key_file.load(_read_key_file(path), passphrase).facts
    except KeyopsError:  # the caller then loads the key as an order does, which reports the cause
        return None


def _read_key_file(path: str) -> bytes:
    """Return the content of a key file, which is empty if the file is missing."""
    existing = safe_files.read_key_file(reference.parse_path(path).path)
    return existing.content if existing else b""


def _is_task_list(content: bytes) -> bool:
    """Return whether a file is empty or a list of dictionaries, or raise YAMLError. Tags are not interpreted."""
    try:
        document = yaml.compose(content, Loader=getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    except yaml.YAMLError as error:
        try:
            return isinstance(json.loads(content), list)  # Ansible also reads JSON that is not YAML
        except ValueError:
            raise error from None
    if document is None or document.tag == _YAML_NULL:
        return True
    if not isinstance(document, yaml.SequenceNode):
        return False
    return all(isinstance(task, yaml.MappingNode) or task.tag == _YAML_NULL for task in document.value)
