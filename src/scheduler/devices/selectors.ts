/** Evaluates the selectors of classes and requests. The results are kept with the device, which never changes. */

import { CelBudget, CelError, celCosts, compileDeviceSelector, deviceValue, withProgramCache } from '../../cel/index.ts';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import { countSteps } from '../../lib/step-limit.ts';
import type { OfferedDevice } from '../../machinery/devices/pools.ts';
import type { Device, DeviceSelector } from '../../machinery/kinds/device-types.ts';

/** A selector failed to evaluate for a device, so it cannot allocate anything. */
export class SelectorError extends Error {
  override name = 'SelectorError';
}

/** More than clusters use; beyond this, the oldest are evaluated again. */
const resultsMax = 1_000;

const programOf = withProgramCache(compileDeviceSelector);
const results = new WeakMap<Device, Map<string, boolean | SelectorError>>();

/** Throws SelectorError. */
export function isSelected(offered: OfferedDevice, selectors: readonly DeviceSelector[] = []): boolean {
  return selectors.every(({ cel }) => cel !== undefined && evaluated(offered, cel.expression));
}

function evaluated(offered: OfferedDevice, expression: string): boolean {
  const known = results.get(offered.device) ?? new BoundedMap<string, boolean | SelectorError>('selector results', resultsMax);
  results.set(offered.device, known);
  countSteps(10 + expression.length / 64);
  let result = known.get(expression);
  if (result === undefined) {
    result = evaluate(offered, expression);
    known.set(expression, result);
  }
  if (result instanceof SelectorError) throw result;
  return result;
}

function evaluate({ device, driver, id }: OfferedDevice, expression: string): boolean | SelectorError {
  countSteps(500);
  try {
    const { attributes, capacity, allowMultipleAllocations } = device;
    const facts = { driver, attributes, capacity, allowMultipleAllocations };
    const result = programOf(expression).evaluate({ device: deviceValue(facts) }, new CelBudget(celCosts.perCall));
    return typeof result === 'boolean'
      ? result
      : new SelectorError(`selector ${expression} does not evaluate to a boolean for device ${id}`);
  } catch (error) {
    if (!(error instanceof CelError)) throw error;
    return new SelectorError(`selector ${expression} fails for device ${id}: ${error.message}`);
  }
}
