# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the rehearsal of hsm_info on a test host."""

from __future__ import annotations

from hsm.token_host import TokenHost


def build_options(host: TokenHost, **members: object) -> dict:
    """Return the module's options for a rehearsal; ``members`` override those of the token's item."""
    item = {"uri": host.store.uri(host.token), "pin": host.pin, "probe": False, "rehearse": True, **members}
    return {"tokens": [item], "state_dir": str(host.state)}


def rehearse(host: TokenHost) -> dict:
    """Return the module's result, or its error's class and message."""
    return host.store.call("hsm_info", **build_options(host))


def read_rows(answer: dict) -> list[dict]:
    """Return the report in a result."""
    assert "results" in answer, answer
    return list(answer["results"][0]["tokens"][0]["rehearsal"])
