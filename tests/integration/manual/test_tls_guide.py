# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the sections of docs/how-to/tls.md that need real Ansible; test_manual_examples.py runs the others.

pebble stands in for Let's Encrypt, Python's web server for nginx on port 80, and a script for the command ``docker``.
"""

from __future__ import annotations

import contextlib
import os
import re
import stat
import threading
from collections.abc import Iterator
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest
import yaml
from faults.outside import key_id
from issuers.pebble import start_pebble
from manual.tutorial import read_blocks
from plays import host_side, story
from plays.local_play import Controller

pytestmark = pytest.mark.full

PAGE = "docs/how-to/tls.md"


def read_example(section: str, language: str, root: Path) -> str:
    """Return a section's first code block in this language, with its absolute paths moved below ``root``."""
    block = read_blocks(PAGE, section, language)[0]
    return re.sub(r" /(?=(etc|srv|var)/)", f" {root}/", block)


def read_directive(site: str, name: str) -> str:
    """Return the value of a directive in nginx's configuration."""
    (value,) = re.findall(rf"\b{name} (\S+);", site)
    return value


def run_playbook(name: str, variables: dict, root: Path) -> None:
    """Run a playbook on one local host, with the inventory in ``root``."""
    host = story.Machine("web1", root, root / "vault.db")
    Controller(root).playbook(host, name, {**variables, "keyops_state_dir": str(root / "state")})


@contextlib.contextmanager
def serve(webroot: str) -> Iterator[int]:
    """Serve a new directory over HTTP on loopback, and yield the port."""
    Path(webroot).mkdir(parents=True)
    with HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=webroot)) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def test_an_acme_certificate_replaces_the_placeholder(tmp_path: Path) -> None:
    variables = yaml.safe_load(read_example("Self-signed", "yaml", tmp_path))
    del variables["keyops_keys"][0]["reload"]  # the machine's own nginx must not be reloaded
    del variables["keyops_keys"][0]["verify"]  # nor its port be contacted
    tls_site = read_example("Self-signed", "nginx", tmp_path)
    certificate = read_directive(tls_site, "ssl_certificate")
    key = read_directive(tls_site, "ssl_certificate_key")
    name = read_directive(tls_site, "server_name")
    run_playbook("apply", variables, tmp_path)
    host_side.openssl("verify", "-CAfile", certificate, "-verify_hostname", name, certificate)

    http_site = read_example("Let's Encrypt", "nginx", tmp_path)
    variables.update(yaml.safe_load(read_example("Let's Encrypt", "yaml", tmp_path)))
    with serve(read_directive(http_site, "root")) as port, start_pebble(tmp_path / "pebble", http_port=port) as pebble:
        pebble.add_name(read_directive(http_site, "server_name"), "127.0.0.1")
        variables["keyops_issuer"]["acme"].update(pebble.settings)
        run_playbook("apply", variables, tmp_path)

    host_side.openssl(
        "verify", "-CAfile", pebble.root, "-untrusted", certificate, "-verify_hostname", name, certificate
    )
    certified_key = host_side.openssl("x509", "-in", certificate, "-noout", "-pubkey")
    assert certified_key == host_side.openssl("pkey", "-in", key, "-pubout")


def test_a_rotation_reloads_the_container_and_keeps_its_access(tmp_path: Path) -> None:
    calls = tmp_path / "calls"
    docker = tmp_path / "docker"
    docker.write_text(f'#!/bin/sh\necho "$@" >> {calls}\n')
    docker.chmod(0o700)
    tasks = read_blocks(PAGE, "Containers", "yaml")[1]
    assert tasks.count(": docker ") == 1
    (tmp_path / "reload.yml").write_text(tasks.replace(": docker ", f": {docker} "))

    variables = yaml.safe_load(read_example("Containers", "yaml", tmp_path))
    variables["keyops_issuer"] = "self_signed"
    (item,) = variables["keyops_keys"]
    if os.geteuid() != 0:
        item["group"] = str(os.getegid())
    key = Path(item["key"])
    run_playbook("apply", variables, tmp_path)
    first_key = key.read_bytes()

    run_playbook("apply", {**variables, "keyops_rotate_key_ids": [key_id(key)]}, tmp_path)

    assert key.read_bytes() != first_key
    assert (key.stat().st_gid, stat.S_IMODE(key.stat().st_mode)) == (int(item["group"]), 0o640)
    assert calls.read_text() == "kill --signal HUP www\n"
