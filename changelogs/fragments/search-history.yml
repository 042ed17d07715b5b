bugfixes:
  - >-
    audit, compromise, private_key_info - a CA with more than 5,000 recorded certificates made the search of its host incomplete, which failed the audit and left
    ``compromise`` unfinished. A CA's records, and the old certificates and CSRs that the collection keeps, no longer use up ``max_results``. A private key in
    such a file is still found.
