# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_export: enforce the policy and the vault's restrictions, and log the exports.

1. The policy's rule ``export`` for a signing usage decides whether keys of that usage may be moved to tokens. Its rules
   for other usages are enforced here, after the host has reported each key's usage.
2. With a vault, keys in the signing register are exported only as the policy allows, and frozen keys never. A
   banned decryption key goes only to its owner, with ``allow_banned``.
3. The host exports the keys with the vault's certificates, and reports which of its exports the vault has not
   recorded. It does so on every run, because an earlier run may have been interrupted.
4. One event is logged for these exports, and one for every refusal. A generated password comes back encrypted to its
   owner and is stored in the vault; then the host deletes its copy.
5. The task fails if an export has, once all others are done.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import (
    FormatError,
    FrozenRefused,
    KeyopsError,
    OptionError,
    PolicyRefused,
    UsageConflictRefused,
)
from ...module_utils._base.formats import canonical, paths, times
from ...module_utils._base.formats.canonical import check_digest
from ...module_utils._base.messages import Message
from ...module_utils._base.option_specs import USAGES
from ...module_utils._base.remedies import offer
from ...module_utils._lifecycle.certification import certificate_files
from ...module_utils._lifecycle.export.export_failures import ExportFailures
from ...module_utils._pki.keys import pem
from ...module_utils._pki.usage import usages
from ...module_utils._pki.usage.eligibility import check_against_vault
from ...module_utils._protocol import key_export as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible import controller_paths, stray_secrets
from .._ansible.controller_task import ControllerTask
from .._ansible.failures import Failure
from .._ansible.host_reply import HostFailed, HostReply, explain_malformed_reply
from .._custody.owners import declared_owners, export_owners, exported_addresses, failed_exports
from .._state.ledger import (
    certificates_in_use,
    delivered_certificates,
    former_card_keys,
    freeze_standing,
    host_claims,
    records,
    signing_register,
    standing,
    stored_shares,
)
from .._state.ledger.commands import format_command, format_rotation_option, format_variable
from .._state.vault.contract import Vault

if TYPE_CHECKING:  # both are imported lazily below
    from ...module_utils._custody.sealing.post_quantum_layer import KemRecipient
    from .._policy.policy_rules import Rule

DELIVERY_FORMAT = "keyops-delivery/1"
POST_QUANTUM_DELIVERY_FORMAT = "keyops-delivery/2"
_SIGNING_USAGES = signing_register.SIGNING_USAGES
#: The values of the rule ``export`` that allow a token. Only the playbook people writes a file for ``once``.
_TOKEN_VALUES = ("token", "once")
_UNRECORDED_EXPORT_FIELDS = {"dest": str, "format": str, "key_ids": list, "digest": str, "message": str}
_FACTS_ROW_FIELDS = {
    "position": int,
    "dest": str,
    "format": str,
    "key": str,
    "key_id": str,
    "usage": str,
    "local_certificates": list,
}
_MAX_PATH_LENGTH = 4096
_Task = ControllerTask[protocol.Options, Vault | None]


def run(task: _Task) -> TaskResult:
    """Check that the keys may be exported, have the host export them, and record the exports in the vault."""
    owners = export_owners.read(task.params)
    if not owners:
        messages.report(Message("no-exports", "exports (keyops_exports) is empty, so no key is delivered"))
    withheld = export_owners.find_withheld(task.vault, owners)
    if withheld:
        params = task.params.copy()
        params["exports"] = [item for item in params["exports"] if item["dest"] not in withheld]
        task = replace(task, params=params, send=partial(task.send, exports=params["exports"]))
    result = _export(task, owners)
    result["withheld"] = list(withheld)
    messages.report(*withheld.values())
    _report_former_cards(task, owners)
    if result.get("failed"):
        raise HostFailed(result)
    return result


def _report_former_cards(task: _Task, owners: Mapping[str, str]) -> None:
    """Report the valid certificates of the cards that these exports' cards have replaced."""
    # The option ``format`` names this kind of store.
    holders = {owners[item["dest"]] for item in task.params["exports"] if item["format"] == "token"} - {task.host}
    if task.vault is None or not holders:
        return
    for key_id, owner in former_card_keys.find(task.vault, task.host, holders).items():
        cause = f"{owner} has a new card, but the certificate of the former card's key {key_id[:16]} is still valid"
        variables = [format_variable("keyops_compromised_keys", key_id), "keyops_reason=REASON"]
        text = f"While the new card is inserted, revoke it: {format_command(task.inventory, 'compromise', *variables)}"
        remedy = offer(text, "run", playbook="compromise", keyops_compromised_keys=key_id, keyops_reason="REASON")
        messages.report(Message("former-card-not-revoked", cause, remedy, key_id=key_id))


