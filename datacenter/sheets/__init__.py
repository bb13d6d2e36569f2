"""Table views ("sheets" in URL names, templates and CSS) and their dialogs, declared as data.

`tables.py`, `actions.py` and `fields.py` hold the declarations. `page.py` serves them at URLs, `views.py` handles the
dialogs, `context.py` prepares the templates' input, and `forms.py` converts submitted input to API parameters.

To add a page with a table and dialogs:

1. Declare it in your package's `tables.py`. `_` is `gettext_noop`, because the templates translate.

       async def groups(request: Any) -> Any:
           return await internal_call.ask(request, "GET", "/access/groups")  # from datacenter.api

       GUARD = Guard(lambda privs, row: privs.holds("Group.Allocate", "/access/groups"), _("Requires Group.Allocate."))
       NAME, COMMENT = Field("groupid", _("Name"), required=True), Field("comment", _("Comment"))
       CREATE, UPDATE = ApiCall("POST", "/access/groups"), ApiCall("PUT", "/access/groups/{groupid}")
       DELETE = Action(
           "delete",
           _("Delete"),
           ApiCall("DELETE", "/access/groups/{groupid}"),
           keys=("groupid",),
           applies=lambda row: not row.get("users"),
           dangerous=True,
           guard=GUARD,
           dialog=Dialog(intro=_("The group's permissions are deleted too.")),
       )
       GROUPS = TableView(
           "groups",
           _("Groups"),
           (Column("groupid", _("Name"), "name"), Column("comment", _("Comment"))),
           groups,
           EmptyState("folder", _("No groups")),
           actions=(Action("add", _("Add group"), CREATE, (NAME, COMMENT), guard=GUARD),),
           row_actions=(Action("edit", _("Edit"), UPDATE, (COMMENT,), ("groupid",), guard=GUARD), DELETE),
       )
       PAGE = TablePage("teams", _("Teams"), (GROUPS,))

   Each `Endpoint` in `datacenter/api/` declares its path, its parameters, and the permission that the guard mirrors.

2. Add `*PAGE.urls()` to `datacenter/urls.py`. This serves /datacenter/teams, and dialogs such as
   /datacenter/teams/groups/edit?groupid=admins.
3. Add `Page(_("Teams"), "teams")` to `DATACENTER` in `datacenter/sections.py`, and `PAGE` to `shell/page_index.py`. To
   restrict the page, give the entry a rule and pass a permission (`datacenter/api/permission.py`) to `urls`.
4. Run `script/translate`, and add the translations that it lists.

A new tab on an existing page only needs an entry in that page's `tabs`. The tables of a node or a guest are listed in
`datacenter/nodes/views.py` and `datacenter/machines/sections.py`. Icons are named in `templates/_icons.svg`.
"""
