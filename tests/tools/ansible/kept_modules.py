# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keeps the packed modules of one ``ansible-playbook`` for the next (tests/tools/with-env loads this callback).

Ansible packs each module with all that it imports, once in each run; for a module of ours that costs nearly a second of
CPU. Here the folder in which it looks for what it has packed is a link to one below .build/, whose name stands for the
sources and for the versions of Ansible and Python. An ansible-core that looks elsewhere packs as ever.

Into what is kept goes the bytecode, too: each task on a host would compile a hundred files again, which is half of the
time of its imports. A host with another version of Python ignores it. A warm process (preload.py) has all but
the module itself loaded, so it gets no other bytecode, and a payload of less than half the size.
"""

from __future__ import annotations

import base64
import dataclasses
import gc
import hashlib
import importlib.util
import io
import marshal
import platform
import sys
import zipfile
from pathlib import Path
from typing import Any

from ansible import constants
from ansible.executor import module_common
from ansible.plugins.callback import CallbackBase
from ansible.release import __version__

DOCUMENTATION = """
name: kept_modules
type: aggregate
short_description: Keep packed modules from run to run
description: For the tests of this checkout alone.
"""

_TOOLS = Path(__file__).resolve().parents[1]
_KEPT = _TOOLS.parents[1] / ".build" / "cache" / "modules"

sys.path.append(str(_TOOLS))
compiled_sources = importlib.import_module("compiled_sources")
sys.path.pop()


def state_of_sources() -> str:
    """A digest that changes with every file of every collection that a module may import, and with this one."""
    state = hashlib.sha256(f"{__version__} {platform.python_version()}".encode())
    for folder in constants.COLLECTIONS_PATHS:
        sources = Path(folder).glob("ansible_collections/*/*/plugins/module*/**/*.py")
        for path in [Path(__file__), *sorted(sources)]:
            about = path.stat()
            state.update(f"{path} {about.st_size} {about.st_mtime_ns}\n".encode())
    return state.hexdigest()


def add_bytecode(packed: bytes, module_utils: bool) -> bytes:
    """Return the packed module with bytecode added: either that of its module_utils, or that of its other files."""
    content = io.BytesIO(base64.b64decode(packed))
    with zipfile.ZipFile(content, "a", zipfile.ZIP_DEFLATED) as archive:
        for name in archive.namelist():
            if name.endswith(".py") and ("/module_utils/" in name) == module_utils:
                code = compiled_sources.compile_once(archive.read(name), name, mode="exec", dont_inherit=True)
                # What stands behind the magic number says that nobody needs to compare it with the source (PEP 552).
                archive.writestr(f"{name}c", importlib.util.MAGIC_NUMBER + b"\1" + bytes(11) + marshal.dumps(code))
    return base64.b64encode(content.getvalue())


def keep_bytecode() -> None:
    """Let Ansible add bytecode to what it packs."""
    kept: Any = module_common._CachedModule
    if kept.dump.__module__ != module_common.__name__:  # an earlier call has replaced it
        return
    dump = kept.dump
    load = kept.load
    build = module_common._find_module_utils

    def dump_with_own_bytecode(module: Any, path: str) -> None:
        dump(dataclasses.replace(module, zip_data=add_bytecode(module.zip_data, module_utils=False)), path)

    def load_with_all_bytecode(path: str) -> Any:
        module = load(path)
        compiled = Path(f"{path}.compiled")
        if not compiled.exists():
            compiled_sources.write_atomically(compiled, add_bytecode(module.zip_data, module_utils=True))
        return dataclasses.replace(module, zip_data=compiled.read_bytes())

    def build_for_target(**options: Any) -> Any:
        is_local = options["task_vars"].get("ansible_connection") == "local"
        # A test host has a warm process only for root. Either payload works anywhere, so a wrong guess costs only time.
        is_warm = "warm_process" in sys.modules and (is_local or options["become_plugin"])
        kept.load = load if is_warm else load_with_all_bytecode
        return build(**options)

    kept.dump = dump_with_own_bytecode
    module_common._find_module_utils = build_for_target


class CallbackModule(CallbackBase):
    """Does its work when it is loaded, before the first task."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "kept_modules"

    def __init__(self) -> None:
        super().__init__()
        # Ansible looks for results a thousand times a second, which costs CPU where several plays wait.
        constants.DEFAULT_INTERNAL_POLL_INTERVAL = 0.01
        # A worker that looks for garbage copies all the memory that it has inherited.
        gc.freeze()
        gc.set_threshold(100_000, 50, 100)
        keep_bytecode()
        kept = _KEPT / state_of_sources()
        kept.mkdir(parents=True, exist_ok=True)
        link = Path(constants.DEFAULT_LOCAL_TMP) / "ansiballz_cache"
        if not link.exists():
            link.symlink_to(kept)
