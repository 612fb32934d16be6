/** Commands that rotate all cluster keys, and the follow-up steps that they print. */

import { poll } from '../../lib/async/poll.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { StolenNodeReport } from '../../rpc/messages/pki.ts';
import type { AccessOptions } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { sinceOf } from '../terminal/moment.ts';
import { withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';

/** The daemon times out earlier and reports why. */
const timeoutMs = 120_000;
const tokensMsMax = 12 * 60_000;
const pollMs = 1_000;
/** Maximum number of names in one line. */
const namedMax = 20;

const copyAgain = 'your existing copies of cluster.key decrypt only earlier backups: copy it again from a control-plane node';

export async function replaceAllKeys(access: AccessOptions): Promise<void> {
  const pending = callCluster(access, 'POST /rotation', undefined, timeoutMs);
  const { isReplaced } = await withProgress('rotating the keys', pending);
  stdout.write(`${[stateText(isReplaced), copyAgain].join('\n')}\n`);
}

export async function removeStolen(name: string, { since, ...access }: AccessOptions & { since?: string }): Promise<void> {
  const body = { name, stolen: true, ...(since !== undefined && { sinceMs: sinceOf(since, Date.now()) }) };
  const pending = callCluster(access, 'POST /members/remove', body, timeoutMs);
  const removed = await withProgress(`removing ${name} and rotating the keys`, pending);
  stdout.write(takenBackText(removed as StolenNodeReport));
  const ended = await withProgress(
    'issuing new service account tokens to pods, which takes a minute or two',
    oldTokensInvalidated(access),
  );
  stdout.write(ended ? 'tokens signed with the stolen keys are now rejected\n' : `${tokensLast}\n`);
}

const tokensLast =
  'some pods have no new service account token yet, so the stolen keys can still impersonate a pod: kontiki status shows when the rotation is complete';

/** Until then, the old keys can forge pod tokens. The leader waits only for unreachable nodes. */
async function oldTokensInvalidated(access: AccessOptions): Promise<boolean> {
  const deadlineMs = systemClock.monotonicMs() + tokensMsMax;
  const isOver = async () => (await callCluster(access, 'GET /rotation')).step === null;
  return (await poll({ clock: systemClock, intervalMs: pollMs, deadlineMs }, isOver)) ?? false;
}

export function takenBackText({ message, isReplaced, ended, secrets, heldState }: StolenNodeReport): string {
  const named = (names: readonly string[]) =>
    `${names.slice(0, namedMax).join(', ')}${names.length > namedMax ? ` and ${names.length - namedMax} more` : ''}`;
  const inSecrets = heldState
    ? `passwords and keys in all ${secrets.length} Secrets, since the node stored the cluster state: kubectl get secrets -A`
    : `passwords and keys in the Secrets of its pods and of Ingresses: ${named(secrets)}; also those of pods that ran there earlier`;
  return `${[
    message,
    stateText(isReplaced),
    ...(ended.length > 0
      ? [`revoked certificates: ${named(ended)}; to renew: kontiki access renew NAME; for kubernetes-admin: kontiki kubeconfig`]
      : []),
    'rotate these credentials yourself, since they may be compromised:',
    ...(secrets.length > 0 ? [`  ${inSecrets}`] : []),
    '  passwords and keys in its configuration: for S3 buckets, the OIDC provider and alert receivers',
    copyAgain,
  ].join('\n')}\n`;
}

const stateText = (isReplaced: boolean) =>
  isReplaced
    ? "the cluster's keys are rotated; kontiki status lists the users and pods that still use the old ones"
    : 'the leader is still rotating the keys; kontiki status shows the progress';
