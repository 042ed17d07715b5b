# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The workers of a test's play have the guard that test_crl_download.py shows at work in pytest."""

import subprocess

_FILTER = """
import urllib.request

class FilterModule:
    def filters(self):
        return {"name_opener": lambda _value: urllib.request.HTTPHandler.http_open.__name__}
"""
_PLAY = "[{hosts: localhost, gather_facts: false, tasks: [{debug: {msg: '{{ 1 | name_opener }}'}}]}]"


def test_a_play_opens_http_only_on_loopback(tmp_path):
    (tmp_path / "filter_plugins").mkdir()
    (tmp_path / "filter_plugins/opener.py").write_text(_FILTER)
    (tmp_path / "play.yml").write_text(_PLAY)

    command = ["ansible-playbook", "-i", "localhost,", "play.yml"]
    done = subprocess.run(command, cwd=tmp_path, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True)

    assert "_open_on_loopback" in done.stdout
