# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Follow docs/tutorial.md as a reader would, and check what it promises."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

from manual.page_shell import Shell

CHECKOUT = Path(__file__).resolve().parents[3]


def read_sections(page: str) -> dict[str, str]:
    """Return the text below each heading of the first two levels."""
    dummy, *parts = re.split(r"(?m)^##? (.+)\n", (CHECKOUT / page).read_text())
    return dict(zip(parts[::2], parts[1::2]))


def read_blocks(page: str, section: str, language: str) -> list[str]:
    """Return the code blocks of one language in a section."""
    return re.findall(rf"```{language}\n(.*?)```", read_sections(page)[section], re.DOTALL)


def create_clone(clone: Path) -> None:
    """Create a Git repository with the files of the checkout, committed or not."""
    listing = ["git", "-c", f"safe.directory={CHECKOUT}", "ls-files", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=CHECKOUT, text=True).splitlines():
        if (CHECKOUT / name).is_file():
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(CHECKOUT / name, clone / name)
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
    for command in (["init", "--initial-branch=main"], ["add", "."], ["commit", "--message=Test"]):
        subprocess.run([*git, *command], cwd=clone, check=True, stdout=subprocess.DEVNULL)


def read_steps() -> list[str]:
    """Return the text of each numbered step."""
    return [text for title, text in read_sections("docs/tutorial.md").items() if title[0].isdigit()]


def follow(shell: Shell, steps: list[str]) -> None:
    """Run the commands of all steps, and check their output."""
    installed, enrolled, dummy, provisioned, status, dummy, recovered, audited = map(shell.follow, steps)
    assert "was installed successfully" in installed, installed
    assert enrolled.count("Send to the officer") == 3, enrolled
    assert "mail1/mail.pem: OK" in provisioned and "mail1/tls.pem: OK" in provisioned, provisioned
    assert "1 recoverable (1 of them at risk), 0 not recoverable" in status, status
    assert "Meet me at noon." in recovered, recovered
    assert "KL003" in audited and "KL009" in audited, audited
    assert re.search("Note: .* were not checked: .*badkeys", audited), audited
    shell.run("grep -qF tls.key.bak ~/keyops-tutorial/keyops-audit/report.html")
