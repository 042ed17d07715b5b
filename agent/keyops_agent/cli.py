# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The entry point of keyops-agent (docs/for-agents.md). Exit status 0 means that a command did all its work."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyopsError,
)
from keyops_agent import (
    advice,
    dialogue,
    guidance,
    key_commands,
    letter_commands,
    system,
    wording,
)
from keyops_agent.dialogue import print_lines


@contextmanager
def _report_errors() -> Iterator[None]:
    """End the program without a traceback if the agent stops, or an expected error occurs."""
    try:
        yield
    except dialogue.Stopped:
        print_lines("Stopped, as you wish. Nothing was signed or changed, and you can start again at any time.")
        raise click.exceptions.Exit(1) from None
    except (KeyopsError, OSError) as error:
        raise click.ClickException(wording.explain(error)) from None
    except MemoryError:
        raise click.ClickException("This computer ran out of memory. Close other programs, and start again.") from None


class _Commands(click.Group):
    """A command group that disables core dumps, and reports expected errors without a traceback."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Prepare the process, and parse the arguments, after supplying the command if the agent has typed none."""
        system.prepare_process()
        dialogue.escape_unprintable_output()
        with _report_errors(), advice.collect():
            if not ctx.resilient_parsing:  # it is set during a shell's completion
                args = guidance.complete_arguments(ctx, args, self.commands)
        return super().parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> object:
        """Run the chosen command, and report expected errors without a traceback."""
        with _report_errors(), advice.collect():
            return super().invoke(ctx)


@click.group(
    cls=_Commands,
    commands=[
        letter_commands.answer,
        letter_commands.show_letter,
        key_commands.enrol,
        key_commands.renew,
        key_commands.passphrase,
        key_commands.check,
    ],
)
@click.version_option(package_name="keyops-agent")
def main() -> None:
    """Act as a recovery agent of a keyops.lifecycle archive.

    A letter in place of COMMAND is answered. Without arguments, a menu is shown.
    """
