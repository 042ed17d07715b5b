# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the warm process for ansible-playbook loads once for all plays, and what each play must have for itself."""

from __future__ import annotations

import atexit
import importlib
import os
import re
import sys
import tempfile
from pathlib import Path

_PLUGINS = "ansible_collections.keyops.lifecycle.plugins"
#: The collection's code that plain imports load. Its plugins are left to Ansible's loaders.
_LIBRARIES = re.compile(rf"{_PLUGINS}\.(module_utils|plugin_utils|modules)\.")


def load() -> None:
    """Load Ansible, and the plugins that nearly every play, or each of its workers, would load."""
    importlib.import_module("ansible.cli.playbook")
    from ansible.plugins import loader

    loader.init_plugin_loader()
    loader._configure_collection_loader = lambda *dummy: None  # a second call would only print a warning

    for plugins in (loader.become_loader, loader.connection_loader, loader.shell_loader):
        list(plugins.all(class_only=True))
    for name in ("auto", "host_list", "ini", "script", "toml", "yaml"):
        loader.inventory_loader.get(name, class_only=True)
    for name in ("config", "env", "file", "varnames", "vars"):
        loader.lookup_loader.get(f"ansible.builtin.{name}", class_only=True)
    # To find one filter or test, Ansible loads all of its own and all of the collection.
    loader.filter_loader.get("keyops.lifecycle.key_id")
    loader.test_loader.get("keyops.lifecycle.archivable")


def may_preload(name: str) -> bool:
    """Return whether the warm process may import a Python module that a play has loaded."""
    if name.startswith("ansible_collections"):
        return _LIBRARIES.match(name) is not None
    return not name.startswith(("ansible.modules", "ansible.legacy"))


def start_play() -> None:
    """Replace what is created on import, and so would be shared by all plays: a directory and the records of logins."""
    from ansible import constants
    from ansible.utils.path import cleanup_tmp_file

    common = Path(constants.DEFAULT_LOCAL_TMP).parent
    constants.DEFAULT_LOCAL_TMP = tempfile.mkdtemp(prefix=f"ansible-local-{os.getpid()}", dir=common)
    atexit.register(cleanup_tmp_file, constants.DEFAULT_LOCAL_TMP, warn=True)

    token_cache = sys.modules.get(f"{_PLUGINS}.plugin_utils._state.vault.servers.token_cache")
    if token_cache:
        token_cache._cache_descriptor = token_cache._create_cache_file()
    turns = sys.modules.get(f"{_PLUGINS}.plugin_utils._state.vault.servers.turns")
    if turns:
        turns._descriptor = turns._create_file()
    run_logins = sys.modules.get(f"{_PLUGINS}.plugin_utils._ansible.run_logins")
    if run_logins:
        run_logins._run = run_logins.RunMemory()
    agent_files = sys.modules.get(f"{_PLUGINS}.plugin_utils._ansible.agent_files")
    if agent_files:
        agent_files.parse.cache_clear()
