/** Commands that replace all keys of the cluster, and what they tell people to do themselves. */
import { delay, systemClock } from '../../lib/clock.ts';
import type { RotationStep } from '../../node/control/member-routes.ts';
import type { TakenBack } from '../../node/rotation/orders.ts';
import type { AccessOptions } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { CliError } from '../terminal/errors.ts';
import { momentOf } from '../terminal/moment.ts';
import { withProgress } from '../terminal/progress.ts';

/** The daemon gives up earlier, and says why. */
const timeoutMs = 120_000;
const tokensMsMax = 12 * 60_000;
const pollMs = 1_000;
/** Names in one line. */
const namedMax = 20;

const copyAgain =
  'copies of cluster.key that you keep elsewhere open only backups of before: copy it again from a machine that votes';

export async function replaceAllKeys(access: AccessOptions): Promise<void> {
  const asked = callCluster<{ isReplaced: boolean }>(access, 'POST', '/rotation', undefined, timeoutMs);
  const { isReplaced } = await withProgress('replacing the keys', asked);
  process.stdout.write(`${[stateText(isReplaced), copyAgain].join('\n')}\n`);
}

export async function removeStolen(name: string, { since, ...access }: AccessOptions & { since?: string }): Promise<void> {
  const moment = since === undefined ? undefined : momentOf(since, Date.now());
  if (moment && !('atMs' in moment)) throw new CliError('Usage', '--since takes a time, not a revision');
  const body = { name, stolen: true, ...(moment ? { sinceMs: moment.atMs } : {}) };
  const asked = callCluster<TakenBack>(access, 'POST', '/members/remove', body, timeoutMs);
  process.stdout.write(takenBackText(await withProgress(`removing ${name} and replacing the keys`, asked)));
  const ended = await withProgress('giving new service account tokens to pods, which takes a minute or two', tokensEnded(access));
  process.stdout.write(ended ? 'what the thief could sign is refused now\n' : `${tokensLast}\n`);
}

const tokensLast =
  'some pods have no new service account token yet, so the thief can still act as a pod: kontiki status says when that is over';

/** Whoever has the old keys can pretend to be a pod until then. The leader waits for machines that do not answer, and no longer. */
async function tokensEnded(access: AccessOptions): Promise<boolean> {
  const untilMs = systemClock.monotonicMs() + tokensMsMax;
  while (systemClock.monotonicMs() < untilMs) {
    const { step } = await callCluster<RotationStep>(access, 'GET', '/rotation');
    if (step === null) return true;
    await delay(systemClock, pollMs);
  }
  return false;
}

export function takenBackText({ message, isReplaced, ended, secrets, heldState }: TakenBack): string {
  const named = (names: readonly string[]) =>
    `${names.slice(0, namedMax).join(', ')}${names.length > namedMax ? ` and ${names.length - namedMax} more` : ''}`;
  const inSecrets = heldState
    ? `passwords and keys in all ${secrets.length} Secrets, since it held the state: kubectl get secrets -A`
    : `passwords and keys in Secrets of its pods and of Ingresses: ${named(secrets)}; also those of pods that ran there before`;
  return `${[
    message,
    stateText(isReplaced),
    ...(ended.length > 0
      ? [`ended certificates: ${named(ended)}; new ones: kontiki access renew NAME; for kubernetes-admin: kontiki kubeconfig`]
      : []),
    'change yourself what the thief may have read:',
    ...(secrets.length > 0 ? [`  ${inSecrets}`] : []),
    '  passwords and keys in its configuration: of buckets, of the login provider, of receivers of alerts',
    copyAgain,
  ].join('\n')}\n`;
}

const stateText = (isReplaced: boolean) =>
  isReplaced
    ? 'the cluster has new keys; who still uses the former ones: kontiki status'
    : 'the leader is still replacing the keys; how far it is: kontiki status';
