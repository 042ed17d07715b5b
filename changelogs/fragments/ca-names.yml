---
minor_changes:
  - keyops_keys, csr - in the ``names`` or ``subject`` of a CA, ``{key_id}`` becomes the first 16 digits of the key's ID,
    so that each key of the CA has its own name. Java and rustls need that to use a ``crl_file`` after the CA has got a new
    key, and a run warns when that file gets a second key's CRL under one name. In other names, the text stays as it is.
  - key_certificate, signed_certificates - warn if Java or GnuTLS rejects a new certificate, because it takes the common
    name, such as a user's, for a host name that the CA's name constraints forbid.
bugfixes:
  - signed_certificates - a CA with name constraints no longer refuses a permitted IP address because it is also the
    common name. It issues the certificate without that common name, which OpenSSL and GnuTLS would reject.
