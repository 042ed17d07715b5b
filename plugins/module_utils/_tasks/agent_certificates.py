# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery agent's certificates: the signing one signed with its own key, the other ones with that as well.

An existing certificate is kept, whoever issued it: a team with its own CA puts its certificates in place of these.
An expired one is an error.
Every request must verify, the first one must belong to the signing key, and no two may be for one key. A signing key
on a token (a smart card) signs there. With the options ``encryption_key`` and ``wrapping_key``, these keys are tried
before anything is written (agent_trial.py): what only decrypts has not signed its request, and this is its proof.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import agent_trial
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyNotFound,
    OptionError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import personal_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import KEY_FILE_LIMIT
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import (
    certificate_signature,
    identity,
    pem,
    reference,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import agent_certificates as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import agent_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import request_profiles

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)


#: Options that name keys to be tried.
_TRIALS = {"encryption_key": agent_trial.try_share, "wrapping_key": agent_trial.try_session_key}


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """See the module's docstring."""
    params = task.params
    paths = _list_paths(params)
    names = [f"{purpose}_certificate" for purpose in _choose_purposes(params)]
    missing = [name for name in names if safe_files.read_existing(paths[name], KEY_FILE_LIMIT) is None]
    _check_kept(params, missing)
    kept = {
        paths[name]: _load_certificate(safe_files.read_file(paths[name], KEY_FILE_LIMIT), name)
        for name in names
        if name not in missing
    }
    agent_certificate.require_unexpired(kept, times.now())
    trial_keys = {"encryption_key": params.get("encryption_key"), "wrapping_key": params.get("wrapping_key")}
    tried = [name for name in _TRIALS if trial_keys[name] is not None]
    if (missing or tried) and not _to_come(task):
        with personal_keys.opened(params, [*(["signing_key"] if missing else []), *tried]) as keys:
            files = _issue(params, missing, keys[0]) if missing else []
            for name, key in zip(tried, keys[len(keys) - len(tried) :]):
                _TRIALS[name](name, _find_certificate(params, files, name.replace("_key", "_certificate")), key)
        if files and not task.check_mode:
            safe_files.write_new(files)
    return FlowResult(bool(missing), [_describe(paths[name], name in missing, task.check_mode) for name in names])


def _describe(path: str, is_new: bool, check_mode: bool) -> protocol.Row:
    """A certificate's row of the result. The file of a team's own authority may hold more than the certificate."""
    if is_new and check_mode:
        return {"path": path, "changed": True, "certificate": None}
    certificate = _load_certificate(safe_files.read_file(path, KEY_FILE_LIMIT), "certificate")
    text = certificate.public_bytes(serialization.Encoding.PEM).decode("ascii")
    return {"path": path, "changed": is_new, "certificate": text}


def _find_certificate(params: protocol.Options, files: list[safe_files.NewFile], name: str) -> Any:
    """The certificate of this option, which is there or about to be written."""
    paths = _list_paths(params)
    if name not in paths:
        raise OptionError(f"{name}: is missing, but is required to test {name.replace('_certificate', '_key')}")
    made = [file.content for file in files if file.path == paths[name]]
    return _load_certificate(made[0] if made else safe_files.read_file(paths[name], KEY_FILE_LIMIT), name)


def _list_paths(params: protocol.Options) -> dict[str, str]:
    """Return the paths of the CSRs and certificates that the task names, by option."""
    paths = {
        "signing_request": params["signing_request"],
        "signing_certificate": params["signing_certificate"],
        "encryption_request": params["encryption_request"],
        "encryption_certificate": params["encryption_certificate"],
        "wrapping_request": params.get("wrapping_request"),
        "wrapping_certificate": params.get("wrapping_certificate"),
    }
    return {option: path for option, path in paths.items() if path is not None}


def _choose_purposes(params: protocol.Options) -> list[str]:
    has_both = [params.get("wrapping_request") is not None, params.get("wrapping_certificate") is not None]
    if has_both[0] != has_both[1]:
        raise OptionError("wrapping_certificate: it must be used together with wrapping_request; give both or neither")
    wrapping = ["wrapping"] if has_both[0] else []
    return ["signing", "encryption", *wrapping]


