# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the notes that killed runs leave on a host about the keys on its SoftHSM token."""

from __future__ import annotations

from faults.durable_steps import run_until_step
from hsm import in_process, rehearsals, token_host
from plays import host_side
from recording import start_scenario, write_facts

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.untested_keys import UntestedKeys
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import key_pairs, library


def create_host(name: str) -> token_host.TokenHost:
    return token_host.softhsm(start_scenario(name) / "mail1")


def finish(host: token_host.TokenHost, **facts: object) -> None:
    write_facts(host.state.parents[1], pin=host.pin, **facts)


def run_until(host: token_host.TokenHost, function: tuple[object, str], module: str, options: dict) -> None:
    """Kill a module when a function, given as its owner and its name, first returns."""

    def run() -> None:
        with in_process.fresh_library(host.store.library, host.store.environment):
            host_side.run_flow(module, **options)

    assert run_until_step(run, 1, [function]).was_killed


def write_interrupted_removal() -> None:
    """Kill the removal of a key when it has its temporary label. Only another tool's key can be relabelled."""
    host = create_host("token-removal")
    key = ["--key-type", "EC:prime256v1", "--usage-sign", "--label", "www", "--id", "01"]
    host.tool("--keypairgen", *key).check_returncode()
    item = {"key": host.uri("www"), "pin": host.pin, "state": "absent", "destroy_unarchived": True}
    options = {"keys": [item], "state_dir": str(host.state)}
    run_until(host, (key_pairs, "mark_removed"), "private_key", options)
    assert list(host.state.glob("leftovers/*"))
    assert "keyops-removed-" in host.tool("--list-objects", "--type", "privkey").stdout
    finish(host)


def write_interrupted_replacement() -> None:
    """Kill the replacement of a key when both keys have its label."""
    host = create_host("token-replacement")
    item = host.key("www", usage="authentication")
    assert host.run(item)["changed"]
    options = {"keys": [{**item, "regenerate": "always"}], "state_dir": str(host.state)}
    run_until(host, (key_pairs.Draft, "keep"), "private_key", options)
    (marker,) = host.state.glob("replaced/*")
    finish(host, item=item, new=marker.read_text())


def write_untested_key() -> None:
    """Note a key as untested. The note is added directly, because SoftHSM's drafts need none."""
    host = create_host("token-untested")
    item = host.key("www", usage="authentication")
    assert host.run(item)["changed"]
    with in_process.fresh_library(host.store.library, host.store.environment):
        facts, _token = library.find(library.load(host.store.library), {"token": host.token})
    UntestedKeys(str(host.state), facts).add("www")
    finish(host, item=item)


def write_interrupted_rehearsal() -> None:
    """Kill a rehearsal when its first key is on the token."""
    host = create_host("token-rehearsal")
    run_until(host, (key_pairs.Draft, "keep"), "hsm_info", rehearsals.build_options(host))
    assert list(host.state.glob("rehearsals/*"))
    assert "keyops-test-" in host.tool("--list-objects").stdout
    finish(host)


def main() -> None:
    write_interrupted_removal()
    write_interrupted_replacement()
    write_untested_key()
    write_interrupted_rehearsal()


if __name__ == "__main__":
    main()
