/** Puts the diagnosis into `why` and `fixes`, which all clients show. Pure. */

import { listed } from '../machinery/values/words.ts';
import type { Explanation } from './explanation.ts';
import { observedState } from './health/verdict.ts';
import { unformatted } from './log-excerpt.ts';

export function concluded(explanation: Explanation): Explanation {
  const { causes = [], checked, unchecked = [], notes = [], fixes } = explanation;
  const unsaid = causes.filter((one) => !explanation.why.some((text) => text.includes(one.why)));
  const why = [...explanation.why, ...unsaid.map((one) => `cause: ${one.why}`)];

  if (causes.length === 0 && checked) why.push(`no known cause was found in the container's ${listed(checked)}`);
  why.push(...notes.map((note) => `note: ${note}`));
  if (causes.length === 0 && unchecked.length > 0) why.push(`not checked: ${unchecked.join('; ')}`);
  return {
    ...explanation,
    state: observedState(explanation),
    notes: explanation.notes?.map(unformatted),
    why: why.map(unformatted),
    fixes: fixes.map(unformatted),
    causes: causes.map((one) => ({ ...one, why: unformatted(one.why), fix: one.fix && unformatted(one.fix) })),
  };
}
