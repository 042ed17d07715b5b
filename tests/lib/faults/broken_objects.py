# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive from a genuine vault object every kind of corruption that its format allows.

JSON is corrupted member by member, also inside signed statements. A certificate is replaced by one that is unreadable
or has an unknown curve, given by name or by parameters. Content that is not JSON is truncated, altered and replaced.
"""

from __future__ import annotations

import base64
import json
import subprocess
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from typing import Any

#: A JSON member is replaced by each of these values whose type differs from its own.
_VALUES_OF_EACH_TYPE: tuple[Any, ...] = (True, 7, "a text", [{}])
_INVALID_CONTENTS = {
    "empty": b"",
    "foreign bytes": b"\xff\x00\xfe" * 9,
    "a number": b"1",
    "a list": b"[]",
    "an empty object": b"{}",
    "not a number": b'{"format":NaN}',
    "nested deeply": b"[" * 5000 + b"]" * 5000,
    "nested less deeply": b"[" * 900 + b"]" * 900,
    "a lone surrogate": b'"\\ud800"',
    "a long number": b"9" * 5000,
    "huge": b"\x30\x83\x0a\xae\x5b" + b"\x30\x80" * 349_000,
}


def encode_json(value: object) -> bytes:
    """Encode a value as canonical JSON, without validating it."""
    return json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False).encode()


def corrupt_object(content: bytes, folder: Path) -> Iterator[tuple[str, bytes]]:
    """Yield corrupted variants of an object stored in the key archive, each as (description of the defect, bytes).

    Args:
        folder: The directory for the keys of the certificates that openssl creates.
    """
    yield from _INVALID_CONTENTS.items()
    yield "truncated", content[: len(content) // 2]
    yield "followed by a line", content + b"\n"
    if not content.startswith(b"{"):
        yield "altered", content[:-1] + bytes([content[-1] ^ 1])
        return

    value = json.loads(content)
    yield "not canonical", json.dumps(value).encode()
    for defect, changed in _corrupt_json(value, folder):
        yield defect, encode_json(changed)

    if "payload" in value:
        payload = json.loads(base64.b64decode(value["payload"]))
        for defect, changed in _corrupt_json(payload, folder):
            encoded = base64.b64encode(encode_json(changed)).decode()
            yield f"payload: {defect}", encode_json({**value, "payload": encoded})


def _corrupt_json(value: Any, directory: Path, json_path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield copies of a JSON value with one defect each, as pairs of a description and the corrupted copy.

    Args:
        directory: The directory for the keys of invalid certificates that openssl creates.
        json_path: The value's position in the whole document, which starts each description.
    """
    if isinstance(value, dict):
        yield f"{json_path} with another member", {**value, "another": ""}
        for name, item in value.items():
            yield f"{json_path}.{name} missing", {other: kept for other, kept in value.items() if other != name}
            for defect, changed in _corrupt_json(item, directory, f"{json_path}.{name}"):
                yield defect, {**value, name: changed}
    elif isinstance(value, list) and value:
        for defect, changed in _corrupt_json(value[0], directory, f"{json_path}[0]"):
            yield defect, [changed, *value[1:]]
        yield f"{json_path} doubled", [*value, *value]

    for replacement in _VALUES_OF_EACH_TYPE:
        if type(replacement) is not type(value):
            yield f"{json_path} is {replacement!r}", replacement

    if json_path.endswith("_certificate"):
        for defect, certificate in build_invalid_certificates(directory).items():
            yield f"{json_path} {defect}", base64.b64encode(certificate).decode()


@lru_cache(maxsize=4)
def build_invalid_certificates(folder: Path) -> dict[str, bytes]:
    """Return DER certificates that some or all libraries cannot load, by a description of their defect."""
    valid = _create_certificate(folder, "prime256v1", "named_curve")
    return {
        "empty": b"",
        "of another kind": b"no certificate",
        "unreadable": valid.replace(b"\x17\x0d", b"\x17\x01", 1),
        "of version 7": valid.replace(b"\xa0\x03\x02\x01\x02", b"\xa0\x03\x02\x01\x06", 1),
        "with the parameters of an unknown curve": _create_certificate(folder, "secp112r1", "explicit"),
        "on an unknown curve": _create_certificate(folder, "secp112r1", "named_curve"),
        "on a curve that no agent has": _create_certificate(folder, "secp256k1", "named_curve"),
    }


def _create_certificate(directory: Path, curve: str, encoding: str) -> bytes:
    """Return a self-signed DER certificate for a new EC key; ``encoding`` is openssl's ``ec_param_enc``."""
    key = directory / f"{curve}-{encoding}.key"
    options = ["-pkeyopt", f"ec_paramgen_curve:{curve}", "-pkeyopt", f"ec_param_enc:{encoding}"]
    subprocess.run(["openssl", "genpkey", "-algorithm", "EC", *options, "-out", key], check=True, capture_output=True)
    command = ["openssl", "req", "-x509", "-new", "-key", key, "-subj", "/CN=forged", "-sha256", "-outform", "DER"]
    return subprocess.run(command, check=True, capture_output=True).stdout
