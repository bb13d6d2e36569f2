"""The Failure Simulator: shows which nodes keep quorum, and where guests go, if nodes or links fail."""
