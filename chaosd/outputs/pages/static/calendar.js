// Makes each month one stop for the Tab key, and lets the arrow keys move between days. Without
// this script every day is a stop.
"use strict";

(() => {
  const STEPS = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -7, ArrowDown: 7 };
  const days = [...document.querySelectorAll(".month td[tabindex]")];

  function makeStop(day) {
    for (const other of day.closest(".month").querySelectorAll("td[tabindex]")) {
      other.tabIndex = other === day ? 0 : -1;
    }
  }

  for (const month of document.querySelectorAll(".month")) {
    makeStop(month.querySelector(".today") || month.querySelector("td[tabindex]"));
    month.addEventListener("focusin", (event) => makeStop(event.target));
    month.addEventListener("keydown", (event) => {
      const next = days[days.indexOf(event.target) + STEPS[event.key]];
      // With Alt, an arrow key goes back or forward in the browser's history.
      if (!next || event.altKey || event.metaKey) return;
      event.preventDefault();
      next.focus();
    });
  }
})();
