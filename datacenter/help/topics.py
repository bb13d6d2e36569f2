"""The section of the manual that describes each page and dialog."""


def section_for(path: str) -> str | None:
    return None