def _check_kept(params: protocol.Options, missing: list[str]) -> None:
    """Raise OptionError when an existing certificate is not for the key of its request."""
    paths = _list_paths(params)
    for purpose in _choose_purposes(params):
        name = f"{purpose}_certificate"
        request = safe_files.read_existing(paths[f"{purpose}_request"], KEY_FILE_LIMIT)
        if name in missing or request is None:
            continue
        asked = _request_in(request.content, f"{purpose}_request")
        kept = _load_certificate(safe_files.read_file(paths[name], KEY_FILE_LIMIT), name)
        ids = [identity.key_id_of_public_key(request.public_key()) for request in (asked, kept)]
        if ids[0] != ids[1]:
            raise OptionError(
                f"{name}: the certificate at {paths[name]} is for another key than {purpose}_request; if the agent "
                "has new keys, move its old certificates away"
            )


def _to_come(task: HostTask[protocol.Options]) -> bool:
    """Whether this check run would have made key and requests only now."""
    params = task.params
    files = _list_paths(params)
    paths = [files[f"{purpose}_request"] for purpose in _choose_purposes(params)]
    if not reference.is_token(params["signing_key"]):
        paths.append(reference.parse_path(params["signing_key"]).path)
    return task.check_mode and any(safe_files.read_existing(path, KEY_FILE_LIMIT) is None for path in paths)


def _issue(params: protocol.Options, missing: list[str], key: Any) -> list[safe_files.NewFile]:
    paths = _list_paths(params)
    requests = {
        purpose: _request(paths[f"{purpose}_request"], f"{purpose}_request") for purpose in _choose_purposes(params)
    }
    key_ids = {purpose: identity.key_id_of_public_key(request.public_key()) for purpose, request in requests.items()}
    if key_ids["signing"] != identity.key_id_of_private_key(key):
        raise OptionError("signing_request: it belongs to another key than signing_key")
    for number, (purpose, key_id) in enumerate(key_ids.items()):
        if key_id in list(key_ids.values())[:number]:
            raise OptionError(
                f"{purpose}_request: its key is already used for another purpose; an agent needs a separate key for "
                "each"
            )
    kept = None if "signing_certificate" in missing else _find_certificate(params, [], "signing_certificate")
    issuer = (kept or requests["signing"]).subject
    identifier = certificate_signature.identify_issuer(key.public_key(), kept)
    named = {f"{purpose}_certificate": request for purpose, request in requests.items()}
    return [
        safe_files.NewFile(paths[name], _make_certificate(named[name], issuer, identifier, key, params["days"]), 0o644)
        for name in missing
    ]


def _request(path: str, option: str) -> x509.CertificateSigningRequest:
    existing = safe_files.read_existing(path, KEY_FILE_LIMIT)
    if existing is None:
        raise KeyNotFound(f"{option}: there is no CSR at {path}; create it with csr first")
    request = _request_in(existing.content, option)
    if not request_profiles.is_sound(request):
        raise OptionError(f"{option}: its signature does not verify; create it again with csr")
    return request


def _request_in(content: bytes, option: str) -> Any:
    return _parse(x509.load_der_x509_csr, content, pem.REQUEST, option)


def _load_certificate(content: bytes, option: str) -> Any:
    return _parse(x509.load_der_x509_certificate, content, pem.CERTIFICATE, option)


def _parse(parser: Callable[[bytes], Any], content: bytes, labels: tuple[str, ...], option: str) -> Any:
    try:
        parsed = parser(pem.read_contents(content, labels)[0])
        parsed.public_key()
    except FormatError as error:
        raise FormatError(f"{option}: {error}") from error
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise FormatError(
            f"{option}: it is not a valid PEM file of the expected kind, or its key type is unsupported"
        ) from error
    return parsed


def _make_certificate(
    request: x509.CertificateSigningRequest,
    issuer: x509.Name,
    identifier: x509.AuthorityKeyIdentifier,
    key: Any,
    days: int,
) -> bytes:
    if not 1 <= days <= 36500:
        raise OptionError("days: it must be 1 to 36500")
    now = times.now()
    builder = x509.CertificateBuilder(issuer, request.subject, request.public_key(), x509.random_serial_number())
    # An hour back: the clocks of agents and hosts differ.
    builder = builder.not_valid_before(now - datetime.timedelta(hours=1))
    builder = builder.not_valid_after(now + datetime.timedelta(days=days))
    own = [x509.SubjectKeyIdentifier.from_public_key(request.public_key()), identifier]
    for extension in request.extensions:
        if extension.oid not in (value.oid for value in own):
            builder = builder.add_extension(extension.value, extension.critical)
    for value in own:
        builder = builder.add_extension(value, critical=False)
    return certificate_signature.sign(builder, key).public_bytes(serialization.Encoding.PEM)
