// A button shows or hides each form of filters. Wide screens always show those of Calls.

import { byId } from "./dom.js";
import { parameter } from "./url.js";

/** Connect the buttons. A form starts open if the URL sets one of its filters. */
export function startFilters() {
  for (const button of document.querySelectorAll(".filter-toggle")) {
    const id = button.getAttribute("aria-controls");
    button.addEventListener("click", () => showFilters(id, button.ariaExpanded !== "true"));
    showFilters(id, [...byId(id).elements].some((field) => parameter(field.dataset.parameter)));
  }
}

/** Open or close the form with this ID. */
export function showFilters(id, isOpen = true) {
  byId(id).classList.toggle("expanded", isOpen);
  document.querySelector(`[aria-controls="${id}"]`).ariaExpanded = String(isOpen);
}
