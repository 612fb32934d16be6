/** Requests backups of volumes to the backup target now, and waits for them. */
import { randomUUID } from 'node:crypto';
import { poll } from '../../lib/async/poll.ts';
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../machinery/resources/resources.ts';
import { ifFound, unless } from '../../machinery/values/status.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { BackupRequest } from '../../machinery/volumes/backup-requests.ts';
import { type BackupResponse, backupRequest, wantsBackup } from '../../machinery/volumes/backups.ts';
import { type AccessOptions, type Api, withApi } from '../client/api-access.ts';
import { claimNamed, notLocal, volumeOf } from '../client/claim-volume.ts';
import { commandFailed } from '../terminal/errors.ts';
import { print, say, wantsJson } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { type BackupView, type Claim, claimOf, type ViewBackup, viewOfReports, viewOfVolumes } from './backup-watch.ts';

type Report = (line: string) => void;

/** The interval grows with the wait, since a small backup takes only a second. */
const pollMs = { least: 100, most: 1_000 };
/** A node that works on no backup for this long is not going to start this one. */
const idleMsMax = 90_000;
/** After this time without news, the command says what it waits for. */
const silenceMs = 20_000;
/** How often the requests of all PVCs are read, to see those of other clients. */
const observeMs = 500;
const readsAtOnce = 8;

const keyOf = ({ namespace, name }: Claim): string => `${namespace}/${name}`;

/** Backs up these PVCs, or else all that have scheduled backups. */
export async function backUpVolumes(
  claims: readonly string[] | undefined,
  options: AccessOptions & { output?: string },
): Promise<void> {
  const isJson = wantsJson(options);
  const report: Report = (line) => say(line, claims && !isJson ? stdout : stderr);
  const saved = await withApi(options, async (api) => {
    if (claims) return backUpNamed(api, claims, report);

    const volumes = (await api.client.list(persistentVolumes)).items.filter(wantsBackup);
    if (volumes.length === 0) say('no PVC has scheduled backups: run kontiki setup backups, or name PVCs with --pvc', stderr);
    return backUpNow(api, volumes, report);
  });
  // Without `claims`, standard output belongs to the backup of the cluster state that follows.
  if (claims && isJson) print(saved);
}

export async function backUpNamed(api: Api, names: readonly string[], report: Report): Promise<object[]> {
  const mayListVolumes = await unless('Forbidden', api.client.list(persistentVolumes));
  if (mayListVolumes) return backUpNow(api, await Promise.all(names.map((name) => volumeOf(api, name))), report);

  const view = viewOfReports(api);
  const claims: Claim[] = [];
  for (const name of names) {
    const claim = { namespace: api.namespace, name, uid: (await claimNamed(api, name)).metadata.uid };
    if (!(await view(claim))) throw notLocal(name);
    claims.push(claim);
  }
  return backUpClaims(api, claims, view, report);
}

/** CliError if a backup has failed, after all have ended. */
export const backUpNow = (api: Api, volumes: readonly PersistentVolume[], report: Report): Promise<object[]> =>
  backUpClaims(api, volumes.map(claimOf), viewOfVolumes(api, volumes), report);

async function backUpClaims(api: Api, claims: readonly Claim[], view: ViewBackup, report: Report): Promise<object[]> {
  const request = randomUUID();
  const follow = await requestAll(api, claims, request, view);

  const saved: object[] = [];
  const failures: string[] = [];
  for (const claim of claims) {
    const key = keyOf(claim);
    const tell: Report = (line) => report(`${key}: ${line}`);
    const { name, storedBytes = 0, error } = await awaitResponse(() => follow(claim), request, tell);
    if (error === undefined) tell(name ? `saved as ${name}; uploaded ${readableBytes(storedBytes)}` : 'saved');
    else failures.push(`the backup of PVC ${key} failed: ${error}`);
    saved.push({ claim: key, name, storedBytes });
    await withdraw(api, claim, request);
  }
  if (failures.length > 0) throw commandFailed(failures.join('\n'));
  return saved;
}

