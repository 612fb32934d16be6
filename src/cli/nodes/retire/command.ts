/** `kontiki member remove NAME --evacuate`: checks, moves the node's volumes and pods, and removes it. */

import { guidePath } from '../../../lib/manual.ts';
import { canonicalIp } from '../../../lib/net/addresses.ts';
import { lookUp } from '../../../lib/net/lookup.ts';
import { linesText } from '../../../lib/text/printable.ts';
import { systemClock } from '../../../lib/time/clock.ts';
import type { Node } from '../../../machinery/kinds/types.ts';
import { nodes } from '../../../machinery/resources/resources.ts';
import { ifFound } from '../../../machinery/values/status.ts';
import { counted, listed } from '../../../machinery/values/words.ts';
import { claimKeyOf } from '../../../machinery/volumes/last-replica.ts';
import { type AccessOptions, type Api, isControlPlane, sourceOfCalls, withApi } from '../../client/api-access.ts';
import { callApi } from '../../client/cluster-call.ts';
import { confirmed } from '../../terminal/confirmation.ts';
import { CliError, commandFailed } from '../../terminal/errors.ts';
import { say } from '../../terminal/output.ts';
import { withProgress } from '../../terminal/progress.ts';
import { stdout } from '../../terminal/streams.ts';
import { hostOf, ipsOf, type Resolve, routesTo } from './addresses.ts';
import { checkTurn, emptyNode, withCordonAdvice } from './evacuation.ts';
import { openOtherServer } from './other-server.ts';
import { planRetirement, type RetirementPlan } from './plan.ts';

interface RetireOptions extends AccessOptions {
  force?: boolean | undefined;
  yes?: boolean | undefined;
  /** For the calls to the cluster. */
  timeoutMs: number;
}

/** A name that takes longer is reported as unchecked. */
const lookupMsMax = 5_000;
/** As the default of `volume evacuate`. Then the command fails, and the replicas keep moving. */
const stalledMsMax = 300_000;

const resolve: Resolve = async (name) => (await lookUp(name, AbortSignal.timeout(lookupMsMax))).map(({ address }) => address);

export async function retire(name: string, { force = false, yes, timeoutMs, ...access }: RetireOptions): Promise<void> {
  const source = sourceOfCalls(access);

  async function run(given: Api): Promise<void> {
    const { hasBegun, isSelf } = await callApi(given, 'POST /members/check-removal', [{ name, force }, timeoutMs]);
    // The removal revokes the node's own credentials.
    if (isSelf && isControlPlane(access))
      throw commandFailed(`${name} cannot remove itself: run this on another node, or pass --kubeconfig`);

    // A witness has none.
    const node = await ifFound(given.client.get(nodes, name));
    const other =
      isSelf || (node && (await leadsTo(given.url, node))) ? await openOtherServer(name, given, access, source) : undefined;
    const api = other ?? given;

    try {
      const routes = node ? await routesTo(node, api.client, given.url, resolve) : [];
      const plan = node && !hasBegun ? await showPlan(api, node, routes, timeoutMs) : undefined;
      if (!(await confirmed(yes, `Remove ${name} from the cluster?`))) return say('Nothing was changed.');

      // The prompt may have been open for long.
      if (plan) await requireTurn(api, name, timeoutMs);
      await withCordonAdvice(api.client, name, async () => {
        if (plan) await emptyNode(name, plan, { client: api.client, clock: systemClock, timeoutMs: stalledMsMax, say });
        const removal = callApi(api, 'POST /members/remove', [{ name, force }, timeoutMs]);
        say((await withProgress(`asking the leader to remove ${name}`, removal)).message);
      });
      section(`Update what still leads to ${name}:`, routes);
      say(`If the host still runs, uninstall Kontiki there: see ${guidePath('uninstall.md')}`);
    } finally {
      other?.close();
    }
  }

  await withApi(access, run, source);
}

/** Whether the URL may lead to the node. A worker forwards its connections, so its responses do not show that. */
async function leadsTo(url: string, node: Node): Promise<boolean> {
  // A name may resolve only at a proxy.
  const addresses = await resolve(hostOf(url)).catch(() => []);
  return addresses.some((address) => ipsOf(node).includes(canonicalIp(address) ?? ''));
}

async function requireTurn(api: Api, name: string, timeoutMs: number): Promise<void> {
  const { reboot } = await callApi(api, 'GET /reboot', [undefined, timeoutMs]);
  checkTurn(name, (await api.client.list(nodes)).items, reboot);
}

/** CliError if the node cannot be evacuated. */
async function showPlan(api: Api, node: Node, routes: readonly string[], timeoutMs: number): Promise<RetirementPlan> {
  const { name } = node.metadata;
  await requireTurn(api, name, timeoutMs);
  const plan = await withProgress(
    `checking where the volumes and pods of ${name} can go`,
    planRetirement(api, node, systemClock),
  );
  const { obstacles, losses } = plan;
  if (obstacles.length > 0) {
    const reasons = linesText(obstacles.map((obstacle) => `  ${obstacle}`)).trimEnd();
    throw new CliError('CommandFailed', `nothing was changed: ${name} cannot be evacuated\n${reasons}`, { obstacles });
  }

  section(`To evacuate ${name}:`, [...stepsOf(plan), `remove ${name} from the cluster`]);
  section(`Clients will fail while these lead to ${name}:`, routes);
  section('This cannot move:', losses);
  return plan;
}

function stepsOf({ moves, replicated, placements, waits }: RetirementPlan): string[] {
  return [
    ...moves.map(({ volume, to }) => `move ${claimKeyOf(volume)} to ${to}`),
    ...(replicated.length > 0 ? [`move the replicas of ${listed(replicated.map(claimKeyOf))}`] : []),
    ...(placements.length > 0 ? [`restart ${counted(placements.length, 'pod')} on other nodes`] : []),
    ...waits,
  ];
}

function section(heading: string, lines: readonly string[]): void {
  if (lines.length > 0) stdout.write(linesText([heading, ...lines.map((line) => `  ${line}`)]));
}
