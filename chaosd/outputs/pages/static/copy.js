// Makes the button above each patch copy it. The listener is the document's, because a refresh
// replaces the buttons.
"use strict";

document.addEventListener("click", async (event) => {
  const button = event.target.closest("button.copy");
  if (!button) return;
  const patch = button.nextElementSibling;
  let isCopied = true;
  try {
    await navigator.clipboard.writeText(`${patch.textContent}\n`);
  } catch {
    // Browsers offer that only over HTTPS and on localhost.
    document.getSelection().selectAllChildren(patch);
    isCopied = document.execCommand("copy");
  }
  button.textContent = isCopied ? "Copied" : "Selected: copy it now";
  setTimeout(() => { button.textContent = "Copy"; }, 3000);
});