def _add_owners(
    reply: HostReply[protocol.ExportReply, protocol.Row],
    exports: Sequence[protocol.ExportItem],
    owners: Mapping[str, str],
) -> TaskResult:
    """Return the host's result with each export's owner. Rows are matched by order, since the host completes URIs."""
    rows = []
    with explain_malformed_reply("its exports"):
        for export, row in zip(exports, reply.results):
            if not isinstance(row, dict) or not isinstance(row.get("dest"), str):
                raise FormatError("a row of results has no dest")
            rows.append({**row, "key_owner": owners[export["dest"]]})
    return {**reply.raw, "results": rows}


def _export(task: _Task, owners: Mapping[str, str]) -> TaskResult:
    """Run the steps for the task's exports, and return the result, which may be a failure.

    ``owners`` is by destination.
    """
    items = task.params["exports"]
    failures = ExportFailures(items)
    kem_recipients = _check_options(task, owners, failures)
    failures.report()  # if no export is left, nothing is logged
    rules = _read_export_rules(task)
    request = protocol.ExportRequest(signing=_list_exportable_signing_usages(rules))
    if task.vault is not None and not task.check_mode:
        task.vault.require_writable()

    addresses = _read_requested_addresses(task)

    with task.log.refusals_recorded("export", []):
        keys = _list_keys(task, request, failures) if rules or addresses or task.vault is not None else []
        advice = _apply_export_rules(rules, keys, failures)  # 1
        exported_addresses.check(addresses, keys, failures)
        if task.vault is not None:
            _check_standing(task, owners, keys, request["signing"], failures)  # 2
            request["certificates"] = _exchange_certificates(task, keys, failures)
        reply: HostReply[protocol.ExportReply, protocol.Row]
        if items and len(failures.errors) == len(items):
            reply = HostReply(False, [], {"untold": []}, {"changed": False})
        else:
            request["skipped"] = sorted(failures.errors)
            reply = task.call(protocol.EXPORT, request)  # 3
            failed_exports.add_reported(failures, reply.relay, len(items))

    finished = [item for position, item in enumerate(items) if position not in failures]
    result = _add_owners(reply, finished, owners)
    messages.report(*advice)
    if task.vault is not None and not task.check_mode:
        _record_exports(task, _read_unrecorded_exports(reply), result, kem_recipients)  # 4
    if failures.errors:
        result["_finished"] = [item["dest"] for item in finished]
        result["_needed_keys"] = failed_exports.list_needed_keys(items, failures, keys, result["results"])
        result.update(_log_failures(task, failures).build_result())  # 5
    return result


def _read_requested_addresses(task: _Task) -> dict[str, frozenset[str]]:
    """Return, by key reference, the addresses that the role's items request. An invalid item blocks no export."""
    try:
        return exported_addresses.read_requested(task.list_declared_keys(declared_owners.OPTIONS))
    except OptionError as error:
        cause = f"the addresses in the exported certificates are not checked: {error.cause}"
        messages.report(Message("export-addresses-not-checked", cause, error.remedy, place="keyops_keys"))
        return {}


def _check_options(task: _Task, owners: Mapping[str, str], failures: ExportFailures) -> dict[str, KemRecipient]:
    """Check the options that only the controller can, and return the post-quantum recipients by destination."""
    kem_recipients = {}
    for position, item in enumerate(task.params["exports"]):
        with failures.catch(position):
            export_owners.require_one_owner(task.params, item)
            if refusal := stray_secrets.find_refusal("password", item["password"]):
                raise refusal
            password_to = item["password_to"]
            if password_to and password_to.get("vault") and (task.vault is None or not owners[item["dest"]]):
                raise OptionError("password_to.vault: it needs vault: and key_owner:")
            kem_recipients.update(_read_post_quantum_recipients([item]))
    return kem_recipients


