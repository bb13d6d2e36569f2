"""The reasons for which Quire may refuse an action, each with a check against Ceph's own facts.

A refusal that matches none of them is false, because the actions ask only for things that exist."""

import re

REASONS = {}


def reason(pattern):
    def register(is_true):
        REASONS[re.compile(pattern)] = is_true
        return is_true

    return register


def falsehood(text, facts, intent):
    """The part of a refusal that is wrong. Empty if all of it is true."""
    rest = text
    for pattern, is_true in REASONS.items():
        for found in pattern.finditer(text):
            if not is_true(facts, intent, *found.groups()):
                return found[0]
            rest = rest.replace(found[0], "")
    return rest if re.search("[a-z]{3} [a-z]+ [a-z]", rest) or rest == text else ""


def _is_placed(facts, rule, intent, count):
    places = facts.places(rule, intent.osds)
    return count == places or (count < places and facts.is_irregular(rule))


def _ids(names):
    return set(map(int, re.findall(r"osd\.(\d+)", names)))


@reason(r"Other OSDs are down: (.+?)\. Start or replace them first\.")
def others_down(facts, intent, names):
    return _ids(names) <= {each.id for each in facts.osds if not each.is_up}.difference(intent.osds)


@reason(r"Not all placement groups are active and clean\. Wait until Ceph has recovered\.")
def not_clean(facts, _intent):
    """Waiting does not help if the pool has too few OSDs."""
    is_active = all("active" in each for each in facts.pg_states)
    return not facts.is_clean and (facts.places(facts.rule) >= facts.size or not is_active)


@reason(r"Pool \S+ would block I/O without (.+?), because it needs (\d) of its (\d) copies\.")
def would_block(facts, intent, names, min_size, size):
    is_quoted = _ids(names) <= set(intent.osds) and (int(min_size), int(size)) == (facts.min_size, facts.size)
    return is_quoted and facts.copies(intent.osds) < facts.min_size


@reason(
    r"Pool \S+ could place only (\d) copies with the CRUSH rule (\S+), and needs a minimum of (\d) for I/O\. Add[^.]+\."
)
def cannot_place(facts, intent, count, rule, min_size):
    is_quoted = (rule, int(min_size)) == (intent.rule or facts.rule, intent.min_size or facts.min_size)
    return is_quoted and int(count) < int(min_size) and _is_placed(facts, rule, intent, int(count))


@reason(
    r"Pool \S+ would stop all I/O, because it needs (\d) copies, and only (\d) would be available at once\. Wait[^.]+\."
)
def too_few_now(facts, intent, min_size, count):
    holders = [each for each in facts.osds if each.is_in and each.weight]
    may_lack_primary = intent.rule and int(count) == 0 and not all(each.is_up for each in holders)
    return int(count) < int(min_size) and (int(count) == facts.copies() or may_lack_primary)


@reason(
    r"Pool (\S+) needs (?:OSDs on |OSDs in )?(\d) [^,]+, and only (\d) would remain\.(?: Add a node or disks first\.)?"
)
def too_few_left(facts, intent, pool, size, count):
    rule = facts.rule if pool == "ceph" else "replicated_rule"
    return int(count) < int(size) and _is_placed(facts, rule, intent, int(count))


@reason(r"Pool \S+ would have no redundancy without osd\.(\d+)\. Mark[^.]+\. If[^.]+\.")
def last_copy(facts, intent, osd):
    return intent.osds == (int(osd),) and facts.copies(intent.osds) <= 1


@reason(r"Some data is unavailable, and osd\.\d+ may have its only current copy\. Start[^.]+\.")
def unavailable(facts, _intent):
    return any("active" not in each or "stale" in each for each in facts.pg_states)


@reason(r"Ceph would lose its quorum without mon\.(\w+)\. (?:First start.+?: .+?\.(?!\w)|Create monitors[^.]+\.)")
def no_quorum(facts, intent, name):
    others = [is_up for each, is_up in facts.monitors.items() if each != name]
    return name == intent.monitor and 2 * sum(others) <= len(facts.monitors)


@reason(r"Fewer than three monitors would remain, so Ceph would stop if one of them fails\. Add a node\.")
def few_monitors(facts, intent):
    return len(facts.monitors.keys() - {intent.monitor}) < 3


@reason(r"Ceph has not confirmed that .+? can stop: Ceph refused 'osd ok-to-stop'.*")
def not_ok_to_stop(facts, intent):
    return (
        facts.copies(intent.osds) < facts.min_size
        or any("active" not in each for each in facts.pg_states)
        or facts.places("replicated_rule", intent.osds) < 2
    )


@reason(r"Some data would be only on OSDs that are down\. Start osd\.(\d+) first\.")
def only_on_stopped(facts, _intent, osd):
    down = [each for each in facts.osds if not each.is_up and (each.is_in or each.id == int(osd))]
    return any(each.id == int(osd) for each in down) and len(down) >= min(facts.size, facts.places(facts.rule) + 1)
