/** Explains why a pod's ResourceClaims get no devices on a node, and how to fix it. Pure. */
import type { DeviceShortage } from '../../machinery/diagnosis/decisions.ts';

export function deviceShortageMessage(shortage: DeviceShortage, count: number): { why: string; fix: string } {
  const { request, claim, deviceClass, matching, free, tainted, wanted, incomplete, error } = shortage;
  const have = count === 1 ? 'has' : 'have';
  const requested = `request ${request} of ResourceClaim ${claim}`;
  if (error !== undefined) {
    return {
      why: `cannot be checked for ${requested}: ${error}`,
      fix: 'guard attributes that some devices lack with has() in the selector',
    };
  }
  if (matching === 0) {
    const driver = incomplete ? ', or wait until the driver has published all devices of its pool' : '';
    return {
      why: `${have} no device of class ${deviceClass} for ${requested}`,
      fix: `check that a DRA driver publishes such devices (kubectl get resourceslices)${driver}`,
    };
  }
  if (tainted === matching) {
    return {
      why: `${have} only tainted devices for ${requested}`,
      fix: 'remove the taints of these devices, or tolerate them in the request',
    };
  }
  const needs = wanted === 'all' ? `all ${matching}` : String(wanted);
  if (wanted !== 'all' && free >= wanted) {
    return {
      why: `${have} no combination of free devices for ${requested}`,
      fix: 'relax the constraints of the claim, or free other devices',
    };
  }
  return {
    why: `${have} too few free devices of class ${deviceClass} for ${requested} (it needs ${needs}, at most ${free} of ${matching} are free)`,
    fix: 'delete a pod that uses such a device',
  };
}