def _log_failures(task: _Task, failures: ExportFailures) -> Failure:
    """Log one event for each class of error, and return the task's failure, which has the class of the first."""
    errors = failed_exports.join_by_class(task.params["exports"], failures)
    for error in errors:
        task.log.record_refusal("export", [], error)
    steps = remedies.list_steps(error.remedy for error in errors)
    return Failure(". ".join(map(str, errors)), Failure.of_error(errors[0]).error_class, remedies=steps)


def _read_export_rules(task: _Task) -> dict[str, Rule]:
    """Return, by key usage, the policy's rule on exporting private keys; usages without such a rule are omitted."""
    if task.policy is None:
        return {}
    # Imported lazily, which saves a play without a policy about 50 ms per run.
    from .._policy import policy_loading

    policy = policy_loading.load_policy(task.policy)
    rules = {}
    for usage in USAGES:
        rule = policy.get_rules(usage).get("export")
        if rule is not None:
            rules[usage] = rule
    return rules


def _list_exportable_signing_usages(rules: Mapping[str, Rule]) -> list[str]:
    """Return the signing key usages that the policy allows to be exported, and then only into a PKCS#11 token."""
    usages = []
    for usage in _SIGNING_USAGES:
        rule = rules.get(usage)
        if rule is not None and rule.enforced and rule.value in _TOKEN_VALUES:
            usages.append(usage)
    return usages


def _list_keys(task: _Task, request: protocol.ExportRequest, failures: ExportFailures) -> list[protocol.FactsRow]:
    """Ask the host for the keys of the exports that have not failed."""
    export_count = len(task.params["exports"])
    reply = task.call(
        protocol.FACTS, protocol.ExportRequest(signing=request["signing"], skipped=sorted(failures.errors))
    )
    failed_exports.add_reported(failures, reply.relay, export_count)
    return _read_facts(reply, export_count)


def _apply_export_rules(
    rules: Mapping[str, Rule], keys: Sequence[protocol.FactsRow], failures: ExportFailures
) -> list[Message]:
    """Fail the exports that the policy forbids, and return the violations of rules that it does not enforce."""
    advice = []
    for key in keys:
        with failures.catch(key["position"]):
            advice += _apply_export_rule(rules.get(key["usage"] or ""), key)
    return advice


def _check_standing(
    task: _Task,
    owners: Mapping[str, str],
    keys: Sequence[protocol.FactsRow],
    signing_usages: Sequence[str],
    failures: ExportFailures,
) -> None:
    """Fail the exports with a key that is banned, frozen, or registered with a usage not in ``signing_usages``."""
    key_ids = sorted({key["key_id"] for key in keys})
    standing.require_in_service(task.vault, task.host)
    banned = records.read_valid(task.required_vault, standing.find_banned(task.required_vault, key_ids))
    registered_usages = signing_register.read_usages(task.required_vault, key_ids)
    frozen = freeze_standing.find_frozen(task.required_vault, key_ids)
    for key in keys:
        key_id = key["key_id"]
        usage = key["usage"]
        export = task.params["exports"][key["position"]]
        with failures.catch(key["position"]):
            if key_id in banned:
                export_owners.check_banned_key(export, key, owners[export["dest"]], banned[key_id])
            if key_id in frozen:
                remedy = offer(
                    f"To replace it, run apply with {format_rotation_option(key_id)}", "replace_key", key_id=key_id
                )
                raise FrozenRefused(f"key {key_id[:16]}... is frozen: {frozen[key_id].reason}", remedy)
            if usage not in signing_usages:
                check_against_vault(key_id, key_id in registered_usages, None)
            elif key_id in registered_usages and registered_usages[key_id] != usage:
                raise UsageConflictRefused(
                    f"key {key_id[:16]}...: the host says {usage}, and the vault's signing register "
                    f"{registered_usages[key_id] or 'has an entry not signed by the key'}; it is not exported"
                )


def _exchange_certificates(
    task: _Task, keys: Sequence[protocol.FactsRow], failures: ExportFailures
) -> dict[str, list[str]]:
    """Store the chains that the host has for its decryption keys, and return further certificates by key ID."""
    keys = [key for key in keys if key["usage"] in usages.NONSIGNING and key["position"] not in failures]
    if not keys:
        return {}
    issuers = _read_issuers(task)
    local = []
    for key in keys:
        local.append((key["key_id"], [*map(canonical.decode_base64, key["local_certificates"]), *issuers]))
    if not task.check_mode:
        delivered_certificates.remember_chains(task.required_vault, task.host, local)
    found = delivered_certificates.find(task.required_vault, dict(local))
    issuer_texts = [pem.write("CERTIFICATE", issuer).decode() for issuer in issuers]
    return {key_id: texts + issuer_texts for key_id, texts in found.items()}


