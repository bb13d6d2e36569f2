"""Example corosync.conf files, and edits to them."""

GOLDEN = """\
logging {
  debug: off
  to_syslog: yes
}

nodelist {
  node {
    name: node1
    nodeid: 1
    quorum_votes: 1
    ring0_addr: 192.0.2.11
  }
}

quorum {
  provider: corosync_votequorum
}

totem {
  cluster_name: demo
  config_version: 1
  interface {
    linknumber: 0
  }
  ip_version: ipv4-6
  link_mode: passive
  secauth: on
  token_coefficient: 125
  version: 2
}

"""
EDITS = {
    "a comment behind a brace": ("quorum {", "quorum { # note"),
    "a comment behind a closing brace": ("}\n\nquorum", "} # note\n\nquorum"),
    "a comment behind a node id": ("nodeid: 1", "nodeid: 1  # first"),
    "a comment behind a value": ("secauth: on", "secauth: on  # note"),
    "a section on one line": ("  interface {\n    linknumber: 0\n  }\n", "  interface { linknumber: 0 }\n"),
    "a missing brace": ("}\n\nquorum", "\nquorum"),
    "a brace in a value": ("secauth: on", "secauth: on\n  x: a{b"),
    "a word alone": ("secauth: on", "secauth: on\n  word"),
    "a name of two words": ("secauth: on", "secauth: on\n  two words: 1"),
    "a form feed": ("secauth: on", "secauth: on\n\x0c"),
    "a no-break space before a key": ("  secauth: on", "\u00a0 secauth: on"),
    "a zero-width space in a key": ("secauth", "sec\u200bauth"),
    "a long line": ("secauth: on", "secauth: on\n#" + "x" * 510),
    "the longest line": ("secauth: on", "secauth: on\n#" + "x" * 509),
    "no blank behind a colon": ("secauth: on", "secauth:on"),
    "a blank before a colon": ("secauth: on", "secauth : on"),
    "blanks in a value": ("secauth: on", "secauth: on\n  x: a  b"),
    "line ends of Windows": ("\n", "\r\n"),
    "line ends of old Macs": ("\n", "\r"),
}
