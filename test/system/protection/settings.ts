/** The ConfigMap `settings`, whose record changes on the disk of a dead machine, as failing hardware would change it. */

import { pathsOf } from '../../../src/config/config.ts';
import { configMaps } from '../../../src/machinery/resources.ts';
import type { Lab } from '../../support/lab.ts';
import { damageRecord } from '../../unit/store/damage.ts';

export const goodColour = 'chartreuse';
/** The wrong colour is as long as the good one: only the content of the record changes. */
export const wrongColour = 'vermillion';

/** Tests call this long before a machine is killed: a store writes to its disk a moment behind. */
export const makeSettings = (lab: Lab) => lab.ok(['create', 'configmap', 'settings', `--from-literal=colour=${goodColour}`]);

/** What the peer itself has, whatever the others say. */
export async function colourAt(lab: Lab, peer: number): Promise<string> {
  const options = { namespace: 'default', fieldSelector: 'metadata.name=settings', resourceVersion: '0' };
  const { items } = await lab.ask((client) => client.list(configMaps, options), peer);
  return items[0]?.data?.colour ?? 'none';
}

/** `silently`: only the other peers can tell. */
export async function damageSettings(lab: Lab, peer: number, silently: boolean): Promise<void> {
  await damageRecord(pathsOf(lab.state.peers[peer - 1]!.dataDir).store, goodColour, wrongColour, silently);
}
