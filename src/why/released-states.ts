/** Scripts compare the JSON field `state`, so its values are fixed. `label` is for display. */

import type { Explanation } from './explanation.ts';
import { caveats } from './health/verdict.ts';

const releasedStates = new Map([
  ['no problems found', 'all is well'],
  ['healthy', 'complete'],
  ['available', 'complete'],
  ['degraded', 'incomplete'],
  ['starting up', 'incomplete'],
  ['no pod wanted', 'no ready pod'],
  ['cannot create its Job', 'waiting'],
  ['last run failed', 'waiting'],
  ['idle', 'not fully served'],
  ['unreachable', 'not heard'],
  ['times out', 'gets no answer'],
  ['has no usable port', 'leads nowhere'],
  ['nothing listens on its target port', 'leads to a port at which no program listens'],
  ['external IP pending', 'no address outside yet'],
  ['working, but not on every node', 'working, but not on every machine'],
  ['possibly not served', 'perhaps not served'],
  ['partly served', 'not wholly served'],
]);

export type Labelled<T extends Pick<Explanation, 'state'>> = T & {
  /** The display state. Its wording may change. */
  label: string;
};

export function withReleasedState<T extends Pick<Explanation, 'state'>>(explanation: T): Labelled<T> {
  const label = explanation.state;
  const plain = Object.values(caveats).reduce((text, caveat) => text.replace(caveat, ''), label);
  // Details may follow a comma: `degraded, 0 of 2 ready`.
  const state = releasedStates.get(plain) ?? plain.replace(/^[^,]+/, (first) => releasedStates.get(first) ?? first);
  return { ...explanation, state, label };
}
