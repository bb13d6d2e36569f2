"""Copies of single disk images, which need not belong to an existing guest."""
