"""The two cluster sizes, and the result for one request."""

import msgspec

SMALL, LARGE = 20, 1020  # guests
# A loop over one node's guests executes a line for each of them. Smaller differences come from timing.
ALLOWED_STEPS = (LARGE - SMALL) * 0.45


class Growth(msgspec.Struct):
    """The steps of a request at both sizes, and the functions in which they grew by more than is allowed."""

    request: str
    small: int
    large: int
    causes: dict[str, int]


def compare(request, small, large):
    causes = {name: steps for name, steps in (large - small).most_common(4) if steps > ALLOWED_STEPS}
    return Growth(request, small.total(), large.total(), causes)
