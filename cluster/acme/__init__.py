"""ACME certificates: their settings, and the worker process that talks to the certificate authority."""
