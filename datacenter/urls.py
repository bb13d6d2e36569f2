"""Every address of the site. Pages and fragments here; the API's own are in `datacenter/api/urls.py`."""

from __future__ import annotations

from django.urls import include, path

from datacenter.account import views as account
from datacenter.acme import tables as acme
from datacenter.alerts import tables as alerts
from datacenter.api import browser as api
from datacenter.api.permission import AUDIT, ROOT
from datacenter.availability import views as availability
from datacenter.configs import journal
from datacenter.configs import views as configs
from datacenter.consoles import views as consoles
from datacenter.events import views as events
from datacenter.firewall import views as firewall
from datacenter.language.views import choose as choose_language
from datacenter.live.views import upgrade_required
from datacenter.log import views as log
from datacenter.mappings import tables as mappings
from datacenter.membership import (
    acceptance,
    add_node,
    checks,
    expected,
    join_tokens,
    key_rotation,
    link_dialog,
    link_history,
    removal,
    renaming,
    witness,
)
from datacenter.membership import views as membership
from datacenter.metrics.views import metrics
from datacenter.permissions import views as permissions
from datacenter.replication import tables as replication
from datacenter.session import openid
from datacenter.session import views as session
from datacenter.session.page import moved_to
from datacenter.snapshots import views as snapshots
from datacenter.tasks import results as task_results
from datacenter.tasks import views as tasks
from datacenter.updates import views as updates
from datacenter.what_if import views as ahead

