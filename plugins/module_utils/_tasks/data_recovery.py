# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of data_recovery: decrypt messages, mailboxes and files with their owner's keys.

1. The options are checked before a key is loaded. No output may overlap an input or another output.
2. Only one run at a time works on the same outputs, because a run may continue after it has lost its controller.
3. A source is finished if it and its output are unchanged since an earlier run (``earlier_outcomes``). It needs no key.
4. An unreadable source is an error. After that check, the keys are loaded (``decryption_keys``), into memory or on a
   token.
5. Each source is decrypted according to its kind. An item that cannot be decrypted is reported with its reason, and the
   other items are still decrypted. Sources are only read.
6. Outputs appear atomically, with mode 0600. A file is never replaced unless an earlier run wrote it from the same
   source. A source's outcome is recorded before its output is moved to the final path, so a kill between the two steps
   only means that the work is repeated.
7. The report is assembled from the recorded outcomes, so it is complete whichever run did the work. It replaces only an
   earlier report.

Check mode also decrypts everything, but writes nothing, so it shows what can be decrypted.
"""

from __future__ import annotations

from .._base.errors import OptionError, StateError
from .._base.fs import file_locks
from .._base.host_task import AnyFlowResult, HostTask
from .._data_recovery import data_paths
from .._data_recovery.source_work import DecryptionRun
from .._lifecycle.key_access.key_files import choose_lock_directory
from .._protocol import data_recovery as protocol
from .._protocol.approvals import CLOSE, LAYER_KEY

#: The seconds to wait for another run. That run may take hours, so the waiting run then fails.
LOCK_TIMEOUT = 60.0


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Decrypt the messages, mailboxes and files that the task names, after validating and locking its output paths."""
    task_paths = data_paths.read_task_paths(task.params)  # 1
    if task.check_mode or task.step in (CLOSE.name, LAYER_KEY.name):  # these write nothing, or only remove a file
        return _decrypt_sources(task, task_paths)

    lock_names = _list_lock_names(task, task_paths)
    with file_locks.hold(task_paths.state_dir, lock_names, LOCK_TIMEOUT, _build_locked_error, "data-"):  # 2
        return _decrypt_sources(task, task_paths)


def _decrypt_sources(task: HostTask[protocol.Options], task_paths: data_paths.TaskPaths) -> AnyFlowResult:
    """Decrypt the messages, mailboxes and files that the task names, and return the module's result.

    The private keys are those in the option ``keys``. If the task asks for an output directory with a signed list of
    checksums (the option ``seal``), the module ``sealed_recovery`` does the work, and can use archived keys too.
    """
    if task_paths.sealed_directory is not None:
        # Imported lazily, so that a task that supplies its keys does not load the code that recovers archived keys.
        from .._data_recovery import sealed_recovery

        return sealed_recovery.run(task, task_paths)

    work = DecryptionRun(task, task_paths)
    if work.is_done():  # 3
        return work.finish()
    if not task.params["keys"]:
        raise OptionError("keys: name the keys to decrypt with, or a request_id with vault and seal")
    work.inspect_sources()

    # Imported lazily, because keys from a recovery request need no code for key files and tokens.
    from .._data_recovery import decryption_keys

    lock_directory = choose_lock_directory(task_paths.state_dir, task.check_mode)
    with decryption_keys.load_decryptors(task.params["keys"], lock_directory) as keys:  # 4
        work.decrypt(keys)
        return work.finish()


def _list_lock_names(task: HostTask[protocol.Options], task_paths: data_paths.TaskPaths) -> list[str]:
    """Return the names of the locks that keep two runs from writing the same decrypted data.

    If the output goes to a directory with signed checksums, there is a lock for it and one for any key recovery
    request. Otherwise one lock covers the set of output paths.
    """
    if task_paths.sealed_directory is None:
        output_paths = sorted(source.dest for source in task_paths.sources)
        return ["\0".join(output_paths)]

    names = [f"directory {task_paths.sealed_directory}"]
    request_id = task.params["request_id"]
    if request_id:
        names.append(f"request {request_id}")
    return names


def _build_locked_error(_lock_name: str, holder: str) -> StateError:
    """Build the error for outputs that another run, described by ``holder``, has locked."""
    return StateError(
        f"another run is working on the same data ({holder}; its controller may be gone). Wait for it to finish, or "
        "stop it, and run again"
    )
