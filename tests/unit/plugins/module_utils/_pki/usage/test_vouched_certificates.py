# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The entries of keyops_vouched_certificates, and the certificates that they cover."""

from __future__ import annotations

from dataclasses import replace

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import vouched_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.vouched_certificates import Traits

FINGERPRINT = "0a" * 32
WITH_COLONS = ":".join(["0A"] * 32)
SILENT = Traits(
    fingerprint=FINGERPRINT,
    algorithm="rsa-2048",
    is_self_signed=True,
    key_usage=None,
    has_extended_key_usage=False,
    has_readable_extensions=True,
)


@pytest.mark.parametrize("label", ["", " ", "sha256 Fingerprint=", "SHA256 Fingerprint=", "SHA256: "])
@pytest.mark.parametrize("digits", [FINGERPRINT, FINGERPRINT.upper(), WITH_COLONS, "0A " * 32])
def test_pasted_fingerprints_are_normalized(label, digits):
    assert vouched_certificates.parse([f"{label}{digits}\n"]) == {FINGERPRINT}


def test_the_word_and_an_empty_list_are_accepted():
    assert vouched_certificates.parse(["encipherOnly"]) == {"encipherOnly"}
    assert vouched_certificates.parse(None) == frozenset()


def test_a_fingerprint_that_yaml_reads_as_a_decimal_number_is_accepted():
    assert vouched_certificates.parse(yaml.safe_load(f"[{'19' * 32}]")) == {"19" * 32}


@pytest.mark.parametrize("text", ["07" * 32, ":".join(["59"] * 32)])
def test_a_fingerprint_that_yaml_has_changed_needs_quotes(text):
    with pytest.raises(OptionError, match=r"entry 1 .* in quotes"):
        vouched_certificates.parse(yaml.safe_load(f"- {text}"))


@pytest.mark.parametrize(
    "entry", ["", "*", True, None, "0a" * 20, FINGERPRINT + "0", f"sha1 Fingerprint={FINGERPRINT}", "keyCertSign"]
)
def test_other_entries_are_refused(entry):
    with pytest.raises(OptionError, match="entry 2 of keyops_vouched_certificates is neither"):
        vouched_certificates.parse([FINGERPRINT, entry])


def test_a_certificate_without_key_usage_needs_its_own_fingerprint():
    assert vouched_certificates.covers({FINGERPRINT}, SILENT)
    assert vouched_certificates.covers({FINGERPRINT}, replace(SILENT, algorithm="ec-p256"))
    assert not vouched_certificates.covers({"0b" * 32, "encipherOnly"}, SILENT)


def test_encipher_only_is_covered_by_the_word_or_the_fingerprint():
    certificate = replace(SILENT, key_usage=("encipherOnly",))
    assert vouched_certificates.covers({"encipherOnly"}, certificate)
    assert vouched_certificates.covers({FINGERPRINT}, certificate)
    assert not vouched_certificates.covers(set(), certificate)


@pytest.mark.parametrize(
    "changes",
    [
        {"is_self_signed": False},
        {"has_extended_key_usage": True},
        {"has_readable_extensions": False},
        {"key_usage": ()},
        {"key_usage": ("digitalSignature",)},
        {"key_usage": ("keyEncipherment",)},
        {"key_usage": ("encipherOnly", "keyCertSign")},
        {"key_usage": ("encipherOnly",), "algorithm": "ec-p256"},
        {"key_usage": ("encipherOnly",), "algorithm": "rsassa-pss"},
        {"key_usage": ("encipherOnly",), "algorithm": None},
        {"key_usage": ("encipherOnly",), "is_self_signed": False},
    ],
    ids=str,
)
def test_no_entry_covers_other_certificates(changes):
    assert not vouched_certificates.covers({FINGERPRINT, "encipherOnly"}, replace(SILENT, **changes))
