"""Judges the response of `GET /nodes/NODE/checks`. Host checks have no severity above `warning`."""

DEPENDS_ON_THE_TEST_MACHINE = {"kvm"}


def assert_only_warnings(checks, expected):
    """`expected` has a part of the sentence for each code."""
    warnings = [each for each in checks if each["severity"] not in ("ok", "info")]
    found = [
        f"unexpected {each['code']}: {each['sentence']}"
        for each in warnings
        if each["code"] not in DEPENDS_ON_THE_TEST_MACHINE
        and not (each["code"] in expected and expected[each["code"]] in each["sentence"])
    ]
    found += [f"missing {code}" for code in expected if all(each["code"] != code for each in warnings)]
    assert not found, "\n".join(found)
