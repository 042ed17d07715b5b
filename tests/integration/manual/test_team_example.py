# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the commands that production.md and its README give for examples/team, with OpenBao and the trial's hosts.

Two operators and the CI job each have their own clone, home directory and logins. The job installs the collection from
the repository's tarball; the operators use this checkout, which is faster.
"""

from __future__ import annotations

import re
import sys
import tarfile
from collections.abc import Iterator

import pytest
from harness import soak
from manual.page_shell import Shell
from manual.team_example import CHECKOUT, Team, read_commands, start_team
from plays import host_side

pytestmark = pytest.mark.full

_README = "examples/team/README.md"


@pytest.fixture(scope="module")
def team(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Team]:
    with start_team(tmp_path_factory.mktemp("team")) as team:
        yield team


def test_the_tarball_has_the_whole_collection_and_the_example(team: Team) -> None:
    with tarfile.open(team.repository / "vendor/keyops-lifecycle.tar.gz") as archive:
        built = {member.name: member.size for member in archive if member.isfile()}
    for name in ("examples", "meta", "playbooks", "plugins", "roles"):
        files = [path for path in (CHECKOUT / name).rglob("*") if path.is_file() and "__pycache__" not in path.parts]
        assert files
        assert [path for path in files if built.get(str(path.relative_to(CHECKOUT))) != path.stat().st_size] == []


def test_two_operators_and_a_ci_job(team: Team) -> None:
    operator = team.clone("operator", "operator.env")
    officer = team.clone("officer", "operator.env")
    job = team.clone("job", "ci.env")

    operator.run(*read_commands("4. Deploy"))
    assert str(team.hosts / "web1/tls.pem") in (team.hosts / "web1/website.conf").read_text()
    _issue_card(team, officer)
    if soak.FACTOR > 1:  # a quarter of the time, and the scenario fleet also recovers keys from a server
        _lose_and_recover_key(team, operator, officer)
    _revoke_card(team, operator)
    _renew_in_ci(team, job)

    for shell in (operator, officer, job):
        warnings = re.findall(r".*WARNING.*", shell.transcript)
        assert warnings == []
        shell.run('test -z "$(git status --porcelain)"')


def _issue_card(team: Team, operator: Shell) -> None:
    operator.run(f"export CARD_PIN=trial-pin SOFTHSM2_CONF={team.hosts}/softhsm2.conf")
    operator.run(*read_commands("An employee joins", _README))
    team.verify("station/alice-encryption.pem", "-purpose", "smimeencrypt", "-verify_email", "alice@example.com")
    team.verify("station/alice-signing.pem", "-purpose", "smimesign", "-verify_email", "alice@example.com")
    assert not (team.hosts / "station/alice-encryption.key").exists()


def _lose_and_recover_key(team: Team, operator: Shell, officer: Shell) -> None:
    """Request the key in one account, and recover it in the other."""
    request, recover = read_commands("A key is lost", _README)
    request = request.replace("/etc/keyops", f"{team.hosts}/web1")
    lost = team.read_public_key("web1/uploads.key")
    (team.hosts / "web1/uploads.key").unlink()

    assert "can answer on the vault server" in operator.run(request)
    for agent in team.agents[:2]:
        answer = f"keyops-agent answer --dir {agent.folder}"
        (letter_id,) = re.findall(rf"(\w+)  {agent.name} is asked to approve", operator.run(answer))
        operator.run(f"{answer} {letter_id}")
    officer.run(recover)
    assert team.read_public_key("web1/uploads.key") == lost


def _revoke_card(team: Team, operator: Shell) -> None:
    operator.run(*read_commands("An employee leaves", _README))
    assert team.is_revoked("station/alice-encryption.pem")
    assert team.is_revoked("station/alice-signing.pem")
    assert not team.is_revoked("web1/tls.pem")


def _renew_in_ci(team: Team, job: Shell) -> None:
    """Run the job without an installed collection, in a checkout that all users can write to, as on some runners."""
    (commands,) = read_commands("5. Schedule the CI job")
    commands = commands.replace("/etc/keyops", f"{team.hosts}/web1")
    commands = commands.replace("scripts/", f"{sys.executable} {CHECKOUT}/tests/tools/preload.py scripts/")
    old_key = team.read_public_key("web1/tls.key")

    job.run("export ANSIBLE_COLLECTIONS_PATH=~/.ansible/collections\nchmod -R a+w .")
    output = job.run(commands)

    assert "was installed successfully" in output
    assert "2 recoverable" in output
    assert "CRL expires" in output
    assert "ansible-playbook keyops.lifecycle.agents" in output  # without the path of this checkout
    certified_key = host_side.openssl("x509", "-in", team.hosts / "web1/tls.pem", "-noout", "-pubkey")
    assert old_key != certified_key == team.read_public_key("web1/tls.key")
    team.verify("web1/tls.pem", "-purpose", "sslserver", "-verify_hostname", "web1.example.com")
    job.run("test -d .state/keyops-controller/heads\ntest -s keyops-audit/report.html\ntest -s keyops-audit/junit.xml")
