/** The unsaved text of the editor or of Apply YAML. It outlives its view, and stays in memory, since it may hold secrets. */
import { signal } from '@preact/signals';
import { guardLeaving } from '../router.ts';

export interface Draft {
  /** The path of the page to which it belongs. */
  page: string;
  text: string;
  /** The text from which the edit began; empty in Apply YAML. */
  base: string;
}

/** Undefined when nothing is unsaved. Set it so to discard the text without a question, as when its user signs out. */
export const draft = signal<Draft | undefined>(undefined);

export const draftHere = (): Draft | undefined => (draft.value?.page === location.pathname ? draft.value : undefined);

export function setDraft(text: string, base = ''): void {
  draft.value = text === base ? undefined : { page: location.pathname, text, base };
}

/** Call it when `text` is written. What the user has typed since then stays. */
export function settleDraft(text: string): void {
  if (draft.value?.text === text) draft.value = undefined;
}

/** Asks first. False if the user keeps the text. */
export function discardDraft(): boolean {
  if (draft.value && !confirm('Discard your unsaved text?')) return false;
  draft.value = undefined;
  return true;
}

/** Asks before a link, Back or a reload would lose the text. */
export function protectDraft(): void {
  guardLeaving((page) => page === draft.value?.page || discardDraft());
  addEventListener('beforeunload', (event) => {
    if (draft.value) event.preventDefault();
  });
}