def _read_issuers(task: _Task) -> list[bytes]:
    """Return the DER certificates of the host's CAs on the controller. A problem is only a warning."""
    issuers = []
    try:
        for path in dict.fromkeys(task.find_chain_files().on_controller if task.find_chain_files else ()):
            file = certificate_files.read(controller_paths.resolve_near_playbook(path, task.playbook_dir))
            if file:
                issuers += [certificate.der for certificate in file.certificates]
    except KeyopsError as error:
        cause = f"an exported certificate may lack its chain: {error.cause}"
        messages.report(Message("export-chain-not-read", cause, error.remedy))
    return issuers


def _apply_export_rule(rule: Rule | None, row: protocol.FactsRow) -> list[Message]:
    """Return advice if a key's export violates the policy's rule; raise PolicyRefused if the rule is enforced."""
    if rule is None or rule.value == "allowed":
        return []
    # The option ``format`` names this kind of store.
    if rule.value in _TOKEN_VALUES and row["format"] == "token":
        return []

    restriction = "must not be exported" if rule.value == "never" else "may be exported only into a token"
    message = f"{row['dest']}: a key of this usage {restriction} ({rule.cite()})"
    if rule.enforced:
        raise PolicyRefused(f"refused by the policy: {message}")
    return [Message("export-against-policy", message, place=row["dest"], key_id=row["key_id"])]


def _read_facts(reply: HostReply[protocol.Failures, protocol.FactsRow], export_count: int) -> list[protocol.FactsRow]:
    """Validate and return the host's report of the ID and usage of each key to export. A key may have no usage.

    Raises:
        FormatError: The reply is malformed.
    """
    with explain_malformed_reply("its keys"):
        for row in reply.results:
            fields: object = row
            if isinstance(row, dict) and row.get("usage", "") is None:
                fields = {**row, "usage": ""}
            canonical.check_fields(fields, _FACTS_ROW_FIELDS, "a key")
            check_digest(row["key_id"])
            if not 0 <= row["position"] < export_count:
                raise FormatError("a key belongs to no export")
            if not all(isinstance(certificate, str) for certificate in row["local_certificates"]):
                raise FormatError("a certificate is not a string")
    return list(reply.results)


def _read_unrecorded_exports(reply: HostReply[protocol.ExportReply, protocol.Row]) -> list[protocol.UnrecordedExport]:
    """Return the key exports that the host reports as not yet in the central event log.

    They are validated first, because the host's text goes into a log that others read.

    Raises:
        FormatError: The reply is malformed.
    """
    with explain_malformed_reply("its exports"):
        canonical.check_fields({"failed": [], **reply.relay}, {"untold": list, "failed": list}, "the reply")

        for export in reply.relay["untold"]:
            canonical.check_fields(export, _UNRECORDED_EXPORT_FIELDS, "an export")
            canonical.decode_base64(export["message"])
            for key_id in export["key_ids"]:
                check_digest(key_id)
            if len(export["dest"]) > _MAX_PATH_LENGTH or len(export["format"]) > _MAX_PATH_LENGTH:
                raise FormatError("an export's destination is longer than any")
    return list(reply.relay["untold"])


def _read_post_quantum_recipients(exports: Iterable[protocol.ExportItem]) -> dict[str, KemRecipient]:
    """Return the ML-KEM public keys that additionally encrypt the generated passwords of exported key files.

    The result is by destination path, for the exports that set ``password_to.post_quantum_certificate``.
    """
    recipients = {}
    for item in exports:
        password_to = item["password_to"]
        certificate = password_to.get("post_quantum_certificate") if password_to else None
        if certificate:
            option = f"{item['dest']}: password_to.post_quantum_certificate"
            recipients[item["dest"]] = stored_shares.read_recipient(certificate, option, times.now())
    return recipients


