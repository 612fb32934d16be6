/** Shows that an upgraded node can start pods, by running one that exits at once. It needs no registry and no admission. */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ImageStore, programArchive } from '../../../images/index.ts';
import { abortable } from '../../../lib/async/deferred.ts';
import { poll } from '../../../lib/async/poll.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../../lib/time/clock.ts';
import type { Pod } from '../../../machinery/kinds/types.ts';
import type { AgentOptions } from '../../agent-options.ts';
import { executable } from '../../runtime/executable.ts';
import type { PodManager } from '../pod-manager.ts';
import { podOfManifest } from '../static/static-manifest.ts';
import type { PodWorker } from '../worker.ts';

const image = 'localhost/kontiki-upgrade-trial:1';
/** A slower pod fails the trial. The trial script of an upgrade waits nine minutes. */
const timeoutMs = 5 * 60_000;
const cleanUpMs = 30_000;
const pollMs = 200;

interface TrialParts {
  options: Pick<AgentOptions, 'nodeName' | 'dataDir' | 'cni'>;
  manager: PodManager;
  images: ImageStore;
  clock: Clock;
  logger: Logger;
  signal: AbortSignal;
}

/** Resolves with the reason if the pod fails. Never rejects. */
export async function tryPod(parts: TrialParts): Promise<string | undefined> {
  try {
    await importImage(parts);
    const worker = parts.manager.startTrial(trialPod(parts));
    return await outcomeOf(worker, parts).finally(() => cleanUp(worker, parts));
  } catch (error) {
    return errorMessage(error);
  }
}

async function importImage({ options, images, signal }: TrialParts): Promise<void> {
  const archive = join(options.dataDir, 'trial-image.tar');
  await writeFile(archive, programArchive(image, executable('exit')));
  await images.importArchive(archive, signal).finally(() => rm(archive));
}

function trialPod({ options: { nodeName, cni }, clock }: TrialParts): Pod {
  const spec = {
    restartPolicy: 'Never',
    // CNI plugins may look for the pod in the API.
    hostNetwork: cni?.podNetwork !== undefined,
    dnsPolicy: 'Default',
    containers: [{ name: 'trial', image, imagePullPolicy: 'Never' }],
  };
  const manifest = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'upgrade-trial', namespace: 'kube-system' }, spec };

  // The file's name gives each trial another UID.
  const nowMs = clock.wallMs();
  return podOfManifest(JSON.stringify(manifest), { file: String(nowMs), nodeName, nowMs }).pod;
}

async function outcomeOf({ record }: PodWorker, { clock, logger, signal }: TrialParts): Promise<string | undefined> {
  const state = () => record.status?.containerStatuses?.[0]?.state;
  await poll({ clock, intervalMs: pollMs, timeoutMs, signal }, () => record.failed || state()?.terminated);

  if (record.failed) {
    // A full node says nothing about the release.
    logger.warn({ code: 'TrialPodSkipped', why: record.failed.message }, 'this node has no capacity for the trial pod');
    return undefined;
  }

  const { terminated, waiting } = state() ?? {};
  if (!terminated) return waiting?.message ?? 'it timed out; see kubectl events -n kube-system';
  return terminated.exitCode === 0 ? undefined : terminated.message || `exit code ${terminated.exitCode}`;
}

async function cleanUp(worker: PodWorker, { images, clock, logger, signal }: TrialParts): Promise<void> {
  try {
    worker.manifestDeleted();
    await abortable(worker.start(), timeoutSignal(clock, cleanUpMs, signal));
    await images.remove(image, { force: true });
  } catch (error) {
    logger.warn({ error, image }, "failed to remove the trial pod's image");
  }
}
