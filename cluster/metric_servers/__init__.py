"""External metric servers: their configuration and their line formats. Pure."""
