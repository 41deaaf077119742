// Keeps the page up to date: fetches it again and replaces the parts that have changed. Without
// this script the page is complete too, but does not update.
"use strict";

(() => {
  const REFRESH_MS = 5000;
  const TIMEOUT_MS = 15000;
  const STALE_PREFIX = "Not up to date: ";
  const live = document.getElementById("live");
  const stale = document.getElementById("stale");
  let timer = 0;
  let isFinal = false;
  let last = live.textContent;

  const CAN_FOCUS = "a[href], button, input, select, summary, [tabindex]";
  // How to recognize the focused element among the new ones, the surest way first. Its position
  // won't do: a new kill pushes all rows down.
  const LIKENESSES = [
    ["name", "href", "row", "time"],
    ["name", "href", "row"],
    ["name", "row"],
    ["href", "row"],
  ];

  function describe(element) {
    const row = element.closest("tr, li, article");
    return {
      name: element.tagName + (element.id || element.ariaLabel || element.textContent),
      href: element.href ?? element.tagName + element.className,
      row: row?.querySelector("th, h2, h3, a")?.textContent,
      time: row?.querySelector("time")?.dateTime,
    };
  }

  function restoreFocus(part, before) {
    if (!before || part.contains(document.activeElement)) return;
    const elements = [...part.querySelectorAll(CAN_FOCUS)].map((element) => [element, describe(element)]);
    const findAlike = (keys) => elements.find(([, now]) => keys.every((key) => now[key] === before[key]));
    // If it is gone, the part takes the focus, so that Enter opens nothing that the reader didn't choose.
    const [element] = LIKENESSES.map(findAlike).find(Boolean) ?? [part];
    if (element === part) part.tabIndex = -1;
    element.focus({ preventScroll: true });
  }

  function hasSelection(part) {
    const selection = document.getSelection();
    return selection && !selection.isCollapsed && selection.containsNode(part, true);
  }

  // Makes the children of `old` equal to those of `fresh`, and leaves alone those that already are.
  // A selection survives only in nodes that are neither replaced nor moved.
  function merge(old, fresh) {
    const wanted = [...fresh.childNodes];
    let next = old.firstChild;
    wanted.forEach((node, nth) => {
      let same = next;
      // Blanks between elements are all alike, so they can't tell where to go on.
      if (node.textContent.trim()) while (same && !same.isEqualNode(node)) same = same.nextSibling;
      if (same && same.isEqualNode(node)) {
        while (next !== same) { next = next.nextSibling; next.previousSibling.remove(); }
      } else if (next && next.tagName && next.tagName === node.tagName && next.id === node.id
          && !wanted.slice(nth).some((later) => later.isEqualNode(next))) {
        for (const name of next.getAttributeNames()) if (!node.hasAttribute(name)) next.removeAttribute(name);
        for (const { name, value } of node.attributes) next.setAttribute(name, value);
        merge(next, node);
      } else if (next && next.nodeType === Node.TEXT_NODE && node.nodeType === Node.TEXT_NODE) {
        next.data = node.data;
      } else {
        old.insertBefore(node, next);
        return;
      }
      next = next.nextSibling;
    });
    while (next) { const gone = next; next = next.nextSibling; gone.remove(); }
  }

  // Swaps what is inside, so that a part stays the same element; keeps focus, selected text, open
  // details, and how far tables are scrolled.
  function updatePart(part, fresh) {
    if (part.innerHTML === fresh.innerHTML) return;
    const focused = part.contains(document.activeElement) && describe(document.activeElement);
    const opened = [...part.querySelectorAll("details[open][id]")].map((element) => element.id);
    const scrolled = [...part.querySelectorAll(".scroll")].map((element) => element.scrollLeft);
    if (hasSelection(part)) merge(part, fresh);
    else part.replaceChildren(...fresh.childNodes);
    for (const id of opened) {
      const details = document.getElementById(id);
      if (details) details.open = true;
    }
    part.querySelectorAll(".scroll").forEach((element, nth) => { element.scrollLeft = scrolled[nth] || 0; });
    restoreFocus(part, focused);
  }

  function show(text) {
    const fresh = new DOMParser().parseFromString(text, "text/html");
    const main = document.getElementById("main");
    const old = [...main.querySelectorAll("[data-live]")];
    const parts = [...fresh.querySelectorAll("[data-live]")];
    if (old.map((element) => element.id).join() !== parts.map((element) => element.id).join()) {
      // A part came or went.
      updatePart(main, fresh.getElementById("main"));
    } else {
      old.forEach((part, nth) => updatePart(part, parts[nth]));
      const banner = document.getElementById("now");
      if (banner) banner.className = fresh.getElementById("now").className;
      const headline = document.getElementById("headline");
      if (headline) {
        // Read out only when it says something else.
        const now = fresh.getElementById("headline");
        if (headline.textContent !== now.textContent) updatePart(headline, now);
      }
    }
    document.title = fresh.title;
    last = fresh.getElementById("live").textContent;
    live.textContent = `${last} Updated as it happens.`;
    stale.textContent = "";
    // A page that can no longer change, such as that of a finished kill, comes without this script.
    isFinal = !fresh.querySelector("script[src$='chaosd.js']");
    if (isFinal) live.textContent = last;
  }

  // Marks the page as stale: visibly at any scroll position, and once for screen readers.
  function warn(why) {
    const text = `${STALE_PREFIX}${why}. ${last}`;
    if (stale.textContent !== text) stale.textContent = text;
    if (!document.title.startsWith(STALE_PREFIX)) document.title = STALE_PREFIX + document.title;
    live.textContent = last;
    const banner = document.getElementById("now");
    if (banner) banner.className = "banner banner-old";
    // Replace countdowns by fixed times.
    document.querySelectorAll("[data-old]").forEach((element) => { element.textContent = element.dataset.old; });
  }

  async function refresh() {
    try {
      const answer = await fetch(location.href, {
        headers: { Accept: "text/html" },
        cache: "no-store",
        credentials: "same-origin",
        signal: AbortSignal.timeout(TIMEOUT_MS),
      });
      if (answer.ok) show(await answer.text());
      else warn(`chaosd answers ${answer.status}`);
    } catch (error) {
      warn("chaosd does not answer");
    }
    scheduleRefresh();
  }

  function scheduleRefresh() {
    clearTimeout(timer);
    if (!document.hidden && !isFinal) timer = setTimeout(refresh, REFRESH_MS);
  }

  document.addEventListener("visibilitychange", () => {
    clearTimeout(timer);
    if (!document.hidden && !isFinal) refresh();
  });
  scheduleRefresh();
})();
