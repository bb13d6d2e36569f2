// What the first paint does not need. It is a bundle of its own, so it must share no state with app.js's modules.
import "./charts.js";
import "./copy.js";
import "./drag.js";
import "./forms.js";
import "./heat.js";
import "./help.js";
import "./links.js";
import "./rows.js";
import "./tags.js";
import "./webauthn.js";
