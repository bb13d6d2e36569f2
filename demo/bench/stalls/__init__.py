"""Sends the largest allowed input to every API parameter of a simulated node, and finds internal errors and stalls."""
