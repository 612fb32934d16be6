/**
 * Prevents allocating a device to two claims: a scheduler may still write a stale decision after another has taken over.
 * Kubernetes has no such check; it trusts its scheduler.
 */

import { poolsOf } from '../../../machinery/devices/pools.ts';
import { DeviceUsage, deviceUseOf } from '../../../machinery/devices/usage.ts';
import type { ResourceClaim, ResourceSlice } from '../../../machinery/kinds/device-types.ts';
import { devicesGroup } from '../../../machinery/resources/resources.ts';
import { conflict } from '../../../machinery/values/status.ts';
import { groupResource } from '../../objects/kind-table.ts';
import { storedList } from '../../objects/lookups.ts';
import type { AdmissionPlugin } from '../types.ts';
import { isClaimStatus } from './device-claims.ts';

/** Lock striping: writes to different pools rarely contend. */
const lockCount = 64;

/** StatusError 409 when a device is in use or lacks capacity. */
export const deviceOwners: AdmissionPlugin = {
  name: 'DeviceOwners',
  handles: isClaimStatus,
  validate({ object, oldObject, target, with: together }, { store }) {
    const claim = object as ResourceClaim;
    const results = claim.status?.allocation?.devices?.results ?? [];
    if ((oldObject as ResourceClaim).status?.allocation || results.length === 0) return;
    const pools = poolsOf(storedList<ResourceSlice>(store, `${devicesGroup}/resourceslices`));
    const claims = storedList<ResourceClaim>(store, `${devicesGroup}/resourceclaims`);
    const others = claims.filter(({ metadata }) => metadata.uid !== claim.metadata.uid);
    const usage = DeviceUsage.of(others, pools);
    const offered = new Map(pools.flatMap(({ devices }) => devices.map((device) => [device.id, device] as const)));
    const locks = new Set<string>();
    for (const result of results) {
      const taking = deviceUseOf(result, offered);
      // A device that no driver publishes cannot be used.
      if (result.adminAccess || !taking.offered) continue;
      if (!usage.fits(taking)) throw conflict(groupResource(target.resolved.kind), target.name, `device ${taking.id} is in use`);
      usage.change(taking, 1);
      locks.add(lockOf(taking.offered.pool.id));
    }
    // The write is retried if what was read above has changed.
    for (const key of locks) {
      together.conditions.push({ key, modRevision: store.get(key)?.modRevision ?? 0 });
      together.operations.push({ type: 'put', key, value: Buffer.from(claim.metadata.uid ?? '') });
    }
  },
};

function lockOf(pool: string): string {
  let sum = 0;
  for (const character of pool) sum = (Math.imul(sum, 31) + (character.codePointAt(0) ?? 0)) >>> 0;
  return `/claims/devices/${sum % lockCount}`;
}
