/** Policies and rules may be many and slow, so their evaluation yields to the event loop. */
import { TimeSlicer } from '../../lib/async/time-slicer.ts';
import type { AdmissionContext } from './types.ts';

const slicers = new WeakMap<AdmissionContext['clock'], TimeSlicer>();

/** All writes of a server share one. */
export function slicerOf({ clock }: AdmissionContext): TimeSlicer {
  return slicers.getOrInsertComputed(clock, () => new TimeSlicer(clock, { keepsUp: true }));
}
