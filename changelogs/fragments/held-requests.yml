---
minor_changes:
  - >-
    The issuers ``adcs`` and ``tasks`` can wait for a CA's approval. Each CSR is submitted once, later runs fetch the
    result, and a denied request is submitted again only when the operator asks. ``status`` and ``keyops_result`` show
    the requests that wait.
    ``compromise``, ``retire_host`` and ``people`` name those that the CA must deny.
