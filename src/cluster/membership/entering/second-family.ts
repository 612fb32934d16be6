/** Adds the second address family to a cluster that was founded with one. Pure. */
import { familyOf } from '../../../lib/addresses.ts';
import type { SettingsRecord } from '../../../records/cluster-records.ts';

type Ranges = Pick<SettingsRecord, 'podCidr' | 'serviceCidr'>;

/** The settings with the ranges that the configuration adds; undefined when it adds none. What a cluster has never changes. */
export function withSecondFamily(settings: SettingsRecord, configured: Ranges): SettingsRecord | undefined {
  const next = { ...settings };
  for (const key of ['podCidr', 'serviceCidr'] as const) {
    const [first = '', second] = configured[key].split(',');
    if (settings[key] === first && second && familyOf(second) !== familyOf(first)) next[key] = configured[key];
  }
  return next.podCidr === settings.podCidr && next.serviceCidr === settings.serviceCidr ? undefined : next;
}
