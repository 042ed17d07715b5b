# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check a task file of the user before a play depends on it."""

from __future__ import annotations

import json
import os

import yaml

from ...module_utils._base.errors import FileError, OptionError
from ...module_utils._base.fs import safe_files

_MAX_TASK_FILE_SIZE = 64 * 1024 * 1024
_YAML_NULL = "tag:yaml.org,2002:null"


def check_task_file(path: str, option: str) -> None:
    """Raise OptionError unless ``include_tasks`` can load this file. Ansible searches for a relative path itself."""
    if not os.path.isabs(path):
        return
    try:
        content = safe_files.read_file(path, _MAX_TASK_FILE_SIZE, follow_links=True)
    except FileError as error:
        raise OptionError(f"{option}: {error}; give the path of a task file on the controller") from error
    if content.startswith(b"$ANSIBLE_VAULT"):
        return

    try:
        is_task_list = _is_task_list(content)
    except yaml.YAMLError as error:
        # The parser's message would quote the file, which may contain secrets.
        mark = getattr(error, "problem_mark", None)
        location = f" at line {mark.line + 1}" if mark else ""
        raise OptionError(f"{option}: {path} is not valid YAML{location}; correct it") from None
    if not is_task_list:
        raise OptionError(f"{option}: {path} is not a list of tasks; begin each task with '- ', as in a role")


def _is_task_list(content: bytes) -> bool:
    """Return whether a file is empty or a list of dictionaries, or raise YAMLError. Tags are not interpreted."""
    try:
        document = yaml.compose(content, Loader=getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    except yaml.YAMLError as error:
        try:
            return isinstance(json.loads(content), list)  # Ansible also reads JSON that is not YAML
        except ValueError:
            raise error from None
    if document is None or document.tag == _YAML_NULL:
        return True
    if not isinstance(document, yaml.SequenceNode):
        return False
    return all(isinstance(task, yaml.MappingNode) or task.tag == _YAML_NULL for task in document.value)
