// Keeps the keyboard focus in a list whose rows are replaced, moved or removed.

const controlsOf = (element) => [...element.querySelectorAll("button")];

/**
 * Call this before changing the children of `list`, and call the returned function afterward.
 *
 * A new row replaces the old one with the same `data-key`. If the focused row is gone, the focus
 * goes to the button that is now in its place, or else to the enclosing panel.
 */
export function saveFocus(list) {
  const focused = document.activeElement;
  const row = [...list.children].find((child) => child.contains(focused));
  if (!row) return () => {};
  const { key } = row.dataset;
  const placeInRow = controlsOf(row).indexOf(focused);
  const placeInList = controlsOf(list).indexOf(focused);

  function replacement() {
    const newRow = [...list.children].find((child) => key && child.dataset.key === key);
    if (newRow && focused === row) return newRow;
    const controls = controlsOf(list).filter((control) => control.checkVisibility());
    const same = newRow && controlsOf(newRow)[placeInRow];
    if (controls.includes(same)) return same;
    return controls[placeInList] ?? controls.at(-1) ?? list.closest("[tabindex]");
  }

  return () => (focused.isConnected ? focused : replacement()).focus({ preventScroll: true });
}

/** Replace the children of `list`, and keep the focus. */
export function redraw(list, ...rows) {
  const restoreFocus = saveFocus(list);
  list.replaceChildren(...rows);
  restoreFocus();
}
