"""The host's shutdown, and the mounts that guests need between boot and shutdown."""
