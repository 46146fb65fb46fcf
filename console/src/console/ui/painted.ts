// Lets work wait for the screen.

/** Resolves once the next frame was drawn and the one after it begins. A hidden tab has no frames. */
export async function painted() {
  await new Promise(requestAnimationFrame);
  await new Promise(requestAnimationFrame);
}
