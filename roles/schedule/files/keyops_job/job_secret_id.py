# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Renew the AppRole secret ID with which a job logs in to a vault server, when half of its lifetime is over.

The environment file stays as its owner wrote it: the job's user may not even be able to read it. The renewed ID is
stored in the job's own directory with mode 0600, and is used as long as the environment file still has the original ID.
Jobs and machines that share a file or an AppRole therefore do not disturb one another, and a new ID in the file wins.

1. Log in with the current ID, and ask the server when it expires.
2. Request a new ID, unless the current one has restrictions of its own that the new one would lack.
3. Log in with the new ID.
4. Store the new ID atomically. A run that is killed at any point leaves the old ID or the new one.

No ID is ever revoked: the old one expires by itself. No message contains any part of an ID or of a server's response.

The stored renewal state has these members:

- ``of``: the digest of the original ID in the environment file;
- ``secret_id``: the renewed ID, if there is one;
- ``ends`` and ``seconds``: the expiry time and the lifetime of the ID in use;
- ``ask``: the time at which to contact the server again.
"""

from __future__ import annotations

import datetime
import hashlib
import json
import re
import time
import urllib.error
from typing import Any, TextIO

from job_files import Job, Problem, read_json, read_secrets, write_atomically, write_log_line
from job_vault import Server, get_vault_variable

SECRET_ID_EXPIRING = 77  # the secret ID expires soon, and this job cannot renew it

#: The seconds until the server is contacted again after a failure.
RETRY_INTERVAL = 3600
#: The seconds to wait before each login with a new ID, because a standby server may learn of the ID slightly later.
LOGIN_DELAYS = (0.0, 0.3, 1.0, 3.0)
#: The properties of a secret ID that a renewed one would lack.
RESTRICTIONS = ("secret_id_num_uses", "cidr_list", "token_bound_cidrs", "metadata")


def apply_renewed_secret_id(job: Job, secrets: dict[str, str]) -> dict[str, str]:
    """Return a job's secret environment variables, with the renewed AppRole secret ID, if any, as BAO_SECRET_ID."""
    original_id = get_vault_variable(secrets, "SECRET_ID")
    renewal_state = read_renewal_state(job, original_id)
    renewed_id = renewal_state.get("secret_id")
    if not renewed_id:
        return secrets
    # A login in keyops_vault may read the same ID from a variable of another name.
    copies = {name: renewed_id for name, value in secrets.items() if value == original_id}
    return {**secrets, **copies, "BAO_SECRET_ID": renewed_id}


def read_renewal_state(job: Job, original_id: str) -> dict[str, Any]:
    """Return what a job has saved about renewing an AppRole secret ID: the new ID, its expiry and the next check.

    The result is empty if nothing is saved for ``original_id``, the secret ID in the job's environment file.

    Raises:
        Problem: The file with the state cannot be read.
    """
    if not original_id or not job.secret_id_file.exists():
        return {}

    renewal_state = read_json(job.secret_id_file, "the renewed secret ID")
    if renewal_state.get("of") != hash_secret_id(original_id):
        return {}
    return renewal_state


def hash_secret_id(secret_id: str) -> str:
    """Return the SHA-256 digest that identifies a secret ID. The ID is too random to be guessed from it."""
    return hashlib.sha256(secret_id.encode()).hexdigest()


