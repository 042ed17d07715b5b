# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Prints the paths of all objects in a cluster's vault, seen over HTTP and with `openssl`, not with the product.

A sealed key and a share must have their digests as names and be CMS AuthEnvelopedData. The parts of every record must
be there, whole. No object may hold a private key. Otherwise it fails. Usage: list_server.py CLUSTER-FOLDER
"""

from __future__ import annotations

import base64
import hashlib
import json
import ssl
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

FOLDER = Path(sys.argv[1])
NODE = json.loads((FOLDER / "cluster.json").read_text())[0]
URL = f"https://127.0.0.1:{NODE['port']}/v1/keyops"
TOKEN = (FOLDER / "root-token").read_text()
CONTEXT = ssl.create_default_context(cafile=str(FOLDER / "ca.pem"))


def ask(path: str) -> dict:
    """The server's answer to a GET request."""
    request = urllib.request.Request(f"{URL}/{path}", headers={"X-Vault-Token": TOKEN})
    with urllib.request.urlopen(request, context=CONTEXT) as answer:
        return json.load(answer)["data"]


def below(folder: str) -> list[str]:
    """All paths below a folder."""
    paths = []
    for name in ask(f"metadata/{folder}?list=true")["keys"]:
        paths += below(folder + name) if name.endswith("/") else [folder + name]
    return paths


def content(path: str) -> bytes:
    """What lies there, which must be its only version."""
    stored = ask(f"data/{path}")
    assert stored["metadata"]["version"] == 1, path
    return base64.b64decode(stored["data"]["content"], validate=True)


def is_ciphertext(data: bytes) -> bool:
    """Whether OpenSSL takes it for CMS AuthEnvelopedData with AES-256-GCM."""
    command = ["openssl", "cms", "-cmsout", "-print", "-inform", "DER"]
    done = subprocess.run(command, input=data, capture_output=True, check=False)
    return done.returncode == 0 and b"id-smime-ct-authEnvelopedData" in done.stdout and b"aes-256-gcm" in done.stdout


def is_sound(path: str) -> bool:
    """A sealed key or a share: ciphertext, and named by its digest. With a post-quantum layer it has another name."""
    data = OBJECTS[path]
    is_named = path.startswith("layered/") or path.endswith("/" + hashlib.sha256(data).hexdigest())
    return is_named and is_ciphertext(data)


def parts(record: dict) -> set[str]:
    """The paths of what a record needs."""
    shares = [f"{agent['agent_id']}/{agent['share']}" for group in record["groups"] for agent in group["agents"]]
    folders = {share: "layered" if f"layered/{share}" in OBJECTS else "shares" for share in shares}
    return {f"sealed/{record['sealed_key']}", *(f"{folder}/{share}" for share, folder in folders.items())}


with ThreadPoolExecutor(4) as pool:
    PATHS = [path for path in below("") if path != "README"]  # the pages that say how keys are opened
    OBJECTS = dict(zip(PATHS, pool.map(content, PATHS)))
    SEALED = [path for path in PATHS if path.startswith(("sealed/", "shares/", "layered/"))]
    SOUND = {path for path, sound in zip(SEALED, pool.map(is_sound, SEALED)) if sound}

damaged = []
for path, data in OBJECTS.items():
    whole = path in SOUND if path in SEALED else not path.startswith("records/") or parts(json.loads(data)) <= SOUND
    damaged += [] if whole and b"PRIVATE KEY" not in data else [path]
    print(path)
sys.exit(f"damaged: {damaged}" if damaged else 0)
