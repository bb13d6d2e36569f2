"""The record of a rolling update with its transitions, and the rules for uploaded releases. Pure."""
