"""The alert service: evaluates conditions and delivers notifications."""
