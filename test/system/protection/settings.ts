/** The ConfigMap `settings`, whose record is corrupted on a dead node's disk, as by failing hardware. */

import { pathsOf } from '../../../src/config/config.ts';
import { configMaps } from '../../../src/machinery/resources/resources.ts';
import type { Lab } from '../../support/lab.ts';
import { damageRecord } from '../../unit/store/damage.ts';

export const goodColour = 'chartreuse';
/** The wrong colour is as long as the good one: only the content of the record changes. */
export const wrongColour = 'vermillion';

/** Call long before a node is killed: the store writes to disk with a delay. */
export const makeSettings = (lab: Lab) => lab.ok(['create', 'configmap', 'settings', `--from-literal=colour=${goodColour}`]);

/** The peer's local value, regardless of the others. */
export async function colourAt(lab: Lab, peer: number): Promise<string> {
  const options = { namespace: 'default', fieldSelector: 'metadata.name=settings', resourceVersion: '0' };
  const { items } = await lab.request((client) => client.list(configMaps, options), peer);
  return items[0]?.data?.colour ?? 'none';
}

/** `silently`: only the other peers can detect the damage. */
export async function damageSettings(lab: Lab, peer: number, silently: boolean): Promise<void> {
  await damageRecord(pathsOf(lab.state.peers[peer - 1]!.dataDir).store, goodColour, wrongColour, silently);
}
