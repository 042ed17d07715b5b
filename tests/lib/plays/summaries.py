# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the lines for keys in a playbook's closing summary, without a play."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import play_hosts, summary


def summarize(hostvars: Mapping[str, dict], steps: Sequence[str], check_mode: bool = False) -> list[str]:
    """Return the lines for the results that the roles have registered on these hosts."""
    hosts = [play_hosts.Host(name, own, False, play_hosts.read_deferred_failure(own)) for name, own in hostvars.items()]
    return summary.format_keys(summary.read_keys(hosts, steps), check_mode)
