# SPDX-License-Identifier: GPL-3.0-or-later

"""Plant small faults in the code that guards keys, and list those that no unit test notices (``make mutations``).

mutmut and cosmic-ray do not fit. cosmic-ray rewrites the checkout's files, and starts one fixed test command for each
fault. mutmut runs a copy of the tree, and derives a module's name from its path, but the tests import
``ansible_collections.keyops.lifecycle`` through a symbolic link.

Here, pytest collects once, and forks for each fault. The fork replaces a function's code in memory. So only the bodies
of functions are changed, and a test that starts another Python does not see the fault.
"""
