# SPDX-License-Identifier: GPL-3.0-or-later
"""Check the prerequisites of a stage (tests/lib/harness/prerequisites.py), and record it as left out if one is missing.

    tests/tools/needs STAGE PREREQUISITE... -- COMMAND...   run the command, or leave it out and succeed
    tests/tools/needs STAGE PREREQUISITE...                 exit with 3 if the stage is to be left out

With CI=true or in `make test-all`, a missing prerequisite is a failure.
"""

from __future__ import annotations

import os
import signal
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from harness import prerequisites


def check_stage(stage: str, names: list[str]) -> int:
    """Return 0 if the stage can run, UNAVAILABLE if it is left out, and 1 if it must not be left out."""
    reason = prerequisites.explain_missing(names)
    if reason is None:
        return 0
    if prerequisites.is_everything_required():
        print(f"{stage}: no stage may be left out. {reason}", file=sys.stderr)
        return 1
    print(f"left out: {stage}. {reason}")
    prerequisites.record_left_out("stage", stage, reason)
    return prerequisites.UNAVAILABLE


def main(arguments: list[str]) -> int:
    if "--" not in arguments:
        return check_stage(arguments[0], arguments[1:])

    separator = arguments.index("--")
    command = arguments[separator + 1 :]
    status = check_stage(arguments[0], arguments[1:separator])
    if status == 0:
        # Python ignores these signals, and the command would inherit that.
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
        os.execvp(command[0], command)
    return 0 if status == prerequisites.UNAVAILABLE else status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
