# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build a checkout that has a release's tests and the working tree's product.

Ansible and the command keyops-agent run only the working tree's code. The release's test helpers import private code to
prepare and inspect a scene. Private names may change, so those imports get the release's own code.
"""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[3]
GIT = ("git", "-c", f"safe.directory={CHECKOUT}", "-C", str(CHECKOUT))

#: Some tests run the plays in docs/, examples/ and README.md. Only helpers import agent/.
_FROM_RELEASE = ("agent", "demo", "docs", "examples", "molecule", "tests")
#: These install and start the product, so they must match it.
_TOOLS = ("tests/environments", "tests/fleet", "tests/tools")
#: What the checkout uses from the working tree's .build/.
_SHARED = ("cache/uv", "fleet/tree", "uv", "venv-agent", "venv-conda")
#: The helpers that read playbooks or plugins as files, below their constant COLLECTION.
_SCENE_HELPERS = ("tests/lib/simulation/player/templating.py", "tests/lib/plays/story.py")


def write_files(commit: str, tree: Path) -> None:
    """Replace a directory with the files of the checkout."""
    subprocess.run([CHECKOUT / "tests/tools/copy-tree", tree], check=True)
    for name in _FROM_RELEASE:
        shutil.rmtree(tree / name)
    _extract(commit, (*_FROM_RELEASE, "README.md"), tree)
    for name in _TOOLS:
        shutil.rmtree(tree / name)
        shutil.copytree(CHECKOUT / name, tree / name)
    subprocess.run(["git", "init", "--quiet", tree], check=True)  # Molecule skips what an outer repository ignores
    subprocess.run(["make", "--silent", "-C", tree, "collection"], check=True)

    # Python runs a namespace's __init__.py, but Ansible's loader and the modules that it packs never do.
    for_helpers = tree / ".build/for-helpers"
    _extract(commit, ("galaxy.yml", "meta", "playbooks", "plugins", "roles"), for_helpers / "lifecycle")
    (for_helpers / "lifecycle/tests").symlink_to(tree / "tests")  # some tests import others
    _redirect_helpers(tree, for_helpers / "lifecycle")
    namespace = tree / ".build/collections/ansible_collections/keyops"
    (namespace / "__init__.py").write_text(f"__path__ = [{str(for_helpers)!r}]\n")

    agent_command = tree / "tests/tools/keyops-agent"
    agent_command.unlink()
    agent_command.symlink_to(CHECKOUT / "tests/tools/keyops-agent")


def _redirect_helpers(tree: Path, release: Path) -> None:
    """Let the helpers that prepare a scene in their own process read the release's files, which match its code."""
    for name in _SCENE_HELPERS:
        path = tree / name
        text = path.read_text()
        path.write_text(re.sub(r"(?m)^(_?COLLECTION) = .*$", lambda line: f"{line[1]} = Path({str(release)!r})", text))


def apply_patch(tree: Path, patch: Path) -> None:
    """Apply a patch to the release's files. It needs no lines of context, because those files never change."""
    subprocess.run(["git", "-C", tree, "apply", "--unidiff-zero", "--allow-empty", patch], check=True)


def install_environment(tree: Path) -> None:
    """Give the checkout its own virtual environment, in which the release's helpers are importable."""
    for name in _SHARED:
        target = CHECKOUT / ".build" / name
        if target.exists():
            link = tree / ".build" / name
            link.parent.mkdir(exist_ok=True)
            link.symlink_to(target)
    subprocess.run(["make", "--silent", "-C", tree, "setup"], check=True)


def stop_hosts(tree: Path) -> None:
    """Stop the SSH hosts that a failed or interrupted run has left."""
    if any(tree.glob(".build/fleet*/hosts")):
        subprocess.run([tree / "tests/fleet/down", "--all"], check=True)


def _extract(commit: str, paths: tuple[str, ...], directory: Path) -> None:
    archive = subprocess.check_output([*GIT, "-c", "tar.umask=022", "archive", commit, *paths])
    directory.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "--extract", "--directory", directory], input=archive, check=True)
