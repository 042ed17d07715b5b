# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""For each action that compares the vault with the host's receipts, the options of a task on an archived key."""

from __future__ import annotations

from guarded.bench import PASSWORD, Bench


def _name_key(bench: Bench) -> dict:
    return {"keys": [{"key": str(bench.key)}]}


def _declare_key(bench: Bench) -> dict:
    return {"keys": [bench.declare()], **bench.archiving}


def _create_csr(bench: Bench) -> dict:
    return {"keys": [{"key": str(bench.key), **bench.declare_certified()["request"]}]}


def _install_certificate(bench: Bench) -> dict:
    bench.succeed("csr", **_create_csr(bench))
    return {"keys": [{"key": str(bench.key), "path": str(bench.csr), "certificate": str(bench.certificate)}]}


def _export(bench: Bench) -> dict:
    export = {"dest": str(bench.directory / "owner.p8"), "format": "pkcs8", "password": PASSWORD, **_name_key(bench)}
    return {"exports": [export], "key_owner": "owner"}


def _retire_host(_bench: Bench) -> dict:
    found = {"results": [], "certificates": [], "not_looked_at": [], "searched": {"complete": True}}
    return {"host": "mail1", "reason": "scrapped", "found": found, "record": True}


def _erase_token(bench: Bench) -> dict:
    bench.use_token()
    store = bench.token.store
    return {"tokens": [{"uri": store.uri("ops"), **store.pins, "reinitialize": True}], "protected_keys": []}


ROWS = {
    "_people_keys": Bench.declare_people,
    "apply": _declare_key,
    "csr": _create_csr,
    "disk_keys": lambda bench: bench.protect_volume()[0],
    "host_retirement": _retire_host,
    "hsm_token": _erase_token,
    "key_archive": lambda bench: {**_name_key(bench), **bench.archiving},
    "key_certificate": _install_certificate,
    "key_export": _export,
    "key_import": Bench.declare_import,
    "key_rotation": _name_key,
    "key_rotation_info": _name_key,
    "private_key": lambda bench: {"keys": [bench.declare()]},
    "provision": _declare_key,
    "rotate": _declare_key,
}
#: These tasks name none of the host's archived keys, so they do their work, and report a problem.
ONLY_REPORT = ("hsm_token", "key_import")
