# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The simulation notices a key that disappears without a reason. Each test deletes keys as a faulty run would."""

from pathlib import Path

import pytest
from simulation import pki
from simulation.checks import destruction, shared_hsm
from simulation.checks.transition import Broken, Transition
from simulation.player.runs import Outcome, Run
from simulation.tokens import Token

RETIREMENT = Run("retire_host", {"keyops_host": "host1"})
ROTATION = Run("rotate")


def observe(simulation, run, change):
    """Return the transition of a run that has done nothing but this change."""
    before = simulation.ledger.observe()
    change()
    return Transition(
        simulation.world, simulation.ledger, run, None, Outcome(), before, simulation.ledger.observe_run()
    )


def assert_reason(step, reason):
    """Assert that the check accepts a removal for this reason, or with None that it rejects it."""
    if reason is None:
        with pytest.raises(Broken, match=destruction.PROMISE):
            list(destruction.check_removals_have_a_reason(step))
    else:
        (case,) = destruction.check_removals_have_a_reason(step)
        assert reason in case


def add_key_file(simulation, name, suffix="", **options):
    item = simulation.world.add_host(name).items[name]
    item.update(options)
    path = Path(item["key"] + suffix)
    pki.write_key(path, pki.generate_key())
    return path


@pytest.mark.parametrize(
    ("name", "suffix", "options", "run", "reason"),
    [
        ("www", "", {}, ROTATION, None),
        ("www", "", {}, RETIREMENT, "retired host"),
        ("www", "", {}, Run("retire_host", {"keyops_host": "host2"}), None),
        ("backup", "", {}, RETIREMENT, None),
        ("backup", "", {}, Run("deliver"), None),
        ("backup", "", {"old_keys": "expendable"}, ROTATION, None),
        ("backup", "", {"destroy_unarchived": True}, RETIREMENT, "operator"),
        ("root", "", {}, RETIREMENT, None),
        ("root", "", {"state": "absent"}, Run("provision"), "operator"),
        ("root", ".0123456789abcdef", {"state": "absent"}, Run("provision"), None),
    ],
)
def test_deleted_key_file_needs_a_reason(simulation, name, suffix, options, run, reason):
    path = add_key_file(simulation, name, suffix, **options)

    assert_reason(observe(simulation, run, path.unlink), reason)


@pytest.mark.parametrize(("name", "reason"), [("www", "is replaced"), ("root", None), ("backup", None)])
def test_successor_is_a_reason_only_for_an_ordinary_signing_key(simulation, name, reason):
    path = add_key_file(simulation, name)

    assert_reason(observe(simulation, ROTATION, lambda: pki.write_key(path, pki.generate_key())), reason)


@pytest.mark.parametrize(
    ("suffix", "is_generated", "reason"), [(".next", True, "never came"), (".next", False, None), ("", True, None)]
)
def test_discarded_key_must_be_generated_by_a_run_and_unused(simulation, suffix, is_generated, reason):
    path = add_key_file(simulation, "root", suffix)
    if is_generated:
        simulation.ledger.observe_run()

    assert_reason(observe(simulation, ROTATION, path.unlink), reason)


@pytest.mark.parametrize("has_archive", [True, False])
def test_deleted_age_identity_must_be_recoverable(simulation, has_archive):
    path = Path(simulation.world.add_host("sops").items["sops"]["key"])
    assert simulation.run(Run("provision")).succeeded
    if not has_archive:
        simulation.world.vault_path.unlink()

    assert_reason(observe(simulation, RETIREMENT, path.unlink), "recoverable" if has_archive else None)


@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize(("name", "reason"), [("hsm-tls", "retired host"), ("hsm-ca", None)])
def test_deleted_token_key_needs_a_reason(simulation, name, reason):
    host = simulation.world.add_host()
    host.add_token()
    host.add_item(name)
    host.token.import_signing_key(name, pki.generate_key())

    assert_reason(observe(simulation, RETIREMENT, lambda: host.token.delete(name)), reason)


@pytest.mark.parametrize("is_on_token", [False, pytest.param(True, marks=pytest.mark.needs("softhsm2"))])
def test_loss_of_the_issuers_key_is_noticed(simulation, is_on_token):
    world = simulation.world
    if is_on_token:
        world.move_ca_to_token()
    step = observe(simulation, RETIREMENT, world.ca_token.replace if is_on_token else world.authority.key_path.unlink)

    with pytest.raises(Broken, match="fleet's CA"):
        list(destruction.check_issuer_keeps_its_key(step))


@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize("label", ["hsm-tls", "hsm-tls.0123456789abcdef"])
def test_loss_of_a_key_that_an_unprovisioned_sharer_declares_is_noticed(simulation, label):
    token = Token(simulation.world.directory / "hsm", "cluster", is_shared=True)
    token.import_signing_key(label, pki.generate_key())
    for is_retired in (True, False):
        host = simulation.world.add_host()
        host.add_token(token)
        host.add_item("hsm-tls")
        host.is_out_of_service = is_retired
    step = observe(simulation, RETIREMENT, lambda: token.delete(label))

    with pytest.raises(Broken, match="host2 has lost"):
        list(shared_hsm.check_declared_label_keeps_its_history(step))
