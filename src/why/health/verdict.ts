/** A state that says "fine" holds only as far as the evidence agrees. Pure. */
import type { CauseCode, Explanation } from '../explanation.ts';

const goodStates = ['healthy', 'running and ready', 'working', 'served', 'complete'];
const outdatedCodes: readonly CauseCode[] = ['image-changed', 'config-changed'];

/** They follow a good state in the label. Only a failure changes the state that scripts see. */
export const caveats = {
  outdated: ' but outdated',
  suspect: ' but possibly failing',
  unknown: ' (health unknown)',
  diskFull: ' but its disk is full',
  pressure: ' but under resource pressure',
};

export function observedState({ state, causes = [], health }: Explanation): string {
  // Details may follow a comma: `healthy, 2 of 2 ready`.
  const [first = '', ...details] = state.split(', ');
  const isFailing = causes.some(({ code }) => !outdatedCodes.includes(code));
  if (isFailing && [...goodStates, 'possibly not served'].includes(first)) return ['failing', ...details].join(', ');
  if (!goodStates.includes(first)) return state;

  const caveat = causes.length > 0 ? 'outdated' : health;
  if (!caveat) return state;
  return [`${first === 'healthy' ? 'available' : first}${caveats[caveat]}`, ...details].join(', ');
}
