# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define the steps of the findings' constant remedies (``_base/remedies.py``).

A detail of a step may be one of the placeholders below. finding_actions.py replaces it with the finding's value.
"""

from __future__ import annotations

from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol.common import RemedyRow

HOST = "{host}"
PLACE = "{place}"
KEY_ID = "{key_id}"
_ID = "{id}"
_FINGERPRINT = "{fingerprint}"
PLACEHOLDERS = (HOST, PLACE, KEY_ID, _ID, _FINGERPRINT)


def define(text: str, action: str, **details: str) -> RemedyRow:
    """Return a step. Unlike the result of ``offer``, it does not depend on the playbook that is running."""
    return {"text": text, "action": action, **details}


def build_remedy(text: str, *steps: RemedyRow) -> Remedy:
    """Return a remedy whose text contains the words of these steps."""
    return Remedy(text, steps)


def build_single_step(text: str, action: str) -> Remedy:
    """Return a remedy whose whole text is one step."""
    return build_remedy(text, define(text, action))


ACCEPT = define("accept this finding", "accept_finding", id=_ID, fingerprint=_FINGERPRINT)
ADD_ITEM = define("Add it to keyops_keys", "add_item", host=HOST, key=PLACE)
APPLY = define("Run the playbook apply", "run", playbook="apply")
THEN_APPLY = define("run the playbook apply", "run", playbook="apply")
REPLACE_KEY = define("generate a new key", "replace_key", key_id=KEY_ID)
