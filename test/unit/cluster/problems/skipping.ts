/** Lets a test's cluster skip input, as if another node had crashed on it. */
import { type Crashes, shareBlamed } from '../../../../src/cluster/problems/skipped-inputs.ts';
import type { StoredInput } from '../../../../src/lib/process/crash-guard.ts';
import { version } from '../../../../src/lib/version.ts';
import type { ClusterStore } from '../../../../src/store/types.ts';

export const noCrashes: Crashes = { blamed: () => [], forget() {}, trace: (_, task) => task() };

export function skip(store: ClusterStore, input: StoredInput, release = version): Promise<void> {
  const blamed = [{ id: input.id, version: input.version(), release }];
  return shareBlamed(store, { ...noCrashes, blamed: () => blamed }, new AbortController().signal);
}
