/** Creates the Job of an attempt by DNS-01, reads its outcome, and deletes leftovers. */
import { errorMessage } from '../../lib/errors.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { KubeObject, Secret } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import { acmeNamespace, orderLabel } from '../../routing/ingress/acme-orders.ts';
import type { ControllerContext } from '../context.ts';
import type { Accounts } from './accounts.ts';
import { AcmeError } from './connection.ts';
import { credentialsAnnotation, type JobAttempt, legoJob, type Outcome, outcomeOf, startTimeoutMs } from './lego-job.ts';
import { directoryOf } from './plan.ts';
import { secretOfClass } from './secrets.ts';

/** `record` is the order's Secret. Undefined while the attempt may still succeed. */
export async function runJob(
  { client, clock }: ControllerContext,
  accounts: Accounts,
  ownerClass: KubeObject,
  attempt: JobAttempt,
  record: Secret,
  signal: AbortSignal,
): Promise<Outcome | undefined> {
  const options = { namespace: acmeNamespace, signal };
  const job = await ifFound(client.get(r.jobs, attempt.name, options));
  if (job) {
    const { items } = await client.list(r.pods, { ...options, labelSelector: `${orderLabel}=${attempt.name}` });
    const pod = items.find(({ metadata }) => metadata.ownerReferences?.[0]?.uid === job.metadata.uid);
    return outcomeOf(attempt, job, pod, clock.wallMs());
  }

  if (!(await secretOfClass(client, ownerClass, credentialsAnnotation, signal))) {
    const fix = `the class's annotation ${credentialsAnnotation} must name a Secret in ${acmeNamespace}`;
    return { reason: `The DNS provider's credentials were not found: ${fix}` };
  }
  try {
    await accounts.register(ownerClass, signal);
    await client.create(r.jobs, legoJob(attempt, directoryOf(ownerClass), ownerClass, record), options);
    return undefined;
  } catch (error) {
    if (error instanceof AcmeError) return { reason: error };
    // After other errors, the Job may exist.
    const isRefused = isReason(error, 'Forbidden') || isReason(error, 'Invalid');
    if (!isRefused && clock.wallMs() - attempt.startedMs < startTimeoutMs) throw error;
    return { reason: `Failed to create lego's Job: ${errorMessage(error)}` };
  }
}

/** For an order without an attempt. It forgets its Job before that is deleted, and the leader may stop in between. */
export async function deleteEndedJobs(client: Client, record: Secret, signal: AbortSignal): Promise<void> {
  const options = { namespace: acmeNamespace, signal };
  const { items } = await client.list(r.jobs, { ...options, labelSelector: orderLabel });
  for (const { metadata } of items.filter((job) => job.metadata.ownerReferences?.[0]?.uid === record.metadata.uid))
    await ifFound(client.delete(r.jobs, metadata.name, { ...options, propagationPolicy: 'Background' }));
}
