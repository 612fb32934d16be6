/** `kontiki setup addresses`: plans, applies, verifies, and undoes the change if an address does not work. */
import { errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { reachText, systemReachIo } from '../../machinery/network/address-reach.ts';
import { listed } from '../../machinery/values/words.ts';
import type { Api } from '../client/api-access.ts';
import { commandFailed } from '../terminal/errors.ts';
import { interruptible } from '../terminal/interruption.ts';
import { say } from '../terminal/output.ts';
import { type AddressOptions, type AddressPlan, planAddresses } from './address-plan.ts';
import { type AddressIo, verifyPlan } from './address-verification.ts';
import { apply, type Change, show } from './changes.ts';

export async function setUpAddresses(
  api: Api,
  options: AddressOptions,
  io: AddressIo = { ...systemReachIo, clock: systemClock, interruptible },
): Promise<void> {
  const plan = await planAddresses(api, options, io);
  if (options.dryRun)
    return show(
      api,
      plan.steps.map(({ change }) => change),
    );

  report(await io.interruptible((signal) => applyOrUndo(api, plan, io, signal)));
  if (options.pool !== undefined && plan.otherRanges.length > 0)
    say(`the pool also keeps ${listed(plan.otherRanges)}; to remove a range: kubectl edit clustersettings`);
}

async function applyOrUndo(api: Api, plan: AddressPlan, io: AddressIo, signal: AbortSignal): Promise<AddressPlan> {
  const undos: Change[] = [];
  try {
    for (const { change, undo } of plan.steps) {
      await apply(api, change);
      undos.unshift(undo);
    }
    return await verifyPlan(api, plan, io, signal);
  } catch (error) {
    throw commandFailed(`${errorMessage(error)}\n${await undoAll(api, undos)}`, error);
  }
}

async function undoAll(api: Api, undos: readonly Change[]): Promise<string> {
  try {
    for (const undo of undos) await apply(api, undo);
    return 'The addresses are as before.';
  } catch (error) {
    return `The change could not be undone: ${errorMessage(error)}; see: kontiki history clustersettings/cluster`;
  }
}

function report({ api, ingress, kubeconfigHost }: AddressPlan): void {
  const kubeconfigs = kubeconfigHost
    ? `new kubeconfigs keep the address ${kubeconfigHost}`
    : 'for a kubeconfig with that address: kontiki kubeconfig';
  if (api?.type === 'virtual') say(`the API responds at ${api.ip}; ${kubeconfigs}`);
  if (api?.type === 'external') say(`API: ${reachText(api.reach)}; new kubeconfigs have that address`);
  if (ingress?.type === 'virtual') say(`Ingresses are served at ${ingress.ip}; point your DNS records or your router at it`);
  if (ingress?.type === 'external') say(`Ingresses: ${reachText(ingress.reach)}`);
}
