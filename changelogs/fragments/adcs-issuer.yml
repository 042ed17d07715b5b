---
minor_changes:
  - keyops_issuer - the issuer ``adcs`` obtains certificates from Active Directory Certificate Services through its web enrolment, with a
    password or Kerberos. It requires ``requests-ntlm`` or ``requests-gssapi`` on the controller, and was tested only against a stand-in.
  - keyops_issuer - ``examples/freeipa`` has task files that request and revoke certificates at FreeIPA. They were not run.
