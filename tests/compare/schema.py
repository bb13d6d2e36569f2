"""The methods and parameters of the Proxmox VE node under comparison, as that node describes them."""

import json
import re
import shlex

# Prints the API tree, and the property strings that have a name.
DUMP = r"""
use PVE::API2; use JSON;
my $tree = PVE::RESTHandler::api_dump('PVE::API2');
my %formats;
sub plain {
    my ($value) = @_;
    return [map { plain($_) } @$value] if ref $value eq 'ARRAY';
    return ref $value ? "$value" : $value if ref $value ne 'HASH';
    my $name = $value->{format};
    if ($name && !ref $name && !$formats{$name} && ref(my $format = PVE::JSONSchema::get_format($name)) eq 'HASH') {
        $formats{$name} = plain($format);
    }
    return {map { $_ => plain($value->{$_}) } grep { !/description$|^returns$/ || ref $value->{$_} } keys %$value};
}
print JSON->new->ascii->encode([plain($tree), \%formats]);
"""


def read(node, skip):
    """The parameters of each "METHOD /path", as a list of alternatives, and the named formats."""
    tree, formats = json.loads(node.shell.output(f"perl -e {shlex.quote(DUMP)}"))
    return {name: each for name, each in sorted(_methods(tree)) if not re.search(skip, name)}, formats


def _methods(tree):
    for entry in tree:
        for method, info in entry.get("info", {}).items():
            path = re.sub(r"{(\w+):[^}]*}", r"{\1}", entry["path"])
            yield f"{method} {path}", _alternatives(info.get("parameters", {}))
        yield from _methods(entry.get("children", ()))


def _alternatives(schema):
    found = [schema.get("properties") or {}]
    for part in schema.get("allOf", ()):
        found = [one | other for one in found for other in _alternatives(part)]
    if "oneOf" in schema:
        found = [
            one | other | {schema["type-property"]: {"enum": [part["instance-type"]]}}
            for one in found
            for part in schema["oneOf"]
            for other in _alternatives(part)
        ]
    return [dict(sorted(each.items())) for each in found]
