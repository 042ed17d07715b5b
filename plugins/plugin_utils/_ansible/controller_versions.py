# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Stop a controller that is too old, with one error that names the upgrade step.

``plugins/__init__.py`` calls this before Ansible loads any other file of the collection. An old Python must be able to
run it, so it has the syntax of Python 3.9 and imports nothing from the collection.
"""

from __future__ import annotations

import multiprocessing
import platform
import re
import shlex
import sys
from pathlib import Path

from ansible import release
from ansible.errors import AnsibleError

#: A test compares these versions with docs/reference/supported.md.
OLDEST = {"Python": "3.15", "ansible-core": "2.22", "cryptography": "48"}

_COLLECTION = Path(__file__).parents[3]


def require_supported_versions() -> None:
    """End the run if Python, ansible-core or cryptography is older than the collection requires."""
    import cryptography  # not at the top: ansible-test imports each file without it

    installed = {
        "Python": platform.python_version(),
        "ansible-core": release.__version__,
        "cryptography": cryptography.__version__,
    }
    outdated = [name for name, oldest in OLDEST.items() if _parse_version(installed[name]) < _parse_version(oldest)]
    if not outdated:
        return

    message = _describe_upgrade({name: installed[name] for name in outdated})
    if multiprocessing.parent_process() is not None:
        raise AnsibleError(message)  # if a worker exited, Ansible would report only its death
    # While it reads a playbook, Ansible would report any other exception as a misspelt module.
    raise SystemExit(f"ERROR: {message}")


def _parse_version(version: str) -> list[int]:
    """Return the major and minor number, so that a release candidate counts as its release."""
    return [int(number) for number in re.findall(r"\d+", version)[:2]]


def _describe_upgrade(outdated: dict[str, str]) -> str:
    required = " and ".join(f"{name} {OLDEST[name]}" for name in outdated)
    found = " and ".join(f"{name} {version}" for name, version in outdated.items())
    python = OLDEST["Python"]
    environment = f"~/keyops-{python}"
    requirements = shlex.quote(str(_COLLECTION / "meta/ee-requirements.txt"))
    return (
        f"keyops.lifecycle requires {required} or later on the controller, but {sys.executable} has {found}. "
        f"Hosts need no upgrade. Install Python {python}, and run Ansible from a new virtual environment:\n"
        f"  python{python} -m venv {environment} && . {environment}/bin/activate\n"
        f"  python3 -m pip install ansible-core -r {requirements}\n"
        "A scheduled job keeps its old Ansible until you run the role schedule from that environment. "
        f"For AWX, RHEL and keyops-agent, see {_COLLECTION / 'docs/how-to/upgrade.md'}"
    )
