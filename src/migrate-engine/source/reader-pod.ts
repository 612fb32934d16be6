/**
 * Runs the temporary pod as a Job whose deadline is a lease. If this process stops renewing it, the source itself deletes the Job
 * and its pod, even one that never started.
 */
import { randomBytes } from 'node:crypto';
import { isFinished } from '../../history/restore/skipped-objects.ts';
import { errorMessage } from '../../lib/errors.ts';
import { delay, systemClock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Api } from '../../machinery/commands/api.ts';
import { commandFailed } from '../../machinery/commands/errors.ts';
import type { Job } from '../../machinery/kinds/kind-types.ts';
import type { Pod, PodSpec } from '../../machinery/kinds/types.ts';
import { events, jobs, persistentVolumeClaims, pods } from '../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import type { Progress } from '../progress.ts';
import { execOutput } from './pod-exec.ts';
import { type Reader, readerContainer, readerPath, readerSpecs } from './reader-spec.ts';
import type { Shell } from './shell.ts';

const nameLabel = 'app.kubernetes.io/name';
const appName = 'kontiki-migrate';
const labels = { [nameLabel]: appName };
const leaseSeconds = 60;
const renewMs = 10_000;
const pollMs = 500;
/** Then the copy fails. Kubernetes takes six minutes to detach a volume by force. */
const startMsMax = 10 * 60_000;
/** Then the lease removes the Job. */
const removalMsMax = 30_000;
const terminationSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const startFailures = ['ImagePullBackOff', 'InvalidImageName', 'CreateContainerConfigError', 'CreateContainerError'];

export const isReader = ({ metadata }: Pick<Pod, 'metadata'>): boolean => metadata.labels?.[nameLabel] === appName;

export async function podShell(api: Pick<Api, 'client' | 'server'>, reader: Reader, progress: Progress): Promise<Shell> {
  const { client } = api;
  const namespace = reader.volume.spec?.claimRef?.namespace ?? '';
  progress.begin('starting a pod');
  const spec = await firstAdmitted(client, namespace, readerSpecs(reader, await nodeInUse(client, reader)));

  const job = new ReaderJob(client, namespace, progress);
  try {
    const exec = { namespace, pod: await job.start(spec), container: readerContainer, signal: job.expired };
    return {
      path: readerPath,
      run: (script, args) => execOutput(api, { ...exec, command: ['sh', '-c', script, 'sh', ...args] }),
      [Symbol.asyncDispose]: () => job.remove(),
    };
  } catch (error) {
    await job.remove();
    throw error;
  }
}

/** The node on which the volume is mounted. Throws CliError if no further pod can read it. */
async function nodeInUse(client: Client, { volume }: Reader): Promise<string | undefined> {
  const { name = '', namespace, uid } = volume.spec?.claimRef ?? {};
  const claim = await ifFound(client.get(persistentVolumeClaims, name, { namespace }));
  if (!claim || claim.metadata.uid !== uid)
    throw commandFailed('this cluster does not have the exported PVC: check the kubeconfig, or start a new export');

  const { items } = await client.list(pods, { namespace });
  const users = items.filter((pod) => pod.spec?.nodeName && !isFinished(pod) && claimNamesOf(pod).includes(name));
  if (!claim.spec?.accessModes?.includes('ReadWriteOncePod'))
    return (users.find(({ status }) => status?.phase === 'Running') ?? users[0])?.spec?.nodeName;

  // The scheduler waits for the others, which are about to end.
  const holder = users.find((pod) => !isReader(pod) && !pod.metadata.deletionTimestamp);
  if (holder) throw commandFailed(`it is ReadWriteOncePod, and pod ${holder.metadata.name} uses it: stop that pod`);
  return undefined;
}

async function firstAdmitted(client: Client, namespace: string, specs: readonly PodSpec[]): Promise<PodSpec> {
  const metadata = { generateName: `${appName}-`, namespace, labels };
  let refusal: unknown;
  for (const spec of specs) {
    try {
      await client.create<Pod>(pods, { metadata, spec }, { dryRun: true });
      return spec;
    } catch (error) {
      if (!isReason(error, 'Forbidden') && !isReason(error, 'Invalid') && !isReason(error, 'BadRequest')) throw error;
      refusal = error;
    }
  }
  const fix = 'If a quota is full, stop the application or raise the quota';
  throw commandFailed(`the source refuses the temporary pod: ${errorMessage(refusal)}. ${fix}`, refusal);
}

