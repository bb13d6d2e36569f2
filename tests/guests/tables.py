"""Test cases as text tables: cells are separated by `|`, and the lines of a config by ` & `."""

from collections import Counter

from cluster.errors import QuireError
from cluster.guests.config import parse
from cluster.guests.keys import Kind


def rows(table):
    return [[cell.strip() for cell in line.split("|")] for line in table.strip().splitlines()]


def config(text, kind=Kind.MACHINE):
    return parse(text.replace(" & ", "\n").encode(), kind)


def outcome(function, *args, **options):
    """The result, or the class of the error."""
    try:
        return function(*args, **options)
    except QuireError as error:
        return type(error)


def facts(root, without=()):
    """Each attribute as `tag.name=value`, each text as `tag=text`, and each empty element as `tag`."""
    found = Counter()
    for element in root.iter():
        if (tag := element.tag.rpartition("}")[2]) not in without:
            found.update(f"{tag}.{name}={value}" for name, value in element.items())
            if text := (element.text or "").strip():
                found[f"{tag}={text}"] += 1
            elif not (element.attrib or len(element)):
                found[tag] += 1
    return found


def words(text):
    """Facts in short: `tag.a=1,.b=2` stands for `tag.a=1 tag.b=2`."""
    split = (word.split(",.") for word in text.split())
    return {each for first, *more in split for each in (first, *(f"{first.partition('.')[0]}.{one}" for one in more))}
