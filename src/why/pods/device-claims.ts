/** Finds the holders of the devices that a pod's ResourceClaims need. */
import type { Refusal } from '../../machinery/decisions.ts';
import * as r from '../../machinery/resources.ts';
import { listed } from '../../machinery/words.ts';
import type { Sources } from '../sources.ts';

/** The rest are similar, and not listed. */
const listedMax = 5;

/** The pods that hold devices of the exhausted classes. */
export async function deviceUsers(refusals: readonly Refusal[], sources: Sources): Promise<string[]> {
  const classes = new Set(
    refusals.flatMap(({ devices }) => (devices && devices.free < devices.matching ? devices.deviceClass : [])),
  );
  const claims = classes.size > 0 ? await sources.list(r.resourceClaims) : undefined;
  return [...classes].flatMap((name) => {
    const lines = (claims ?? []).flatMap(({ metadata, spec, status }) => {
      const requests = (spec.devices?.requests ?? []).flatMap(({ name: request, exactly, firstAvailable = [] }) =>
        exactly?.deviceClassName === name || firstAvailable.some(({ deviceClassName }) => deviceClassName === name)
          ? request
          : [],
      );
      const users = (status?.reservedFor ?? []).map((user) => `${metadata.namespace}/${user.name}`);
      return (status?.allocation?.devices?.results ?? [])
        .filter(({ request }) => requests.includes(request.split('/')[0] as string))
        .map(({ pool, device }) => `${device} in pool ${pool} is used by ${listed(users)}`);
    });
    const left = lines.length - listedMax;
    if (lines.length === 0) return [];
    return [`${name}: ${lines.slice(0, listedMax).join(', ')}${left > 0 ? `, and ${left} more` : ''}`];
  });
}