def _record_exports(
    task: _Task,
    unrecorded: list[protocol.UnrecordedExport],
    result: TaskResult,
    kem_recipients: Mapping[str, KemRecipient],
) -> None:
    """Log key exports and store their encrypted passwords centrally, confirm that to the host, and update ``result``.

    ``unrecorded`` includes the exports of interrupted runs, so an export may be logged twice, but is never omitted.
    """
    if not unrecorded:
        return
    key_ids = {key_id for export in unrecorded for key_id in export["key_ids"]}
    certificates_in_use.record_export(task.required_vault, task.host, key_ids)
    owners = {row["dest"]: row["key_owner"] for row in result["results"]}
    exports_by_owner: dict[str, list[protocol.UnrecordedExport]] = {}
    for export in unrecorded:
        owner = owners.get(export["dest"], task.params["key_owner"] or "")
        exports_by_owner.setdefault(owner, []).append(export)
    password_paths = {}
    for owner, exports in exports_by_owner.items():
        password_paths.update(_record_for_owner(task, owner, exports, kem_recipients))

    unique_destinations = list(dict.fromkeys(export["dest"] for export in unrecorded))
    task.call(protocol.CLOSE, protocol.CloseRequest(told=unique_destinations))

    result["changed"] = True
    rows: list[protocol.Row] = result["results"]
    for row in rows:
        if row["dest"] in password_paths:
            row["password_object"] = password_paths[row["dest"]]


def _record_for_owner(
    task: _Task,
    owner: str,
    unrecorded: list[protocol.UnrecordedExport],
    kem_recipients: Mapping[str, KemRecipient],
) -> dict[str, str]:
    """Log one owner's exports and store their passwords; return the passwords' vault paths by destination."""
    with_password = [export for export in unrecorded if export["message"]]
    if with_password and not owner:
        raise OptionError(
            "key_owner: is required, because the password of an earlier export has yet to be stored in the vault"
        )

    detail = f"key owner {owner}" if owner else ""
    exported_keys = []
    for export in unrecorded:
        for key_id in export["key_ids"]:
            exported_keys.append((key_id, f"{export['format']} {export['dest']}"))
    task.log.write(
        "export", "success", host_claims.list_event_keys(task.required_vault, task.host, exported_keys), detail
    )
    if with_password:
        _deliver_passwords(task, owner, with_password, kem_recipients, detail)

    return {export["dest"]: _build_password_path(owner, export) for export in with_password}


def _deliver_passwords(
    task: _Task,
    owner: str,
    exports: list[protocol.UnrecordedExport],
    kem_recipients: Mapping[str, KemRecipient],
    event_detail: str,
) -> None:
    """Log the delivery of the exports' encrypted passwords, and then store them in the vault for the key owner."""
    keys = []
    for export in exports:
        for key_id in export["key_ids"]:
            keys.append((key_id, f"password of {export['dest']}"))
    task.log.write(
        "deliver", "success", host_claims.list_event_keys(task.required_vault, task.host, keys), event_detail
    )

    objects = {}
    for export in exports:
        path = _build_password_path(owner, export)
        objects[path] = _build_password_object(task, owner, export, kem_recipients)
    task.required_vault.create(objects)


def _build_password_path(owner: str, export: protocol.UnrecordedExport) -> str:
    """Return the vault path for an export's encrypted password."""
    owner_digest = canonical.hash_bytes(owner.encode("utf-8"))
    message_digest = canonical.hash_bytes(canonical.decode_base64(export["message"]))
    return paths.delivery(owner_digest, message_digest)


def _build_password_object(
    task: _Task,
    owner: str,
    export: protocol.UnrecordedExport,
    kem_recipients: Mapping[str, KemRecipient],
) -> bytes:
    """Return the JSON document in which the central archive keeps an exported key file's encrypted password.

    ML-KEM encryption is added if ``kem_recipients`` has a public key for the file's path.
    """
    delivery = {
        "dest": export["dest"],
        "digest": export["digest"],
        "key_ids": export["key_ids"],
        "message": export["message"],
        "key_owner": owner,
        "host": task.host,
        "created": times.format_time(times.now()),
        "format": DELIVERY_FORMAT,
    }
    if export["dest"] in kem_recipients:
        # Imported lazily, because it costs about 30 ms and few owners have a post-quantum key.
        from ...module_utils._custody.sealing import post_quantum_layer

        message = post_quantum_layer.add_layer(
            canonical.decode_base64(export["message"]), kem_recipients[export["dest"]]
        )
        delivery["format"] = POST_QUANTUM_DELIVERY_FORMAT
        delivery["message"] = canonical.encode_base64(message)
    return canonical.dumps(delivery)
