# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build keyops-agent.exe and its checksum from the installed wheel, on Windows or under Wine.

python tests/tools/build_exe.py DIRECTORY
"""

from __future__ import annotations

import ast
import hashlib
import sys
import tempfile
from pathlib import Path

import PyInstaller.__main__

import keyops_agent

PACKAGE = Path(keyops_agent.__file__).parent
BUNDLED = PACKAGE / "_bundled"
PLUGINS = "ansible_collections.keyops.lifecycle.plugins"


def read_strings(path: Path) -> set[str]:
    """Return the string literals of a Python file."""
    tree = ast.parse(path.read_bytes())
    constants = [node.value for node in ast.walk(tree) if isinstance(node, ast.Constant)]
    return {value for value in constants if isinstance(value, str)}


def list_task_modules() -> list[str]:
    """Return both sides of each task that the agent names. It imports them by name, which PyInstaller cannot follow."""
    names: set[str] = set()
    for path in PACKAGE.glob("*.py"):
        names |= read_strings(path)

    modules = []
    for side in ("module_utils", "plugin_utils"):
        package = f"{PLUGINS}.{side}._tasks"
        files = BUNDLED.joinpath(*package.split(".")).glob("*.py")
        modules += [f"{package}.{path.stem}" for path in files if path.stem in names]
    return modules


def build_program(destination: Path, scratch: Path) -> Path:
    """Build the single file, and return its path."""
    # PyInstaller searches the script's directory, where the agent's modules would shadow others.
    script = scratch / "start.py"
    script.write_bytes((PACKAGE / "__main__.py").read_bytes())
    PyInstaller.__main__.run(
        [
            "--onefile",
            "--noupx",  # virus scanners distrust packed programs
            "--name=keyops-agent",
            "--log-level=WARN",
            f"--distpath={destination}",
            f"--workpath={scratch}",
            f"--specpath={scratch}",
            f"--paths={BUNDLED}",
            "--recursive-copy-metadata=keyops-agent",  # the version, and the libraries' licences
            "--collect-submodules=cryptography.hazmat.primitives.asymmetric",  # imported by name
            "--collect-submodules=pkcs11",  # imported by its compiled module
            *(f"--hidden-import={name}" for name in list_task_modules()),
            "--exclude-module=setuptools",
            "--exclude-module=tkinter",
            str(script),
        ]
    )
    return destination / "keyops-agent.exe"


def write_checksum(program: Path) -> None:
    """Write the program's SHA-256 in the format of ``sha256sum``."""
    digest = hashlib.sha256(program.read_bytes()).hexdigest()
    program.with_name(f"{program.name}.sha256").write_bytes(f"{digest}  {program.name}\n".encode())


def main(destination: Path) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        program = build_program(destination, Path(scratch))
    write_checksum(program)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
