---
minor_changes:
  - provision, rotate, adopt and audit - a certificate with ``digitalSignature`` for only ``serverAuth``, perhaps with ``clientAuth``, is for TLS also
    if it adds ``dataEncipherment`` or ``nonRepudiation``, as the stock server profiles of Dogtag and FreeIPA do.
    ``certificate_tls_key_exchange=never`` refuses it.
    If an earlier release has refused such a certificate, remove the file that the error names.
  - deliver - a warning names a person's certificate that has none of the requested addresses, for example because Dogtag has put a placeholder there.