urlpatterns = [
    path("api2/", include("datacenter.api.urls")),  # first, because Django tries the patterns in order
    path("", consoles.home, name="home"),
    path("live", upgrade_required),
    path("datacenter/what-if", ahead.what_if_page, name="what-if"),
    path("", include("datacenter.summary.urls")),
    path("datacenter/cluster", membership.cluster_page, name="cluster"),
    path("datacenter/cluster/create", membership.create, name="create"),
    path("datacenter/cluster/join-information", membership.join_info, name="join-information"),
    path("datacenter/cluster/join", membership.join, name="join"),
    path("datacenter/cluster/join/decode", membership.decode, name="decode"),
    path("datacenter/cluster/create/check", checks.check_create, name="check-create"),
    path("datacenter/cluster/join/check", checks.check_join, name="check-join"),
    path("datacenter/cluster/compare", checks.compare, name="compare-nodes"),
    path("datacenter/cluster/leftovers/remove", checks.remove_leftovers, name="remove-leftovers"),
    path("datacenter/cluster/tokens", join_tokens.tokens, name="join-tokens"),
    path("datacenter/cluster/tokens/revoke", join_tokens.revoke, name="revoke-join-token"),
    path("datacenter/cluster/add-node", add_node.add_node, name="add-node"),
    path("datacenter/cluster/nodes/<str:name>/reinstall", add_node.add_node, name="reinstall-node"),
    path("datacenter/cluster/nodes/<str:name>/arrival", add_node.arrival, name="node-arrival"),
    path("datacenter/cluster/leave", removal.leave, name="leave"),
    path("datacenter/cluster/undo-join", removal.undo_join, name="undo-join"),
    path("datacenter/cluster/nodes/<str:name>/remove", removal.remove, name="remove-node"),
    path("datacenter/cluster/nodes/<str:name>/evacuation", removal.evacuation, name="evacuation-plan"),
    path("datacenter/cluster/gone/<str:name>/undo", removal.undo, name="undo-removal"),
    path("datacenter/cluster/nodes/<str:name>/rename", renaming.rename, name="rename-node"),
    path("datacenter/cluster/rename", renaming.rename, name="rename-cluster"),
    path("datacenter/cluster/keys", key_rotation.rotate, name="rotate-keys"),
    path("datacenter/cluster/acceptance-test", acceptance.results, name="acceptance-test"),
    path("datacenter/cluster/acceptance-test/start", acceptance.start, name="start-acceptance-test"),
    path("datacenter/cluster/acceptance-test/report", acceptance.report, name="acceptance-report"),
    path("datacenter/cluster/links/history", link_history.link_history, name="link-history"),
    path("datacenter/cluster/links", link_dialog.change, name="change-links"),
    path("datacenter/cluster/links/repair", link_dialog.repair, name="repair-links"),
    path("datacenter/cluster/links/trial", link_dialog.confirm, name="confirm-links"),
    path("datacenter/cluster/expected", expected.expected, name="expected"),
    path("datacenter/cluster/witness", witness.set_up, name="set-up-witness"),
    path("datacenter/cluster/witness/remove", witness.remove, name="remove-witness"),
    path("datacenter/config", configs.config_page, name="config"),
    path("datacenter/config/shown", configs.shown, name="config-shown"),
    path("datacenter/config/edit", configs.edit, name="config-edit"),
    path("datacenter/config/review", configs.review, name="config-review"),
    path("datacenter/config/save", configs.save, name="config-save"),
    path("datacenter/config/change", configs.change, name="config-change"),
    path("datacenter/config/conflicts/<str:conflict_id>", journal.conflict, name="config-conflict"),
    path("datacenter/config/conflicts/<str:conflict_id>/again", journal.make_again, name="config-make-again"),
    path("datacenter/config/restore", configs.restore, name="config-restore"),
    path("datacenter/permissions/rights", permissions.rights_page, name="rights"),
    *permissions.PAGE.urls(),
    path("", include("datacenter.options.urls")),
    path("datacenter/acme/terms", acme.terms, name="acme-terms"),
    *acme.PAGE.urls(ROOT),
    *mappings.PAGE.urls(),
    path("datacenter/updates", updates.updates_page, name="updates"),
    path("datacenter/updates/nodes", updates.nodes, name="update-nodes"),
    path("datacenter/updates/plan", updates.plan, name="update-plan"),
    path("datacenter/updates/<str:action>", updates.dialog),
    path("shells/<str:name>", consoles.shell, name="node-console"),
    path("datacenter/tasks", tasks.tasks_page, name="tasks"),
    path("datacenter/log", log.log_page, name="log"),
    path("", include("datacenter.networks.urls")),
    path("datacenter/machines/bridges", moved_to("networks")),  # before the guest list, which would match it
    path("", include("datacenter.machines.urls")),
    path("", include("datacenter.guest_forms.urls")),
    path("", include("datacenter.backups.urls")),
    *replication.PAGE.urls(),
    *snapshots.urls(),
    *availability.PAGE.urls(AUDIT),
    path("datacenter/firewall/reach", firewall.reach, name="firewall-reach"),
    *firewall.PAGE.urls(AUDIT, dialog=firewall.action),
    path("", include("datacenter.storage.urls")),
    path("", include("datacenter.ceph.urls")),
    *alerts.PAGE.urls(AUDIT),
    path("datacenter/events", events.events_page, name="events"),
    path("datacenter/events/shown", events.shown, name="events-shown"),
    path("datacenter/events/file.<str:form>", events.export, name="events-file"),
    path("datacenter/api", api.api_page, name="api"),
    path("datacenter/api/try", api.try_out, name="api-try"),
    path("account", account.account_page, name="account"),
    path("account/<str:name>", account.account_page, name="account-sheet"),
    path("account/<str:name>/<str:action>", account.action),
    path("", include("datacenter.nodes.urls")),
    path("", include("datacenter.shell.urls")),
    path("datacenter/log/newest", log.recent, name="cluster-log"),
    path("tasks/<str:upid>", tasks.task, name="task"),
    path("tasks/<str:upid>/follow", tasks.follow, name="follow-task"),
    path("tasks/<str:upid>/result", task_results.result),
    path("tasks/<str:upid>/stop", tasks.stop, name="stop-task"),
    path("session/sign-in", session.sign_in, name="sign-in"),
    path("session/second-step", session.second_step, name="second-step"),
    path("session/again", session.again, name="sign-in-again"),
    path("session/openid", openid.leave, name="openid"),
    path("session/openid/back", openid.back),
    path("session/renew-after-join", session.renew, name="renew"),
    path("session/language", choose_language, name="language"),
    path("session/sign-out", session.sign_out, name="sign-out"),
    path("", include("datacenter.help.urls")),
    path("favicon.ico", session.favicon),
    path("metrics", metrics, name="metrics"),
    path("peer/", include("datacenter.peers.urls")),
]

handler400 = "datacenter.problems.bad_request"
handler404 = "datacenter.problems.not_found"
handler500 = "datacenter.problems.broken"
