# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host's work grows no faster than the number of its keys, and a call derives the key of each encrypted file once."""

import hashlib
import os
from collections import Counter
from pathlib import Path
from unittest import mock

from issuers.new_fleet import NewFleet
from simulation import speedups
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils import _module
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import directory_certificates


def apply(fleet: NewFleet) -> None:
    outcome = fleet.play(Run("apply"))
    assert outcome.succeeded, outcome.message


def count_directory_reads(directory: Path, size: int) -> tuple[int, int]:
    """Return how often a replacement of all keys, and then an idle run, search and list any directory."""
    directory.mkdir(mode=0o700)
    fleet = NewFleet(directory, "web1")
    items = [fleet.declare("web1", f"www{number}", "tls_server", "self_signed") for number in range(size)]
    apply(fleet)
    for item in items:
        item["algorithm"] = "ec-p384"
    for item in items[::2]:
        item["old_keys"] = "keep"  # each later inspection assesses the old key again

    with (
        mock.patch.object(directory_certificates, "search", wraps=directory_certificates.search) as search,
        mock.patch.object(os, "listdir", wraps=os.listdir) as listdir,
    ):
        apply(fleet)
        apply(fleet)
    assert len(list(directory.glob("web1/*.key.*"))) == size // 2
    return search.call_count, listdir.call_count


def test_more_keys_cause_no_more_reads_of_directories(tmp_path: Path) -> None:
    few_searches, few_listings = count_directory_reads(tmp_path / "few", 2)
    searches, listings = count_directory_reads(tmp_path / "many", 6)
    assert 0 < searches <= few_searches
    assert 0 < listings <= few_listings


def test_a_call_derives_the_key_of_each_encrypted_file_once(tmp_path: Path) -> None:
    fleet = NewFleet(tmp_path, "web1")
    for number in range(3):
        fleet.declare("web1", f"www{number}", "tls_server", "self_signed", passphrase="five unrelated words go here")

    with speedups.install():
        apply(fleet)
        with (
            mock.patch.object(hashlib, "pbkdf2_hmac", wraps=hashlib.pbkdf2_hmac) as derive,
            mock.patch.object(_module, "run_flow", wraps=_module.run_flow) as calls,
        ):
            apply(fleet)

    by_salt = Counter(call.args[2] for call in derive.call_args_list)
    assert list(by_salt.values()) == [calls.call_count] * 3
