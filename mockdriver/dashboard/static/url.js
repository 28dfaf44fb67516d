// Keeps the view in the URL's query string, so that it can be linked and survives a reload.
// A form field takes part by naming its query parameter in the attribute `data-parameter`.

const fields = () => document.querySelectorAll("[data-parameter]");

/** Return the value of a query parameter, or "" if the URL does not have it. */
export const parameter = (name) => new URLSearchParams(location.search).get(name) ?? "";

/** Set query parameters. An empty value removes its parameter. */
export function setParameters(values) {
  const url = new URL(location.href);
  for (const [name, value] of Object.entries(values)) {
    if (value) url.searchParams.set(name, value);
    else url.searchParams.delete(name);
  }
  if (url.href !== location.href) history.replaceState(null, "", url);
}

/** Write the form fields to the URL, apart from defaults and the fields of closed dialogs. */
export function saveFields() {
  setParameters(Object.fromEntries([...fields()].map((field) => [
    field.dataset.parameter, field.closest("dialog:not([open])") ? "" : changedValue(field),
  ])));
}

/** Fill in the form fields from the URL, and save them whenever the user changes one. */
export function restoreFields() {
  for (const field of fields()) {
    field.addEventListener("input", saveFields);
    const value = parameter(field.dataset.parameter);
    if (!value) continue;
    if (field.type === "checkbox") field.checked = true;
    else if ("optionsFromServer" in field.dataset) field.add(new Option(value, value, false, true));
    else if (!field.options || [...field.options].some((option) => option.value === value)) {
      field.value = value;
    }
  }
}

function changedValue(field) {
  if (field.type === "checkbox") return field.checked ? "true" : "";
  return field.selectedOptions?.[0]?.defaultSelected ? "" : field.value;
}
