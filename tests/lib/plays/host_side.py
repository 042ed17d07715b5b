# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run a module's host side, or openssl, without the controller's code, so also on the hosts' oldest Python."""

from __future__ import annotations

import importlib
import subprocess

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from faults.outside import build_openssl_environment

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult, HostTask

_PLUGINS = "ansible_collections.keyops.lifecycle.plugins"


def run_flow(module: str, **options: object) -> FlowResult:
    """Run an Ansible module that needs no vault in this process, without its action plugin, and return its result."""
    spec = importlib.import_module(f"{_PLUGINS}.modules.{module}").ARGUMENT_SPEC
    flow = importlib.import_module(f"{_PLUGINS}.module_utils._tasks.{module}")
    validated = ArgumentSpecValidator(spec).validate(options)
    assert not validated.error_messages
    return flow.run(HostTask(validated.validated_parameters))


def openssl(*arguments: object, stdin: bytes = b"") -> bytes:
    """Run openssl, assert that it succeeds, and return its standard output."""
    command = ["openssl", *map(str, arguments)]
    done = subprocess.run(command, input=stdin, env=build_openssl_environment(), capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout
