/**
 * `npm run bench -- bucket-backups [CASE…] [--before CHECKOUT] [--rounds N] [--pvcs N]`: the backup commands with a bucket that is
 * 30 ms away. Prints Markdown rows.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { onPeer } from '../src/local-cluster/peers.ts';
import type { Client } from '../src/machinery/client/client.ts';
import type { PersistentVolumeClaim } from '../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../src/machinery/kinds/types.ts';
import { isReady } from '../src/machinery/objects/conditions.ts';
import { clusterSettings, persistentVolumeClaims, pods } from '../src/machinery/resources/resources.ts';
import { settingsName } from '../src/machinery/settings/cluster-settings.ts';
import { execute, type Lab } from '../test/support/lab.ts';
import { readLog } from '../test/support/log-lines.ts';
import { accessKey } from '../test/support/s3-server.ts';
import { type Build, copyBuilds, withCluster } from './builds.ts';
import { median } from './measure.ts';
import { sum, usages } from './node-usage.ts';
import { importBusybox } from './pod-starts.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { before: { type: 'string' }, rounds: { type: 'string', default: '4' }, pvcs: { type: 'string', default: '100' } },
});
const unchangedPvcs = 10;
const namespace = 'default';

const seconds = (ms: number) => (ms / 1_000).toFixed(1);
const row = (...cells: unknown[]) => console.log(`| ${cells.join(' | ')} |`);

/** With `lab`, it runs on that cluster's node. */
async function startBucket(filledPvcs: number, lab?: Lab) {
  const program = [process.execPath, join(import.meta.dirname, 'distant-bucket.ts'), String(filledPvcs)];
  const [command, ...args] = lab ? ['nsenter', ...onPeer(lab.state, lab.state.peers[0]!, program)] : program;
  const child = spawn(command!, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  const [url] = (await once(child, 'message')) as [string];

  const takeRequests = async (): Promise<string[]> => {
    child.send('requests');
    return (await once(child, 'message'))[0];
  };
  return { url, takeRequests, [Symbol.dispose]: () => child.disconnect() };
}

type Bucket = Awaited<ReturnType<typeof startBucket>>;

/** Returns the wall time in milliseconds. */
async function kontiki({ dir }: Build, args: string[], env?: NodeJS.ProcessEnv): Promise<number> {
  const startedMs = performance.now();
  const { code, stdout, stderr } = await execute(join(dir, 'kontiki'), args, { env, timeoutMs: 900_000 });
  // A list that cannot check the points only warns.
  if (code !== 0 || stderr.includes('WARNING')) throw new Error(`kontiki ${args.join(' ')}: ${stderr}${stdout}`);
  return performance.now() - startedMs;
}

const backup = (build: Build, lab: Lab, ...args: string[]) =>
  kontiki(build, ['backup', ...args, '--kubeconfig', lab.asAdministrator.KUBECONFIG]);

/** Resolves when the scheduled backup of the state has ended. */
async function useBucket(build: Build, lab: Lab, { url }: Bucket, prefix: string): Promise<void> {
  await backup(build, lab, 'key', 'off', '--yes');
  const s3 = { endpoint: url, accessKeyId: accessKey.id, secretAccessKey: accessKey.secret };
  const spec = { backup: { to: `s3://backups/${prefix}`, allVolumes: true, skipImages: true, s3 } };
  await lab.request((client) => client.patch(clusterSettings, settingsName, 'merge', { spec }));
  await lab.eventually('a backup', () => backup(build, lab, 'create'));
}

async function createUser(client: Client, name: string): Promise<void> {
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '64Mi' } } };
  await client.create<PersistentVolumeClaim>(persistentVolumeClaims, { metadata: { name }, spec: claim }, { namespace });

  const command = ['sh', '-c', 'head -c 200000 /dev/urandom >/data/file; sleep 3600'];
  const containers = [{ name, image: 'busybox:1', command, volumeMounts: [{ name, mountPath: '/data' }] }];
  const spec = { terminationGracePeriodSeconds: 0, containers, volumes: [{ name, persistentVolumeClaim: { claimName: name } }] };
  await client.create<Pod>(pods, { metadata: { name }, spec }, { namespace });
}

async function measureCreate(build: Build, lab: Lab): Promise<void> {
  using bucket = await startBucket(0, lab);
  await importBusybox(lab);
  for (let index = 0; index < unchangedPvcs; index++) await lab.request((client) => createUser(client, `data-${index}`));
  const areReady = async (client: Client) => (await client.list(pods, { namespace })).items.every(isReady) || undefined;
  await lab.eventually('the pods', () => lab.request(areReady));
  await useBucket(build, lab, bucket, 'new');

  const cpuMs = async () => sum(await usages(lab), 'cpuMs');
  const pauses = () => readLog(lab.state.peers[0]!.logFile).flatMap(({ pauseMs }) => (pauseMs as number | undefined) ?? []);
  // The scheduled backups overlap with the first one.
  await backup(build, lab, 'create', '--volumes');
  for (let round = 2; round <= Number(values.rounds); round++) {
    await bucket.takeRequests();
    const [cpuBefore, pausesBefore] = [await cpuMs(), pauses().length];
    const wallMs = await backup(build, lab, 'create', '--volumes');

    const paused = pauses().slice(pausesBefore);
    const cpu = `${seconds((await cpuMs()) - cpuBefore)} s of CPU on the node and in the bucket`;
    const notes = `${cpu}; pauses of ${median(paused)} ms, at most ${Math.max(...paused)}`;
    row(`backup ${round} of ${unchangedPvcs} PVCs`, build.name, seconds(wallMs), (await bucket.takeRequests()).length, notes);
  }
}

async function measureReads(build: Build, bucket: Bucket, notes: string, run: (verb: string) => Promise<number>): Promise<void> {
  for (const verb of ['list', 'verify']) {
    await bucket.takeRequests();
    const wallMs = await run(verb);
    row(
      `${verb} of ${values.pvcs} PVCs with 28 points`,
      build.name,
      seconds(wallMs),
      (await bucket.takeRequests()).length,
      notes,
    );
  }
}

async function measureDirect(build: Build): Promise<void> {
  using bucket = await startBucket(Number(values.pvcs));
  const env = { AWS_ENDPOINT_URL: bucket.url, AWS_ACCESS_KEY_ID: accessKey.id, AWS_SECRET_ACCESS_KEY: accessKey.secret };
  // It writes the code cache.
  await kontiki(build, ['backup', 'list', 's3://backups/empty'], env);
  const run = (verb: string) =>
    kontiki(build, ['backup', verb, 's3://backups/filled', ...(verb === 'verify' ? ['--volumes'] : [])], env);
  await measureReads(build, bucket, 'directly', run);
}

async function measureRelayed(build: Build, lab: Lab): Promise<void> {
  using bucket = await startBucket(Number(values.pvcs), lab);
  await useBucket(build, lab, bucket, 'filled');
  await measureReads(build, bucket, 'through a node', (verb) => backup(build, lab, verb));
}

const cases: Record<string, (build: Build) => Promise<void>> = {
  create: (build) => withCluster(build, 1, (lab) => measureCreate(build, lab)),
  read: measureDirect,
  relay: (build) => withCluster(build, 1, (lab) => measureRelayed(build, lab)),
};
const chosen = positionals.length > 0 ? positionals : Object.keys(cases);
if (!chosen.every((name) => name in cases)) throw new Error(`the cases are ${Object.keys(cases).join(', ')}`);

const builds = copyBuilds(values.before);
console.log('| what | build | seconds | requests | notes |\n|---|---|---|---|---|');
for (const name of chosen) for (const build of builds) await cases[name]!(build);
