bugfixes:
  - >-
    people, key_import - a CSV cell of more than 128 KiB, such as a photo in an unused column, caused the whole list to be refused as invalid CSV.
    The list is now read.
