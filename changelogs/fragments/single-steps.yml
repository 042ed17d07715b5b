---
breaking_changes:
  - >-
    The agents' single steps are removed. Agents answer letters with the command ``keyops-agent``, and the officer runs the playbook ``agents``.
    There is now one way to do each job, and no agent needs Ansible or a copy of a SQLite vault, in which destroyed keys survive. Agents keep their keys and
    directories, and ``agents`` finishes a change that the single steps have begun. Before you continue, import each copy of the vault that an agent has
    signed in with the playbook ``merge``. Then delete all copies.
  - >-
    The playbook ``enrol`` and the role ``agent`` are removed. Run ``keyops-agent enrol NAME``. Its options replace ``keyops_agent``, ``keyops_agent_dir``
    (``--dir``), ``keyops_agent_encryption_key``, ``keyops_agent_signing_key``, ``keyops_agent_wrapping_key`` and ``keyops_agent_post_quantum_key``
    (``--key``), ``keyops_agent_encryption_algorithm``, ``keyops_agent_signing_algorithm``, ``keyops_agent_wrapping_algorithm`` and
    ``keyops_agent_post_quantum_algorithm`` (``--algorithm``), ``keyops_agent_days`` (``--days``) and ``keyops_agent_accept_findings``
    (``--accept-finding``). The command prompts in place of
    ``keyops_agent_passphrase`` and ``keyops_agent_pin``. The role's ``keyops_agent_certified`` and ``keyops_agent_on_card`` have no replacement.
  - >-
    The playbooks ``approve`` and ``approve_decision`` are removed. The agent runs ``keyops-agent answer`` on the letter that ``request`` or ``agents`` writes.
    The letter replaces ``keyops_expected_owner`` and ``keyops_request_file``, and ``--allow-file`` replaces ``keyops_agent_allow_file``. In place of
    ``keyops_approve_without_asking``, a test uses the role ``testing``, or pipes the code and the passphrase to ``keyops-agent answer``.
  - >-
    The playbook ``lift`` is removed, with ``keyops_key_id``, ``keyops_freeze_id`` and ``keyops_lift_without_asking``. Run ``agents`` with ``keyops_unfreeze``
    and ``keyops_reason``.
  - >-
    The playbook ``prove`` is removed. ``agents`` asks for proofs when they are due, and at once if you set ``keyops_proof_sample``.
  - >-
    The playbooks ``hand_over``, ``replace_agent``, ``reshare``, ``take_over`` and ``complete_handover`` are removed. Edit the group in
    ``keyops_recovery_groups``, and repeat ``agents`` until it succeeds. The group's ``name``, ``agents``, ``threshold``, ``lost``, ``successors``,
    ``recipient`` and ``prover`` replace ``keyops_group``, ``keyops_new_agents``, ``keyops_successor_file``, ``keyops_new_threshold``, ``keyops_lost_agent``,
    ``keyops_predecessor``, ``keyops_recipient``, ``keyops_recipient_file`` and ``keyops_prover``. ``keyops_hand_over_without_asking`` has no replacement.
  - >-
    The playbook ``protect`` is removed. ``agents`` adds the post-quantum layer as soon as the inventory has the agents' post-quantum certificates.
  - >-
    No ``*.request`` file is written or read. The vault backend ``request_file`` is removed, and so are the option ``agent_files`` and the return values
    ``agent_files`` and ``former_agent_files`` of ``recovery_request``. Send the letters that ``request`` writes, or set the module's option ``letters``.
    For a pending request, run ``request`` again to get its letters. With a vault server, ``agents`` writes letter files if you set
    ``keyops_letters_dir``; that playbook needs the duty ``migrator``. A recovery still reads the ``*.approval`` files in ``keyops_agent_files``.
  - >-
    The internal modules ``agent_post_quantum_key``, ``agent_proof``, ``decision_approval``, ``freeze_lift``, ``handover_completion``, ``share_handover``,
    ``share_protection``, ``share_repair`` and ``share_takeover``, and the internal filter ``agent_keys``, are removed with the playbooks that used them, as is
    the term ``agent`` of the lookup ``vault``. Use ``keyops-agent`` and the playbook ``agents``.