class ReaderJob {
  readonly #client: Client;
  readonly #namespace: string;
  readonly #progress: Progress;
  readonly #name = `${appName}-${randomBytes(4).toString('hex')}`;
  readonly #startMs = performance.now();
  readonly #expiry = new AbortController();
  readonly #renewals = setInterval(() => void this.#renew(), renewMs);
  #deadlineSeconds = leaseSeconds;
  #removal: Promise<void> | undefined;
  #interruption: NodeJS.Signals | undefined;
  readonly expired: AbortSignal = this.#expiry.signal;

  constructor(client: Client, namespace: string, progress: Progress) {
    this.#client = client;
    this.#namespace = namespace;
    this.#progress = progress;
    for (const signal of terminationSignals) process.on(signal, this.#onSignal);
  }

  /** Returns the name of the running pod. */
  async start(spec: PodSpec): Promise<string> {
    const template = { metadata: { labels }, spec };
    await this.#client.create<Job>(jobs, {
      metadata: { name: this.#name, namespace: this.#namespace, labels },
      spec: { template, backoffLimit: 0, activeDeadlineSeconds: leaseSeconds, ttlSecondsAfterFinished: 0 },
    });

    let obstacle: string | undefined;
    while (performance.now() - this.#startMs < startMsMax && !this.expired.aborted) {
      await delay(systemClock, pollMs);
      const [pod] = await this.#pods(this.expired);
      const { running, waiting, terminated } = pod?.status?.containerStatuses?.find(isOurs)?.state ?? {};
      if (pod && running) return pod.metadata.name;
      if (terminated || startFailures.includes(waiting?.reason ?? '')) {
        const { message, reason } = terminated ?? waiting ?? {};
        throw commandFailed(`the temporary pod cannot start: ${message ?? reason}. --pod-image chooses another image`);
      }

      const warning = await this.#lastWarning(pod?.metadata.name ?? this.#name);
      if (warning && warning !== obstacle) this.#progress.begin(`starting a pod (${warning})`);
      obstacle = warning ?? obstacle;
    }
    throw commandFailed(`the temporary pod did not start: ${obstacle ?? `see kubectl get events -n ${this.#namespace}`}`);
  }

  remove(): Promise<void> {
    this.#removal ??= this.#remove();
    return this.#removal;
  }

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.#interruption = signal;
    void this.remove();
  };

  async #remove(): Promise<void> {
    clearInterval(this.#renewals);
    const signal = AbortSignal.timeout(removalMsMax);
    try {
      await ifFound(
        this.#client.delete(jobs, this.#name, { namespace: this.#namespace, propagationPolicy: 'Background', signal }),
      );
      // The next pod may need its share of a quota.
      while ((await this.#pods(signal)).length > 0) await delay(systemClock, pollMs, signal);
    } catch (error) {
      const job = `Job ${this.#namespace}/${this.#name}`;
      this.#progress.warn(`${job} or its pod may still exist (${errorMessage(error)}). The source removes them by itself`);
    }

    for (const one of terminationSignals) process.off(one, this.#onSignal);
    if (this.#interruption) process.kill(process.pid, this.#interruption);
  }

  async #renew(): Promise<void> {
    const ageSeconds = Math.ceil((performance.now() - this.#startMs) / 1000);
    const spec = { activeDeadlineSeconds: ageSeconds + leaseSeconds };
    const options = { namespace: this.#namespace, signal: AbortSignal.timeout(leaseSeconds * 500) };
    try {
      await this.#client.patch(jobs, this.#name, 'merge', { spec }, options);
      this.#deadlineSeconds = spec.activeDeadlineSeconds;
    } catch (error) {
      // Until the deadline, the next renewal may succeed.
      if (isReason(error, 'NotFound') || ageSeconds >= this.#deadlineSeconds)
        this.#expiry.abort(commandFailed(`the temporary pod has ended: ${errorMessage(error)}`, error));
    }
  }

  async #pods(signal: AbortSignal): Promise<Pod[]> {
    return (await this.#client.list(pods, { namespace: this.#namespace, labelSelector: `job-name=${this.#name}`, signal })).items;
  }

  async #lastWarning(name: string): Promise<string | undefined> {
    const fieldSelector = `involvedObject.name=${name},type=Warning`;
    return (await this.#client.list(events, { namespace: this.#namespace, fieldSelector })).items.at(-1)?.message;
  }
}

const isOurs = ({ name }: { name: string }): boolean => name === readerContainer;
