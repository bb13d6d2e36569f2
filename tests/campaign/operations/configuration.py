"""Operations on keys, users, tokens and the store as a whole."""

from demo.places import MOUNT
from tests.campaign import facts, invariants
from tests.campaign.advice import KEY
from tests.campaign.operations.table import administrator, operation
from tests.campaign.world import ANY, Violation

SETTINGS = ("user", "token", "ha", "replication", "file")  # the facts that a restore from the history may rewind


@operation("write")
def write(world):
    actor = administrator(world)
    yield actor
    invariants.write(world, actor)


@operation("rotate-keys")
def rotate_keys(world):
    actor, name = administrator(world), f"join{world.number()}"

    def is_idle():
        is_due = actor.path(f"{MOUNT}/priv/corosync.key.due").exists()
        return not is_due and "in progress" not in actor.get("/cluster/config/rotate-keys")["obstacle"]

    if world.is_calm:  # a removal's rotation may have waited for a node that has only just returned
        world.require(6, "the earlier key rotation ends", is_idle, 60)
    actor.post("/cluster/config/tokens", name=name)
    key, ticket = actor.path(KEY).read_bytes(), dict(actor.headers)
    yield actor
    world.task(actor, "/cluster/config/rotate-keys")
    world.revoked_keys.add(key)
    world.revoked_join_tokens.add(name)
    world.revoked_credentials[f"the ticket from before {name}"] = ticket


@operation("revoke-join-token")
def revoke_join_token(world):
    actor, name = administrator(world), f"join{world.number()}"
    actor.post("/cluster/config/tokens", name=name)
    yield actor
    actor.delete(f"/cluster/config/tokens?name={name}")
    world.revoked_join_tokens.add(name)


def add_user_with_token(world, actor):
    user = f"user{world.number()}@pve"
    with world.promising({("user", user): True}):
        actor.post("/access/users", userid=user)
    with world.promising({("token", f"{user}!ci"): True}):
        token = actor.post(f"/access/users/{user}/token/ci")
    return user, {"Authorization": f"PVEAPIToken={token['full-tokenid']}={token['value']}"}


@operation("create-user-and-token")
def create_user_and_token(world):
    actor = administrator(world)
    yield actor
    add_user_with_token(world, actor)


@operation("revoke-token")
def revoke_token(world):
    actor = administrator(world)
    user, headers = add_user_with_token(world, actor)
    yield actor
    with world.promising({("token", f"{user}!ci"): None}):
        actor.delete(f"/access/users/{user}/token/ci")
    world.revoked_credentials[f"the token of {user}"] = headers


@operation("delete-user")
def delete_user(world):
    actor = administrator(world)
    user, headers = add_user_with_token(world, actor)
    yield actor
    with world.promising({("user", user): None, ("token", f"{user}!ci"): None}):
        actor.delete(f"/access/users/{user}")
    world.revoked_credentials[f"the token of {user}"] = headers


def note_revision(world, host):
    """A revision to restore later, with the promises that held at it."""
    revision = invariants.write(world, host)
    return revision, host, {key: set(values) for key, values in world.allowed.items()}


def restore(world, host, path, point):
    revision, _, earlier = point
    for key in world.allowed.keys() | earlier.keys():
        if key[0] in SETTINGS:
            world.allow(key, *earlier.get(key, {None}))
    notes = [key for key in earlier if key[0] == "file" and path in ("/", key[1]) and len(earlier[key]) == 1]
    with world.promising({key: min(earlier[key]) for key in notes if ANY not in earlier[key]}):
        host.run_tool("pvecm", "store", "restore", path, revision)


def restoring(*paths):
    def restore_path(world):
        actor = administrator(world)
        point = note_revision(world, actor)
        add_user_with_token(world, actor)
        invariants.write(world, actor)
        yield actor
        restore(world, actor, world.pick(paths).format(note=f"{facts.NOTE}{point[1]}"), point)

    return restore_path


operation("restore-file")(restoring("{note}"))
operation("restore-directory")(restoring("priv", "nodes"))
operation("restore-everything")(restoring("/"))


def from_export(*command):
    """A new server takes over an export, while the cluster keeps running."""

    def take_over(world):
        source, file = administrator(world), world.site.folder / f"export{world.number()}.db"
        host = world.spare()
        source.run_tool("pvecm", "store", "export", file)
        users = {key for key, values in world.allowed.items() if key[0] == "user" and values == {True}}
        yield host
        try:
            host.run_tool(*command, file, "--force")
        finally:
            file.unlink()
        if world.is_afflicted(host):
            return
        found = world.require(8, "the import is visible", lambda: facts.files_of(host), 30)
        if missing := users - facts.facts_in(world.site, found).keys():
            raise Violation(8, f"{host} lacks {missing} after {' '.join(command)}")

    return take_over


operation("export-and-import")(from_export("pvecm", "store", "import"))
operation("rescue")(from_export("quire", "rescue"))
