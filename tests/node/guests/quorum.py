"""A stand-in for `StoreQuorum`, for tests whose store is a plain tree."""


class Quorum:
    def __init__(self):
        self.present, self.overridden, self.notice, self.operations = True, False, "", []
        self.trouble = ""

    def failure(self):
        return self.trouble

    def is_present(self):
        return self.present

    async def confirm(self):
        return self.present

    def is_overridden(self):
        return self.overridden

    others_are_off = is_overridden

    def has_failed_alone(self):
        return False

    def exclusion(self):
        return self.notice

    def uncommitted(self):
        return self.operations