/** The result is like `view`, but repeats a lost request, and takes the response to one that has replaced `own` as that to `own`. */
async function requestAll(api: Api, claims: readonly Claim[], own: string, view: ViewBackup): Promise<ViewBackup> {
  const open = new Map<Claim, BackupRequest>();
  await Promise.all(
    claims.map(async (claim) => {
      open.set(claim, new BackupRequest(own, await requestOn(api, claim)));
      await requestBackup(api, claim, own);
    }),
  );
  let observedMs = Number.NEGATIVE_INFINITY;

  return async (claim) => {
    if (systemClock.monotonicMs() - observedMs >= observeMs) {
      await forEachConcurrently(open, readsAtOnce, async ([each, request]) => request.observe(await requestOn(api, each)));
      observedMs = systemClock.monotonicMs();
    }

    const backup = await view(claim);
    if (!backup) return undefined;
    const request = open.get(claim)!;
    const state = request.stateAfter(backup.answer?.request);
    if (state === 'Lost') {
      await ifFound(requestBackup(api, claim, own));
      request.observe(own);
    }
    if (state !== 'Done') return backup;
    open.delete(claim);
    return { ...backup, answer: { ...backup.answer, request: own } };
  };
}

async function requestOn({ client }: Api, { namespace, name }: Claim): Promise<string | undefined> {
  return (await ifFound(client.get(persistentVolumeClaims, name, { namespace })))?.metadata.annotations?.[backupRequest];
}

export async function requestBackup({ client }: Api, { namespace, name, uid }: Claim, request: string | null): Promise<void> {
  const patch = { metadata: { uid, annotations: { [backupRequest]: request } } };
  await client.patch(persistentVolumeClaims, name, 'merge', patch, { namespace });
}

/** While a request exists, the volume's node gets the credentials of the target. */
async function withdraw(api: Api, claim: Claim, request: string): Promise<void> {
  if ((await requestOn(api, claim)) === request) await requestBackup(api, claim, null);
}

export async function awaitResponse(
  view: () => Promise<BackupView | undefined>,
  request: string,
  report: Report,
  clock: Clock = systemClock,
): Promise<BackupResponse> {
  let shown: string | undefined;
  let [idleMs, silentMs, waitedMs, intervalMs] = [0, 0, 0, 0];
  const nextIntervalMs = () => {
    intervalMs = Math.min(pollMs.most, Math.max(pollMs.least, waitedMs / 20));
    waitedMs += intervalMs;
    return intervalMs;
  };

  return poll({ clock, intervalMs: nextIntervalMs }, async () => {
    const backup = await view();
    if (!backup) return { request, error: 'its volume was deleted' };
    const { answer, progress, retry, node, isNodeBusy } = backup;
    if (answer?.request === request) return answer;

    const news = progress && (retry ? `${progress}, retrying: ${retry}` : `${progress} …`);
    const wasExplained = silentMs >= silenceMs;
    silentMs = news === shown ? silentMs + intervalMs : 0;
    if (news && news !== shown) report(news);
    else if (silentMs >= silenceMs && !wasExplained && !retry) report(waitText(backup));
    shown = news;

    idleMs = isNodeBusy ? 0 : idleMs + intervalMs;
    if (idleMs <= idleMsMax) return undefined;
    const fix = 'check that the node is Ready, runs this version, and is not busy with other backups';
    return { request, error: `${node} has not started it: ${fix}` };
  });
}

function waitText({ progress, node, isNodeBusy }: BackupView): string {
  if (progress && !isNodeBusy) return `waiting for ${node}, which is not Ready …`;
  if (progress) return `waiting for ${node}, which may be verifying or pruning, or waiting for the backup target …`;
  return `waiting for ${node} to ${isNodeBusy ? 'finish other backups' : 'start the backup'} …`;
}
