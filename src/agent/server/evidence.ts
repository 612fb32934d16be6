/** `POST /evidence`: collects what this node knows about a run of a container. It changes nothing, and runs nothing in the pod. */

import { join, relative, resolve } from 'node:path';
import { readRegular } from '../../host/linux/file-systems/guest-files.ts';
import { hasEntry } from '../../host/linux/file-systems/mounts.ts';
import type { Image, ImageStore } from '../../images/index.ts';
import { ignoring } from '../../lib/errors.ts';
import { mountsAt } from '../../lib/files/mount-table.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Container } from '../../machinery/kinds/types.ts';
import type { Evidence, EvidenceRequest } from '../../machinery/pods/evidence.ts';
import { badRequest } from '../../machinery/values/status.ts';
import { type FileView, fileFacts, type Location, mountPointIn, programFacts } from '../evidence/container-files.ts';
import { speaksTls } from '../evidence/linux/tls-handshake.ts';
import { listenersOf } from '../evidence/listeners.ts';
import { ignoresSigterm } from '../evidence/signals.ts';
import { containersOf } from '../pod-facts/pod-context.ts';
import type { ContainerRun } from '../pod-facts/record.ts';
import type { PodManager } from '../pods/pod-manager.ts';
import type { PodWorker } from '../pods/worker.ts';
import { readSpec } from '../runtime/bundle-spec.ts';
import { resolveInRoot } from '../runtime/root-path.ts';
import type { OciSpec } from '../runtime/spec.ts';
import { LineCutter, type LogLine, parseLogLine } from './cri-log.ts';
import { logEnd, readLog } from './log-file.ts';

interface Target {
  worker: PodWorker;
  container: Container;
  run: ContainerRun;
}

type VolumeMount = NonNullable<Container['volumeMounts']>[number];

/** Only the end of a log is read. */
const logBytesMax = 32 << 10;
/** A larger file cannot be in a ConfigMap or Secret. */
const configBytesMax = 1 << 20;
/** The files of a container with more mounts are not inspected. */
const mountsMax = 100;
const kernelMounts = ['/proc', '/sys', '/dev'];

export async function collectEvidence(
  { manager, images, clock }: { manager: PodManager; images: ImageStore; clock: Clock },
  request: EvidenceRequest | undefined,
  signal: AbortSignal,
): Promise<Evidence> {
  if (typeof request?.podUid !== 'string') throw badRequest('the request body must contain podUid and container');
  const worker = manager.get(request.podUid);
  const container = worker && containersOf(worker.pod()).find(({ name }) => name === request.container);
  if (!worker || !container) return {};

  const { current, last } = worker.record.containers[container.name] ?? {};
  const run = request.ended && current?.state !== 'exited' ? last : current;
  if (!run) return {};

  const log = request.log && (await lastLines(worker.paths.log(container.name, run.attempt), clock.wallMs(), signal));
  const evidence: Evidence = { ...log, stoppedByProbe: run.unhealthy === true };
  if (request.listeners) evidence.listeners = await listenersOf(run);
  if (request.tlsPort) evidence.speaksTls = await speaksTls(worker.address(), request.tlsPort, signal);
  if (!request.process && !request.path && !request.program) return evidence;

  const image = await images.find(run.imageId);
  const named = await images.find(run.wantedImage);
  evidence.isImageOutdated = image && named && image.id !== named.id;
  const stopSignal = container.lifecycle?.stopSignal ?? image?.config.stopSignal;
  if (request.process && !stopSignal) evidence.ignoresSigterm = await ignoresSigterm(run);
  return { ...evidence, ...(await inspect({ worker, container, run }, image, request)) };
}

async function lastLines(file: string, nowMs: number, signal: AbortSignal): Promise<Evidence> {
  const offset = Math.max(0, (await logEnd(file)) - logBytesMax);
  const cutter = new LineCutter();

  const entries: LogLine[] = [];
  for await (const chunk of readLog({ file, tailLines: { offset }, signal })) {
    entries.push(...cutter.push(chunk).flatMap((line) => parseLogLine(line) ?? []));
  }

  const log: string[] = [];
  const logAges: number[] = [];
  let parts: Uint8Array[] = [];
  for (const [index, { content, time, partial }] of entries.entries()) {
    parts.push(content);
    if (partial && index < entries.length - 1) continue;

    for (const line of Buffer.concat(parts).toString().split('\n').filter(Boolean)) {
      log.push(line);
      logAges.push(Math.max(0, Math.round((nowMs - Date.parse(time)) / 1_000)));
    }
    parts = [];
  }
  return { log, logAges };
}

