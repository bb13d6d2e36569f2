// The page's behaviour, a module each. Everything listens on the document, because fragments come and go.
import "./clicks.js";
import "./dialogs.js";
import "./focus.js";
import "./live.js";
import "./menu.js";
import { firstModules } from "./modules.js";
import "./morph.js";
import "./notices.js";
import "./preferences.js";
import "./session.js";
import "./shell.js";
import "./table.js";
import "./times.js";
import "./tree.js";
import "./words.js";

// What is first used after a click comes once the page stands.
const later = () =>
  Promise.all([firstModules, import("./deferred.js"), import("./keys.js"), import("./palette.js")]).then(sayComplete, sayIncomplete);
if (document.readyState === "complete") later();
else addEventListener("load", later);

// What head.js waits for, and what takes its sentence back.
const page = document.documentElement;
page.dataset.script = "runs";

function sayComplete() {
  page.dataset.scripts = "all"; // for whoever waits until everything listens
}

function sayIncomplete() {
  page.dataset.script = "in part";
  document.getElementById("script-bar").hidden = false;
}
