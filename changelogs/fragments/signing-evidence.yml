---
minor_changes:
  - An alarm about an archived key that may sign appears in ``status``, in ``request`` and ``approve``, and in the agents' letters.
breaking_changes:
  - >-
    key_archive, key_import - a key that is refused for an explicit signing usage enters the signing register, and can never be archived afterwards.
    Generate a separate key for encryption, and keep the old one until its data is decrypted.