async function inspect(target: Target, image: Image | undefined, request: EvidenceRequest): Promise<Evidence> {
  const { worker, container, run } = target;
  // The bundle is gone when the pod has ended, and may be empty after a power failure.
  const spec = await readSpec(worker.paths.bundle(container.name, run.attempt)).catch(ignoring('ENOENT', 'FileDamaged'));
  const isRunning = run.state === 'running';
  const needsFiles = !(request.process && isRunning);
  const view = image && needsFiles ? await viewOf(target, image, spec) : undefined;

  if (request.path) return { file: view && (await fileFacts(view, request.path)) };
  if (request.program) return { file: view && (await programFacts(view, request.program)) };

  const { entrypoint, cmd } = image?.config ?? {};
  const name = container.command?.[0] ?? entrypoint?.[0] ?? container.args?.[0] ?? cmd?.[0];
  const isLookedUp = view && name && !name.includes('$(');
  const process = {
    uid: run.user?.uid,
    env: spec && variablesOf(spec.process.env),
    program: isLookedUp ? await programFacts(view, name) : undefined,
    outdatedMounts: spec && isRunning ? await outdatedMounts(target, spec) : [],
  };
  return { process };
}

function variablesOf(env: readonly string[]): Record<string, string> {
  return Object.fromEntries(env.map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]));
}

/** Undefined under a CRI runtime, which keeps the layers itself. */
async function viewOf({ worker, container }: Target, image: Image, spec: OciSpec | undefined): Promise<FileView | undefined> {
  const { layers, config } = image;
  const { volumeMounts = [], env = [] } = container;
  if (layers.length === 0 || volumeMounts.length > mountsMax) return undefined;

  const sources = new Map<string, Location | undefined>();
  for (const path of spec?.mounts.map(({ destination }) => destination) ?? kernelMounts) {
    const isInKernelMount = kernelMounts.some((dir) => path.startsWith(`${dir}/`));
    if (!isInKernelMount) sources.set(await mountPointIn(layers, path), undefined);
  }
  for (const mount of volumeMounts) sources.set(await mountPointIn(layers, mount.mountPath), await sourceOf(worker, mount));
  const mounts = [...sources].map(([destination, source]) => ({ destination, source }));

  const ownPath = spec ? undefined : env.find(({ name }) => name === 'PATH')?.value;
  const searchPath = ownPath ?? variablesOf(spec?.process.env ?? config.env).PATH ?? '/usr/local/bin:/usr/bin:/bin';
  return { layers, mounts, cwd: resolve('/', container.workingDir || config.workingDir), searchPath };
}

/** Only volumes that the agent keeps itself are inspected: a call into a network or FUSE file system may never return. */
async function sourceOf(worker: PodWorker, { name, subPath = '', subPathExpr }: VolumeMount): Promise<Location | undefined> {
  const volume = worker.pod().spec?.volumes?.find((one) => one.name === name);
  const isOwn = volume?.configMap ?? volume?.secret ?? volume?.projected ?? volume?.downwardAPI ?? volume?.emptyDir;
  if (!isOwn || subPathExpr || worker.record.ended) return undefined;

  const root = await worker.volumeFiles(name);
  // A sidecar may have mounted one there.
  if (hasEntry(root) && mountsAt(root).some(({ type }) => type !== 'tmpfs')) return undefined;
  return { root, path: relative(root, await resolveInRoot(root, subPath)) };
}

/** A subPath mount keeps the file that it had at the start. */
async function outdatedMounts({ worker, container }: Target, spec: OciSpec): Promise<string[]> {
  const read = (path: string) => readRegular(path, configBytesMax).catch(ignoring('ENOENT', 'ContainerConfig'));

  const outdated: string[] = [];
  for (const mount of container.volumeMounts?.slice(0, mountsMax) ?? []) {
    const volume = worker.pod().spec?.volumes?.find(({ name }) => name === mount.name);
    const source = mount.subPath && (volume?.configMap ?? volume?.secret) && (await sourceOf(worker, mount));
    const mounted = spec.mounts.find(({ destination }) => destination === mount.mountPath);
    if (!source || !mounted) continue;

    const [before, now] = await Promise.all([read(mounted.source), read(join(source.root, source.path))]);
    if (before && now && !before.equals(now)) outdated.push(mount.mountPath);
  }
  return outdated;
}
