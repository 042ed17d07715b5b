# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A module is not sent if Ansible ignores the demand for pipelining."""

from plays import story
from plays.local_play import Controller, task

#: Stands for a release of ansible-core that no longer calls the overridden method.
CALLBACK = """
from ansible.plugins.callback import CallbackBase
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.module_runner import ModuleRunner

del ModuleRunner._is_pipelining_enabled

class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "no_pipelining"
"""


def test_a_module_is_never_written_to_the_host(tmp_path):
    (tmp_path / "callback_plugins").mkdir()
    (tmp_path / "callback_plugins/no_pipelining.py").write_text(CALLBACK)
    step = task("private_key_info", keys=[{"key": "/absent"}])
    step.update(ignore_errors=True, vars={"ansible_pipelining": False, "ansible_remote_tmp": str(tmp_path / "remote")})

    output = Controller(tmp_path).run(story.Machine("web1", tmp_path, tmp_path / "vault.db"), [step], "-vvv")

    assert '"error_class": "AnsibleNotKnown"' in output
    assert " PUT " not in output
