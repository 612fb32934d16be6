/** Asks the scheduler's filters whether the pods of a volume fit on the node to which it is to move. */
import { silentLogger } from '../../lib/logging/logger.ts';
import { systemRandom } from '../../lib/random.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { selfSubjectAccessReviews } from '../../machinery/resources/resources.ts';
import type { Api } from '../client/api-access.ts';
import { commandFailed } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { stderr } from '../terminal/streams.ts';

/** Informers retry for ever, also when the cluster has become unreachable. */
const timeoutMs = 120_000;

export async function refuseMisfit(
  { client, namespace }: Pick<Api, 'client' | 'namespace'>,
  claim: string,
  to: string,
): Promise<void> {
  const resourceAttributes = { verb: 'watch', group: '*', resource: '*' };
  const review = await client.create(selfSubjectAccessReviews, { metadata: {}, spec: { resourceAttributes } }, {});
  if (!review.status?.allowed)
    return say(`warning: cannot check that the pods fit on ${to}, since you may not read all objects`, stderr);

  const { SchedulingSimulation } = await import('../../scheduler/simulation.ts');
  const options = { client, clock: systemClock, random: systemRandom, logger: silentLogger, defaultSpread: [] };
  const simulation = await SchedulingSimulation.open(options, AbortSignal.timeout(timeoutMs));
  const misfit = simulation.misfitOn(to, namespace, claim);
  if (!misfit) return;

  const cause = `pod ${misfit.pod.metadata.name} would stay Pending on ${to}: ${misfit.reasons.join('; ')}`;
  throw commandFailed(`${cause}. Choose another node, or add --force if you change that before the copy ends`);
}
