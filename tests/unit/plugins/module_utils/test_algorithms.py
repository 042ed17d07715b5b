# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An algorithm of the table is known wherever keys need it: what is missing would show on the day of a loss."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms, _errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import explicit_curve

PLUGINS = Path(__file__).parents[4] / "plugins"
SCHEMA = PLUGINS / "plugin_utils" / "_policy" / "policy.schema.json"
#: docs/architecture.md, "Extending the collection", names these.
PLACES = {
    "doc_fragments/private_key.py",
    "doc_fragments/rotation.py",
    "module_utils/_algorithms.py",
    "plugin_utils/_policy/policy.schema.json",
    "plugin_utils/_policy/profiles/default.yml",
}
EDWARDS = ("ed25519", "ed448")


@pytest.mark.parametrize("word", _algorithms.ALGORITHMS)
def test_every_key_that_signs_has_its_hash(word: str) -> None:
    signs = not _algorithms.can_only_agree(word) and word not in EDWARDS
    assert bool(_algorithms.choose_signature_hash(word)) == signs


@pytest.mark.parametrize("word", _algorithms.ALGORITHMS)
def test_a_policy_can_name_it(word: str) -> None:
    definitions = json.loads(SCHEMA.read_text())["$defs"]
    assert re.search(definitions["algorithms"]["items"]["pattern"], word)
    wanted = {"signature": "signing", "key_transport": "transport", "key_agreement": "agreement"}
    for usage in set(_algorithms.usages_of(word)) & set(wanted):
        assert re.search(definitions[f"{wanted[usage]}_algorithms"]["items"]["pattern"], word)


def test_a_curve_in_numbers_is_the_curve_by_its_name() -> None:
    assert set(explicit_curve._KNOWN.values()) == set(_algorithms.CURVES)


@pytest.mark.parametrize("word", _algorithms.ALGORITHMS)
def test_an_algorithm_that_can_only_sign_has_no_nonsigning_usage(word: str) -> None:
    possible = set(_algorithms.usages_of(word))
    assert possible and _algorithms.can_only_sign(word) == (not possible & set(_algorithms.NONSIGNING))
    assert _algorithms.can_only_agree(word) == (possible == {"key_agreement"})
    for usage in _algorithms.USAGES:
        if usage in possible:
            _algorithms.check_usage(usage, word)
        else:
            with pytest.raises(_errors.AlgorithmError):
                _algorithms.check_usage(usage, word)


@pytest.mark.parametrize("word", ["ec-secp256k1", "dsa", "rsassa-pss", "ml-dsa-65", "2.16.840.1.101.3.4.3.20", "x"])
def test_other_types_have_no_usage(word: str) -> None:
    assert _algorithms.usages_of(word) == ()


@pytest.mark.parametrize("word", ["ec-brainpoolp384r1", "x448"])
def test_a_new_algorithm_touches_five_files(word: str) -> None:
    """Lists of algorithms elsewhere would have these words, too."""
    files = [path for path in PLUGINS.rglob("*") if path.suffix in (".py", ".json", ".yml")]
    naming = {str(path.relative_to(PLUGINS)) for path in files if word in path.read_text(encoding="utf-8")}
    assert naming <= PLACES
