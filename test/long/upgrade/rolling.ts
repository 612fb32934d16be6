/**
 * Upgrades a release's daemons to the current build one by one and rolls them back, while clients write and containers run. After
 * each direction, every pod is replaced.
 */

import { copyFileSync, existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import type { LabPeer } from '../../../src/cli/lab-state/state.ts';
import { configMaps, pods } from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { unpackRelease } from '../../support/programs.ts';
import { type Postponed, Writers } from './writers.ts';

const writersCount = 6;
/** A busy host may take this long to start a daemon or a pod. */
const timeoutMs = 300_000;
/** Kubernetes' default tolerations. A leader of release 0.1.0 waits only 10 s for an agent, and a busy host may restart more slowly. */
const tolerations = ['not-ready', 'unreachable'].map((what) => ({
  key: `node.kubernetes.io/${what}`,
  operator: 'Exists' as const,
  effect: 'NoExecute' as const,
  tolerationSeconds: 300,
}));
const inNamespace = { namespace: 'default' };

export interface Rolled {
  writes: number;
  /** The messages of retry-later responses: from the release's daemons as they stopped, and others. */
  postponed: string[];
}

/** The release's daemon sends this to its clients when it stops. Current daemons finish requests in flight. */
const stops = 'the server is shutting down';

/**
 * Throws AssertionError when a request or a container is lost. The daemons' logs are then kept; an error line names their
 * directory.
 */
export async function rollOver(release: string): Promise<Rolled> {
  const lab = new Lab();
  const old = unpackRelease(release, join(lab.dir, 'release'));
  try {
    await run(old, 'dev', 'up', '--peers', '4', '--dir', lab.dir);

    const [workers, voters] = await byRole(lab);
    await importImage(lab);
    let before = await startPods(lab);
    const replacePods = async () => {
      assert.equal(await containers(lab), before, 'no container was replaced or restarted');
      await lab.ok(['delete', 'pods', '--all', '--grace-period=1']);
      before = await startPods(lab);
    };

    const writers = new Writers(lab.state, voters, writersCount);
    const [first, second] = voters as [LabPeer, LabPeer];
    const [worker] = workers as [LabPeer];
    let postponed: Postponed[] = [];
    const replace = async ({ name }: LabPeer, from: string, to: string) => {
      const peer = Number(name.replace('peer-', ''));
      await run(from, 'dev', 'stop', String(peer), '--dir', lab.dir);
      await run(to, 'dev', 'start', String(peer), '--dir', lab.dir);
      const serves = async () => ((await lab.kubectl(['get', '--raw', '/readyz'], { peer })).code === 0 ? true : undefined);
      await lab.eventually(`peer ${peer} serves`, serves, timeoutMs);
    };
    try {
      for (const peer of [...voters, ...workers]) {
        await replace(peer, old, './kontiki');
        // Nodes of both releases forward pod ports to each other.
        if (peer !== first) continue;
        for (const [from, to] of [
          [first, second],
          [second, first],
          [worker, first],
        ] as const)
          await readThrough(lab, from, to);
      }
      await lab.eventually('a worker without keys of the cluster', async () => {
        const [now] = await byRole(lab);
        return now.length === 1 && !existsSync(join(now[0]!.dataDir, 'cluster.key')) ? true : undefined;
      });
      // A worker serves before it has published its version.
      await lab.eventually('one version on all nodes', async () => {
        const status = await run('./kontiki', 'upgrade', 'status', '-o', 'json', '--config', first.configFile);
        return JSON.parse(status).versions.length === 1 || undefined;
      });

      await replacePods();

      postponed = writers.postponed;
      for (const peer of [...voters, ...workers]) await replace(peer, './kontiki', old);
      await replacePods();
    } finally {
      await writers.end();
    }
    assert.equal(writers.lost, []);
    const unfinished = writers.postponed.slice(postponed.length).filter(({ message }) => message === stops);
    assert.equal(unfinished, [], 'on the way back only daemons of today stop, and they finish what they have begun');
    const client = lab.client();
    const stored = new Set((await client.list(configMaps, inNamespace)).items.map(({ metadata }) => metadata.name));
    client.close();
    assert.equal(
      writers.made.filter((name) => !stored.has(name)),
      [],
    );
    return { writes: writers.made.length, postponed: writers.postponed.map(({ message }) => message) };
  } catch (error) {
    console.error(`the daemons' logs are in ${keepLogs(lab)}`);
    throw error;
  } finally {
    await lab.down();
  }
}

/** The workers, and the voters. */
async function byRole(lab: Lab): Promise<[LabPeer[], LabPeer[]]> {
  const clients = (await lab.status()).filter(({ role }) => role === 'client').map(({ name }) => name);
  const isWorker = ({ name }: LabPeer) => clients.includes(name);
  return [lab.state.peers.filter(isWorker), lab.state.peers.filter((peer) => !isWorker(peer))];
}

/** Reads a file from a node's pod through a port that another node forwards. */
async function readThrough(lab: Lab, asked: LabPeer, holder: LabPeer): Promise<void> {
  const words = [`--server=https://127.0.0.1:${asked.localPort}`, 'port-forward', `pod/on-${holder.name}`, ':8080'];
  const forward = lab.start(words);
  const port = /127\.0\.0\.1:(\d+) ->/.exec(await forward.until('-> 8080'))?.[1];
  const response = await fetch(`http://127.0.0.1:${port}/busybox`, { signal: AbortSignal.timeout(timeoutMs) });
  const { byteLength } = await response.arrayBuffer();
  await forward.end();
  assert.is(byteLength, Number(response.headers.get('content-length')), `${asked.name} forwards a port of ${holder.name}`);
  assert.ok(response.ok && byteLength > 500_000);
}

export function keepLogs(lab: Lab): string {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-upgrade-'));
  for (const { name, logFile } of lab.state.peers) copyFileSync(logFile, join(dir, `${name}.log`));
  return dir;
}

export async function run(command: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await execute(command, words, { timeoutMs });
  if (code !== 0) throw new Error(`${command} ${words.join(' ')}: ${stderr}${stdout}`);
  return stdout;
}

async function importImage(lab: Lab): Promise<void> {
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:1', { variants: { 'declaring:1': { Volumes: { '/tmp': {} } } } }));
  await lab.kontiki('dev', 'image', 'import', archive);
}

/** Starts one pod on each node. */
async function startPods(lab: Lab): Promise<string[]> {
  const client = lab.client();
  for (const { name } of lab.state.peers) {
    const containers = [{ name: 'main', image: 'busybox:1', command: ['httpd', '-f', '-p', '8080', '-h', '/bin'] }];
    const spec = { nodeName: name, containers, tolerations };
    await client.create(pods, { metadata: { name: `on-${name}`, labels: { app: `on-${name}` } }, spec }, inNamespace);
  }
  client.close();
  await lab.ok(['wait', '--for=condition=Ready', 'pod', '--all', `--timeout=${timeoutMs / 1000}s`], { timeoutMs });
  return containers(lab);
}

async function containers(lab: Lab): Promise<string[]> {
  const columns =
    '{range .items[*]}{.metadata.name} {.status.containerStatuses[0].containerID} {.status.containerStatuses[0].restartCount}{"\\n"}{end}';
  const output = await lab.ok(['get', 'pods', '-l', 'app', '-o', `jsonpath=${columns}`]);
  const lines = output.trim().split('\n');
  assert.is(lines.length, 4);
  return lines;
}
