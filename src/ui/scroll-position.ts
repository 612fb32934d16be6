/** Keeps the scroll position in the history entry. The browser's own restoration gives up before a view's data has arrived. */

/** A view that takes longer to load stays where it is by then. */
const loadingMsMax = 10_000;
const inputEvents = ['wheel', 'touchstart', 'pointerdown', 'keydown'];

/** Set while a position is being restored. */
let restoring: AbortController | undefined;

export function rememberScroll(): void {
  restoring?.abort();
  history.replaceState({ top: scrollY }, '');
}

/** Holds the entry's position while the view grows, until the user acts. */
export function restoreScroll(): void {
  restoring?.abort();
  const { top } = (history.state ?? {}) as { top?: number };
  if (top === undefined) return;

  const end = new AbortController();
  restoring = end;
  const resizes = new ResizeObserver(() => scrollTo({ top, behavior: 'instant' }));
  resizes.observe(document.body);
  const timer = setTimeout(() => end.abort(), loadingMsMax);
  for (const type of inputEvents) addEventListener(type, () => end.abort(), { signal: end.signal, passive: true });
  end.signal.addEventListener('abort', () => {
    resizes.disconnect();
    clearTimeout(timer);
    restoring = undefined;
  });
}

history.scrollRestoration = 'manual';
addEventListener('scrollend', () => restoring || rememberScroll());
restoreScroll();
