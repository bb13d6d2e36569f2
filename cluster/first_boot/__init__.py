"""The first boot of a node that was installed from the image, and the answer files that lead to it."""