def renew_secret_id(job: Job, log: TextIO) -> dict[str, Any]:
    """Renew a job's AppRole secret ID if that is due, and return the saved state: new ID, expiry and next check.

    The result is empty if the job does not log in with a secret ID. A failed request to the server is only logged.
    """
    environment = {**job.options["environment"], **read_secrets(job)}
    original_id = get_vault_variable(environment, "SECRET_ID")
    role_id = get_vault_variable(environment, "ROLE_ID")
    if not (original_id and role_id and get_vault_variable(environment, "ADDR")):
        return {}

    renewal_state = read_renewal_state(job, original_id)
    if not renewal_state:
        renewal_state = {"of": hash_secret_id(original_id)}
    if time.time() < renewal_state.get("ask", 0):
        return renewal_state

    renewal_state["ask"] = time.time() + RETRY_INTERVAL
    current_id = renewal_state.get("secret_id") or original_id
    try:
        server = Server(environment, job.options.get("auth_mount", "approle"))
        changes = renew_on_server(server, role_id, current_id, log)
        renewal_state.update(changes)
    except urllib.error.HTTPError as error:
        write_log_line(log, f"the secret ID was not renewed: the vault server returned HTTP {error.code}")
        if error.code == 400 and "secret_id" in renewal_state:
            write_log_line(
                log, "the server rejects the renewed secret ID; the next run uses the one in the environment file"
            )
            renewal_state = {"of": hash_secret_id(original_id)}
    except (OSError, ValueError, KeyError) as error:
        write_log_line(log, f"the secret ID was not renewed: {type(error).__name__}")

    write_atomically(job.secret_id_file, json.dumps(renewal_state))  # 4
    return renewal_state


def check_remaining_lifetime(job: Job, renewal_state: dict[str, Any]) -> None:
    """Raise Problem if less than a quarter of the secret ID's lifetime is left, so that its renewal is long overdue."""
    seconds_left = renewal_state["ends"] - time.time()
    if seconds_left < renewal_state["seconds"] / 4:
        expiry = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(renewal_state["ends"]))
        file = job.options["environment_file"]
        raise Problem(
            SECRET_ID_EXPIRING, "secret_id", f"the job's secret ID expires at {expiry}: put a new one into {file}"
        )


def renew_on_server(server: Server, role_id: str, current_id: str, log: TextIO) -> dict[str, Any]:
    """Look up an AppRole secret ID on the vault server, and request a new one if half of its lifetime is over.

    Returns:
        The updates to the job's saved state, which describe the ID that the next run uses: its expiry (``ends``), its
        lifetime (``seconds``), the time of the next check (``ask``), and ``secret_id`` if it is new.
    """
    with server.logged_in(role_id, current_id) as approle:  # 1
        properties = server.post(f"{approle}/secret-id/lookup", {"secret_id": current_id})
        lifetime = properties["secret_id_ttl"]
        if not lifetime:
            return {"ends": None, "ask": time.time() + 24 * RETRY_INTERVAL}

        expiry = parse_server_time(properties["expiration_time"])
        renewal_time = expiry - lifetime / 2
        if time.time() < renewal_time:
            return {"ends": expiry, "seconds": lifetime, "ask": renewal_time}
        if any(properties.get(name) for name in RESTRICTIONS):
            write_log_line(log, "the secret ID has its own restrictions, so it must be renewed manually")
            return {"ends": expiry, "seconds": lifetime, "ask": expiry}
        issued = server.post(f"{approle}/secret-id", {})  # 2

    verify_login(server, role_id, issued["secret_id"])  # 3
    write_log_line(log, "the secret ID was renewed")

    now = time.time()
    lifetime = issued["secret_id_ttl"]
    return {"secret_id": issued["secret_id"], "ends": now + lifetime, "seconds": lifetime, "ask": now + lifetime / 2}


def parse_server_time(timestamp: str) -> int:
    """Convert an RFC 3339 timestamp, which may be in the server's time zone, to seconds since the epoch."""
    in_whole_seconds = re.sub(r"\.\d+", "", timestamp)
    return int(datetime.datetime.strptime(in_whole_seconds, "%Y-%m-%dT%H:%M:%S%z").timestamp())


def verify_login(server: Server, role_id: str, secret_id: str) -> None:
    """Log in with a new secret ID to verify it. Raise HTTPError if the server still refuses it after some retries."""
    for pause in LOGIN_DELAYS:
        time.sleep(pause)
        try:
            with server.logged_in(role_id, secret_id):
                return
        except urllib.error.HTTPError:
            if pause == LOGIN_DELAYS[-1]:
                raise
