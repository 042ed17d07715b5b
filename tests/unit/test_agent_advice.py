# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""keyops-agent prints the messages of the collection's code, without the instructions for an operator."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.remedies import Remedy
from keyops_agent import advice


def test_each_message_is_printed_once_even_after_an_error(capsys):
    own = Message("attribute-not-kept", "a file lost its ACL")
    for_operator = Message("unreadable-policy", "it is missing", Remedy("Run the playbook agents"))

    with pytest.raises(OSError, match="full"), advice.collect():
        messages.report(own, own, for_operator)
        raise OSError("the disk is full")

    assert " ".join(capsys.readouterr().out.split()) == (
        "Warning: a file lost its ACL. Remedy: if a program needs that, set it again with setfattr or setfacl "
        "Warning: it is missing. Tell the officer"
    )
