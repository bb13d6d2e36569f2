"""Editing realm sync jobs. tests/node/access/test_sync_scheduler.py runs them."""

JOBS = "/cluster/jobs/realm-sync"
NEW = {"realm": "office", "schedule": "2100-01-01", "scope": "both"}


async def add_realms(site):
    for realm in ("office", "branch"):
        await site.api(
            "POST", "/access/domains", realm=realm, type="ldap", server1="127.0.0.1", base_dn="dc=test", user_attr="uid"
        )


async def test_a_job_is_stored_beside_the_backup_jobs(site):
    await add_realms(site)
    await site.api("POST", "/cluster/backup", id="nightly", schedule="daily", all=1, enabled=0)
    backups = site.text("jobs.cfg")
    await site.api("POST", f"{JOBS}/people", **NEW, comment="from: LDAP", **{"enable-new": 0})
    assert site.text("jobs.cfg") == (
        f"{backups}\nrealm-sync: people\n\tcomment from%3A LDAP\n\trealm office\n\tschedule 2100-01-01\n\tscope both\n"
        "\tenable-new 0\n"
    )
    assert (await site.api("GET", JOBS))[0]["next-run"] > 4e9
    await site.api("PUT", f"{JOBS}/people", enabled=0, delete="comment,enable-new")
    assert await site.api("GET", JOBS) == [{**NEW, "id": "people", "type": "realm-sync", "enabled": 0}]
    for method, path, values, error in (
        ("POST", f"{JOBS}/nightly", NEW, "already exists"),
        ("POST", "/cluster/backup", {"id": "people", "schedule": "daily", "all": 1}, "already exists"),
        ("POST", f"{JOBS}/other", NEW | {"realm": "pve"}, "must be an LDAP"),
        ("PUT", f"{JOBS}/people", {"schedule": "now and then"}, "schedule"),
        ("PUT", f"{JOBS}/people", {"delete": "scope"}, "accepts only"),
        ("PUT", f"{JOBS}/people", {"realm": "branch"}, "not a parameter"),
        ("DELETE", f"{JOBS}/nightly", {}, "No such job 'nightly'"),
        ("GET", f"{JOBS}/nightly", {}, "No such job 'nightly'"),
    ):
        assert error in await site.failure(method, path, **values)
    await site.api("DELETE", f"{JOBS}/people")
    assert site.text("jobs.cfg") == backups


async def test_a_job_requires_the_right_to_sync_its_own_realm(site):
    await add_realms(site)
    await site.api("POST", f"{JOBS}/others", **NEW | {"realm": "branch"})
    await site.grant("joe@pve", {"/access/realm/office": "PVEUserAdmin", "/access/groups": "PVEUserAdmin"})
    for method, name, values, status in (
        ("POST", "own", NEW, 200),
        ("PUT", "own", {"scope": "users"}, 200),
        ("POST", "more", NEW | {"realm": "branch"}, 403),
        ("PUT", "others", {"scope": "users"}, 403),
        ("PUT", "missing", {"scope": "users"}, 403),
        ("DELETE", "own", {}, 403),
    ):
        assert (await site.call("joe@pve", method, f"{JOBS}/{name}", values)).status_code == status
