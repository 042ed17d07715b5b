# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt messages, mailboxes and files with the keys of their owner.

1. The options are checked before a key is opened; nothing that is written lies in what is read, or in one another.
2. One run at a time works on the same outputs: one whose controller is gone may still be at work.
3. A source whose output is as an earlier run left it is done: no key is needed for it (``earlier_outcomes``).
4. Sources that cannot be read are an error. Then the keys are opened (``decryption_keys``), in memory or on a token.
5. Every source is decrypted by what knows its kind. What cannot be decrypted is an item with its reason, and the rest
   comes out; sources are only read.
6. Outputs appear whole, with mode 0600. A file that was not made here from this source is never
   replaced. What is known of a source is kept before its output gets its name: a kill between the two costs the work,
   and no more.
7. The report is put together from what is kept, so it is complete whichever run did the work; it replaces nothing but
   an earlier one.

In check mode everything is decrypted, too, and nothing is written: so it tells what can be opened.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery import data_places
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.source_work import Work
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import file_locks
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import lock_folder
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import data_recovery as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import CLOSE, LAYER_KEY

#: Seconds to wait for another run. It may take hours, so whoever waits gets an error instead.
PATIENCE = 60.0


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """See the module's docstring."""
    task_paths = data_places.read(task.params)  # 1
    if task.check_mode or task.step in (CLOSE.name, LAYER_KEY.name):  # these write nothing, or only remove a file
        return _run(task, task_paths)

    lock_names = _list_outputs(task, task_paths)
    with file_locks.hold(task_paths.state_dir, lock_names, PATIENCE, _explain_blocked, "data-"):  # 2
        return _run(task, task_paths)


def _run(task: HostTask[protocol.Options], task_paths: data_places.Places) -> AnyFlowResult:
    if task_paths.folder is not None:
        # Not at the top: who decrypts with keys at hand gets none of the code that opens archived ones.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery import recovery_case

        return recovery_case.run(task, task_paths)

    work = Work(task, task_paths)
    if work.is_done():  # 3
        return work.result()
    if not task.params["keys"]:
        raise OptionError("keys: name the keys to decrypt with, or a request_id with vault and seal")
    work.look()

    # Not at the top: who has keys from a request needs nothing of key files and tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery import decryption_keys

    lock_directory = lock_folder(task_paths.state_dir, task.check_mode)
    with decryption_keys.opened(task.params["keys"], lock_directory) as keys:  # 4
        work.decrypt(keys)
        return work.result()


def _list_outputs(task: HostTask[protocol.Options], task_paths: data_places.Places) -> list[str]:
    if task_paths.folder is None:
        output_paths = sorted(source.dest for source in task_paths.sources)
        return ["\0".join(output_paths)]

    names = [f"directory {task_paths.folder}"]
    request_id = task.params["request_id"]
    if request_id:
        names.append(f"request {request_id}")
    return names


def _explain_blocked(_lock_name: str, holder: str) -> StateError:
    return StateError(
        f"another run is working on the same data ({holder}; its controller may be gone). Wait for it to finish, or "
        "stop it, and run again"
    )
