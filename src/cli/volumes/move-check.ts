/** Checks with the scheduler's filters whether the pods of a volume fit on the node to which it is to move. */
import { errorMessage } from '../../lib/errors.ts';
import { silentLogger } from '../../lib/logging/logger.ts';
import { systemRandom } from '../../lib/random.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { selfSubjectAccessReviews } from '../../machinery/resources/resources.ts';
import type { Api } from '../client/api-access.ts';

/** Informers retry for ever, also when the cluster has become unreachable. */
const timeoutMs = 120_000;

type Access = Pick<Api, 'client' | 'namespace'>;

/** Undefined if they fit. The move starts in any case, since the user may change the pods or the node during the copy. */
export function misfitWarning(api: Access, claim: string, to: string): Promise<string | undefined> {
  return check(api, claim, to).catch((error: unknown) => unchecked(to, errorMessage(error)));
}

const unchecked = (to: string, why: string): string => `warning: cannot check that the pods fit on ${to}: ${why}`;

async function check({ client, namespace }: Access, claim: string, to: string): Promise<string | undefined> {
  const resourceAttributes = { verb: 'watch', group: '*', resource: '*' };
  const review = await client.create(selfSubjectAccessReviews, { metadata: {}, spec: { resourceAttributes } }, {});
  if (!review.status?.allowed) return unchecked(to, 'you may not read all objects');

  const misfit = (await openSimulation(client)).misfitOn(to, namespace, claim);
  if (!misfit) return undefined;

  const cause = `pod ${misfit.pod.metadata.name} does not fit on ${to} yet: ${misfit.reasons.join('; ')}`;
  return `warning: ${cause}. It will stay Pending unless you change that; to cancel, move the volume to its current node`;
}

export async function openSimulation(client: Client, clock: Clock = systemClock) {
  const { SchedulingSimulation } = await import('../../scheduler/simulation.ts');
  const options = { client, clock, random: systemRandom, logger: silentLogger, defaultSpread: [] };
  return SchedulingSimulation.open(options, AbortSignal.timeout(timeoutMs));
}
