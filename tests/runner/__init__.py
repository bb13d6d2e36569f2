"""The pytest plugins of `script/test`: tiers and shards, the recorded cost of each file, and the progress display."""
