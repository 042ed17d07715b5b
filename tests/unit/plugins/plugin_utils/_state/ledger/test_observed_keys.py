# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key has one entry, however its location was spelled before."""

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import observed_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries.observed_keys import ObservedKey

DECLARED = "pkcs11:object=mail;token=hsm?module-path=/usr/lib/first.so"
FORMER_SPELLING = "pkcs11:token=hsm;object=mail?module-path=/usr/lib/first.so"
OTHER_TOKEN = "pkcs11:token=hsm;object=mail?module-path=/usr/lib/second.so"


def test_the_entry_of_a_former_spelling_that_a_merge_has_brought_back_is_dropped():
    current = ObservedKey(ahead="9d")
    keys = {FORMER_SPELLING: ObservedKey(), OTHER_TOKEN: ObservedKey(), DECLARED: current}
    observed_keys.respell(keys, [DECLARED])
    assert keys == {OTHER_TOKEN: ObservedKey(), DECLARED: current}
