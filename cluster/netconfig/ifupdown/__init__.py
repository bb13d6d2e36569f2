"""ifupdown and ifupdown2, which are configured in /etc/network/interfaces."""
