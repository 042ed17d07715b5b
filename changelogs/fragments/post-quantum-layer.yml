---
minor_changes:
  - >-
    The shares of an ML-KEM key need the post-quantum layer. Archiving, changes of agents, recovery requests and approvals fail with
    ``PostQuantumLayerRefused`` otherwise, and ``provision`` and ``rotate`` generate no such key that could not be archived. Upgrade
    ``keyops-agent`` before you archive ML-KEM keys.
  - >-
    share_repair - the option ``recipient_post_quantum_certificate`` (``keyops_recipient_file`` in the playbooks) adds the post-quantum layer to
    the shares that are released to the recipient.
  - >-
    keyops-agent - ``enrol --algorithm post_quantum ml-kem-1024`` chooses the larger parameter set, and unsuitable algorithms are refused before
    any file is written. An agent's ML-KEM key may be in OpenSSL's default form.
  - >-
    The policy rule ``minimum_layer_algorithm`` sets the weakest ML-KEM key that an agent may have. With the profile ``cnsa-2.0``, an agent with
    ML-KEM-768 now causes a warning and an audit finding.
bugfixes:
  - keyops-agent - a post-quantum key that an agent with a card adds later is remembered.
