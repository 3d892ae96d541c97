// Enhancements of the admin console. Every page works without them.
"use strict";

for (const element of document.querySelectorAll("[data-without-script]")) element.setAttribute("hidden", "");

for (const form of document.querySelectorAll("form[data-edit]")) {
  form.append(Object.assign(document.createElement("input"), { type: "hidden", name: "_reviewed", value: "live" }));
}
