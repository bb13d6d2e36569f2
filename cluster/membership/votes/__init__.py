"""The QDevice, and expected votes."""
