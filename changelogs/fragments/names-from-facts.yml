---
minor_changes:
  - keyops_keys - names may use Ansible's facts. ``provision`` and ``rotate`` gather them for such hosts, and the other playbooks work without them.
  - provision - the summary names an item that has ``subject`` and an issuer, but gets no certificate because it has no ``request``.
  - key_certificate - warn of a new certificate that has a host name only in its common name, and no extended key usage.
