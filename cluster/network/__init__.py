"""Host and guest networks: their models, files and validation. Pure."""
