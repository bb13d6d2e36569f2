"""The forms that create guests and edit their devices and options, driven by the config schema."""
